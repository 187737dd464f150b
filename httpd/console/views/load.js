/* Load: the busiest clients and prefixes, added up over the nodes. A node tells them only to a token that may
 * read all keys. */

import {addressOf} from '../core/address.js';
import {keyOf, readable} from '../core/bytes.js';
import {fill, h, shareOf} from '../core/dom.js';
import {number, size} from '../core/units.js';
import {showName} from './name.js';

/** @typedef {Record<string, any>} Row */
/** @typedef {{id: string, load?: {busy_prefixes: Row[], busy_clients: Row[]}}} Member */

const ROWS_MAX = 10;
/** @type {[string, string, (value: number) => string][]} */
const FIGURES = [['Work/s', 'work_per_second', number], ['Reads/s', 'reads_per_second', number],
  ['Writes/s', 'writes_per_second', number], ['Data/s', 'bytes_per_second', size]];

const workOf = (/** @type {Row} */ row) => row.work_per_second;

/** One row for each id, with most work first. What is no figure comes from the node with most work.
 * @param {Row[]} rows
 * @param {(row: Row) => string} idOf */
function addUp(rows, idOf) {
  /** @type {Map<string, Row>} */
  const sums = new Map();
  for (const row of rows.sort((a, b) => workOf(b) - workOf(a))) {
    const sum = sums.get(idOf(row)) ?? {...row, id: idOf(row)};
    for (const [, field] of sums.has(sum.id) ? FIGURES : [])
      sum[field] += row[field];
    sums.set(sum.id, sum);
  }
  return [...sums.values()].sort((a, b) => workOf(b) - workOf(a));
}

/** A link to the folder, or to the changes of a prefix that is not one.
 * @param {Row} row
 * @param {Row[]} others */
function linkOf(row, others) {
  const prefix = keyOf(row, 'prefix'), link = h('a', {class: 'name', href: addressOf(/(^|\/)$/.test(prefix) ? 'keys' : 'changes', prefix)});
  return prefix ? showName(link, prefix, others.map(other => keyOf(other, 'prefix'))) : fill(link, '(all keys)');
}

/** @param {string} title
 * @param {Row[]} rows
 * @param {(row: Row) => unknown} nameOf */
function tableOf(title, rows, nameOf) {
  return rows.length > 0 && h('table', {class: 'shares', 'aria-label': title},
    h('thead', {}, h('tr', {}, h('th', {scope: 'col'}, title), FIGURES.map(([name]) => h('th', {scope: 'col', class: 'number'}, name)))),
    h('tbody', {}, rows.map(row => h('tr', {'data-id': row.id}, h('th', {scope: 'row'}, nameOf(row), shareOf(workOf(row), workOf(rows[0]))),
      FIGURES.map(([name, field, format]) =>
        h('td', {class: 'number', 'data-title': name.toLowerCase()}, format(row[field])))))));
}

/** Returns a function that shows the members of GET /load.
 * @param {HTMLElement} place */
export function openLoad(place) {
  const title = h('h2', {}, 'Load'), tables = h('div'), note = h('p', {class: 'hint'});
  let shown = '';
  place.append(title, tables, note);
  return (/** @type {Member[]} */ members) => {
    const reports = members.flatMap(({load}) => load ?? []), missing = members.filter(({load}) => !load).map(({id}) => id);
    const clients = addUp(reports.flatMap(report => report.busy_clients), row => `${keyOf(row, 'client')} ${row.address}`);
    const prefixes = addUp(reports.flatMap(report => report.busy_prefixes), row => keyOf(row, 'prefix')).slice(0, ROWS_MAX);
    const text = JSON.stringify([clients, prefixes, missing]);
    place.hidden = !reports.length;
    if (text === shown)
      return;
    shown = text;
    const focused = document.activeElement?.closest('.load tr')?.getAttribute('data-id');
    fill(tables, tableOf('Busiest clients', clients, row => [h('bdi', {}, readable(keyOf(row, 'client'))), ' ',
      h('span', {class: 'faint'}, row.address), ('prefix' in row || 'prefix_base64' in row) && linkOf(row, clients)]),
    tableOf('Busiest prefixes', prefixes, row => linkOf(row, prefixes)));
    fill(note, clients.length + prefixes.length ? 'Rates over the last 5 seconds. Work is the sum of operations, keys touched ' +
      'and KiB transferred.' : 'There were no requests for keys in the last 5 seconds.', missing.length > 0 && [' ',
      h('strong', {}, `Not included: ${missing.join(', ')}.`), ' A node does not report its load while it is down or starting.']);
    [...tables.querySelectorAll('tbody tr')].find(row => row.dataset.id === focused)?.querySelector('a').focus({preventScroll: true});
  };
}
