/* The table of a folder in the order of size or of growth, with bars. The address has the option order=size, or `since`
 * with a time or revision.
 *
 * Measuring reads all keys of the folder, so it happens only when the user asks, and a result is kept for the way back. */

import {access} from '../core/access.js';
import {addressOf, go} from '../core/address.js';
import {showProblem} from '../core/dialog.js';
import {fill, h, keepFocus, shareOf} from '../core/dom.js';
import {paged} from '../core/pages.js';
import {atOf, localText, timeText} from '../core/time.js';
import {plural, size} from '../core/units.js';
import {branchingOf, readUsage} from '../core/usage.js';
import {authorOf} from './author.js';
import {showName} from './name.js';

/** @typedef {{at?: string, order?: string, since?: string}} Options */
/** @typedef {import('../core/usage.js').Usage & {time: number, oldest?: string}} Result */

const ROWS_MAX = 1000; // of GET /usage
const KEPT_MAX = 20; // results
/** @type {[string, number][]} */
const PERIODS = [['10 minutes', 600e3], ['1 hour', 3600e3], ['1 day', 86400e3]];

/** @type {Map<string, Result>} */
const kept = new Map();
for (const event of ['change', 'rights'])
    access.addEventListener(event, () => kept.clear());
let wasChosen = false; // the buttons are made again for the new address, and one of them gets the focus back

const signed = (/** @type {number} */ value, /** @type {(value: number) => string} */ format) =>
  (value < 0 ? '−' : '+') + format(Math.abs(value));
const keysText = (/** @type {number} */ count) => plural(count, 'key');

/** The buttons that choose the order of the table.
 * @param {HTMLElement} place
 * @param {string} folder
 * @param {Options} options */
export function showOrders(place, folder, {at, order, since}) {
  const choose = (/** @type {Options} */ options) => {
    wasChosen = true;
    const isByName = !options.order && !options.since; // then only a slash ends a folder
    go('keys', isByName ? folder.slice(0, folder.lastIndexOf('/') + 1) : folder, {at, ...options});
  };
  const chooseSince = (/** @type {number} */ time) => choose({since: atOf(time)});
  const button = (/** @type {string} */ text, /** @type {() => void} */ onclick, /** @type {boolean | null} */ isPressed = null) =>
    h('button', {type: 'button', onclick, 'aria-pressed': isPressed === null ? null : String(isPressed)}, text);
  const isGrowth = Boolean(since) && !at, time = new Date(/^\d+$/.test(since ?? '') ? NaN : since ?? NaN);
  const field = h('input', {type: 'datetime-local', step: 1, 'aria-label': 'Since', value: time.getTime() ? localText(time) : null});
  const onsubmit = (/** @type {Event} */ event) => { // not on change, which would measure after each digit
    event.preventDefault();
    if (field.value)
      chooseSince(new Date(field.value).getTime());
  };
  const bar = h('div', {class: 'bar orders', role: 'group', 'aria-label': 'Sort order'},
    button('By name', () => choose({}), !order && !isGrowth), button('By size', () => choose({order: 'size'}), Boolean(order) && !isGrowth),
    !at && button('By growth', () => chooseSince(Date.now() - PERIODS[0][1]), isGrowth),
    isGrowth && h('form', {class: 'bar', onsubmit}, h('span', {class: 'faint'}, 'since'), field, h('button', {}, 'Show'),
      PERIODS.map(([text, ms]) => button(text, () => chooseSince(Date.now() - ms)))));
  place.append(bar);
  if (wasChosen)
    keepFocus(bar.querySelector('[aria-pressed=true]'));
  wasChosen = false;
}

/** @param {string} folder
 * @param {Result} result
 * @param {Options} options */
function tableOf(folder, {rows}, {at, order, since}) {
  const weightOf = (/** @type {import('../core/usage.js').Row} */ row) => since ? row.bytes_grown : row.bytes;
  const most = Math.max(...rows.map(weightOf)), names = rows.map(row => row.key.slice(folder.length));
  const sorted = [...names].sort();
  const figure = (/** @type {string} */ text) => h('td', {class: 'number'}, text);
  const titles = since ? ['Growth', 'New keys', 'Size'] : ['Size', 'Keys'];
  const [body, more] = paged(h('tbody'), rows, (row, index) => {
    const {key, isFolder} = row, near = sorted.indexOf(names[index]);
    const link = h('a', {class: 'name', href: addressOf('keys', key, isFolder ? {at, order, since} : {at, key: key.endsWith('/')})});
    return h('tr', {},
      h('th', {scope: 'row'}, showName(link, names[index], [sorted[near - 1], sorted[near + 1]]), shareOf(weightOf(row), most)),
      since ? [figure(signed(row.bytes_grown, size)), figure(signed(row.keys_grown, keysText)), figure(size(row.bytes)),
        h('td', {}, row.bytes_grown > 0 && authorOf(row))] : [figure(size(row.bytes)), figure(keysText(row.keys))]);
  });
  return [h('table', {class: 'shares'},
    h('thead', {}, h('tr', {}, h('th', {scope: 'col'}, 'Name'), titles.map(title => h('th', {scope: 'col', class: 'number'}, title)),
      since && h('th', {scope: 'col'}, 'Main author'))), body), more];
}

/** @param {Result} result
 * @param {string} [since] */
function describe({total, time, oldest}, since) {
  const begin = oldest ? 'the start of this node’s history' : /^\d+$/.test(since ?? '') ? `revision ${since}` : since && timeText(since);
  return `${size(total.bytes)} in ${keysText(total.keys)}, measured at ${timeText(time)}.` +
    (since ? ` Growth since ${begin}: ${signed(total.bytes_grown, size)}, ${signed(total.keys_grown, keysText)}.` : '');
}

/** @param {HTMLElement} place
 * @param {string} folder
 * @param {Options} options */
export function openUsage(place, folder, {at, order, since}) {
  since = at ? undefined : since;
  const id = JSON.stringify([access.token, folder, at, since]);
  const state = h('p', {role: 'status'}), content = h('div');
  const button = h('button', {type: 'button', onclick: () => running ? running.abort() : measure()});
  /** @type {AbortController | null} */
  let running = null;

  /** @param {Result} result */
  function show(result) {
    fill(state, describe(result, since));
    fill(content, result.rows.length > 0 && tableOf(folder, result, {at, order, since}),
      result.omitted > 0 && h('p', {class: 'hint'}, `${result.omitted.toLocaleString('en')} smaller ones are listed only “By name”.`));
  }

  /** If the history is too short, the growth is that of all of it.
   * @param {AbortSignal} signal
   * @param {string} [oldest] revision
   * @returns {Promise<Result>} */
  async function read(signal, oldest) {
    const onProgress = (/** @type {number} */ count) => fill(state, `Measuring: ${keysText(count)} so far …`);
    try {
      const inner = await branchingOf(folder, since ? [at, oldest ?? since] : [at]);
      const query = {limit: ROWS_MAX, colons: true, at, since: oldest ?? since};
      return {...await readUsage(inner, query, {signal, onProgress}), time: Date.now(), oldest};
    } catch (/** @type {any} */ error) {
      const revision = error.fields?.oldest_revision;
      if (error.status !== 410 || !since || !(revision > Number(oldest ?? 0)))
        throw error;
      return read(signal, String(revision));
    }
  }

  function measure() {
    running = new AbortController();
    fill(state, 'Measuring …');
    fill(button, 'Stop');
    read(running.signal).then(result => {
      kept.delete(id);
      kept.set(id, result);
      if (kept.size > KEPT_MAX)
        kept.delete(kept.keys().next().value);
      show(result);
    }).catch(error => error.name === 'AbortError' ? fill(state, 'Stopped.') : showProblem(state, error)).finally(() => {
      running = null;
      fill(button, 'Measure again');
    });
  }

  place.append(h('div', {class: 'bar summary-bar'}, state, fill(button, 'Measure again')), content);
  const known = kept.get(id);
  if (known)
    show(known);
  else
    measure();
  return {close: () => running?.abort()};
}
