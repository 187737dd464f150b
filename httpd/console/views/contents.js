/* The table of what is directly in a folder, one page at a time. The names appear first, and details are read only for
 * rows that are new or have changed. */

import {addressOf} from '../core/address.js';
import {readPreview, readTime} from '../core/details.js';
import {attempt} from '../core/dialog.js';
import {fill, h, shareOf} from '../core/dom.js';
import {revisionAt} from '../core/events.js';
import {expiryOf, readLeaseIds} from '../core/expiry.js';
import {Folder} from '../core/folder.js';
import {every} from '../core/live.js';
import {ago, timeText} from '../core/time.js';
import {plural, size, timeLeftText} from '../core/units.js';
import {readUsage} from '../core/usage.js';
import {showName} from './name.js';
import {setText, showRows} from './rows.js';

/** @typedef {{key: string, isFolder: boolean, revision: number}} Item */
/** @typedef {Item & {element: HTMLTableRowElement, isRead?: boolean, time?: Date | null, lease?: string | null}} Row */

const PAGE = 50; // rows
const READERS = 3; // of the six connections of a browser
const MEASURED_MAX = 20000; // keys; a larger folder is measured only when the user asks (views/usage.js)
const COLUMNS = ['Name', 'Value', 'Size', 'Changed', 'Expires'];

/** @param {Item} item
 * @param {string} [at]
 * @returns {Row} */
function makeRow(item, at) {
  const {key, isFolder} = item;
  const link = h('a', {href: addressOf('keys', key, {at, key: !isFolder && key.endsWith('/')}), class: 'name'});
  return {...item, isRead: isFolder, element: h('tr', {}, h('th', {scope: 'row'}, link),
    isFolder ? [h('td', {class: 'preview faint'}, 'folder'), h('td', {class: 'number'}), h('td', {colspan: 2})]
      : [h('td', {class: 'preview'}), h('td', {class: 'number'}), h('td'), h('td', {class: 'expiry'})])};
}

/** @param {Row} row
 * @param {{at?: string, signal: AbortSignal}} options */
async function readDetails(row, options) {
  const [, value, bytes, changed] = row.element.cells, preview = await readPreview(row, options);
  if (!preview)
    return;
  fill(value, preview.kind && h('span', {class: 'faint'}, `${preview.kind} `), h('span', {class: 'mono'}, preview.text));
  fill(bytes, preview.size >= 0 && size(preview.size));
  const {revision} = preview;
  row.time = await readTime({key: row.key, revision}, options);
  changed.title = `${row.time ? `${timeText(row.time)}, ` : ''}revision ${revision}`;
  fill(changed, row.time ? ago(row.time) : `revision ${revision}`);
  row.isRead = true;
}

/** The caller calls refresh() and then measure() at first, and after changes.
 * @param {HTMLElement} place
 * @param {string} prefix
 * @param {string} [at] */
export function openContents(place, prefix, at) {
  const body = h('tbody'), drawn = new EventTarget(), abort = new AbortController();
  const table = h('table', {class: 'contents', hidden: true},
    h('thead', {}, h('tr', {}, COLUMNS.map(name => h('th', {scope: 'col', class: name === 'Size' && 'number'}, name)))), body);
  const back = h('button', {type: 'button', onclick: () => turnTo(starts.slice(0, -1))}, '‹ Previous');
  const next = h('button', {type: 'button', onclick: () => turnTo([...starts, rows[rows.length - 1].key])}, 'Next ›');
  const number = h('span', {class: 'faint'}), pages = h('div', {class: 'bar pages', hidden: true}, back, number, next);
  /** @type {string[]} */
  let starts = []; // for each page before this one, its last key
  /** @type {Row[]} */
  let rows = [];
  /** @type {Map<string, {lease: import('../core/expiry.js').Lease | null, due: number}>} */
  let leases = new Map();
  /** @type {Map<string, import('../core/usage.js').Row>} */
  let sizes = new Map();

  async function refresh() {
    const page = starts, {items, more} = await new Folder(prefix, at).read({after: page[page.length - 1], limit: PAGE});
    if (page !== starts)
      return;
    if (!items.length && page.length) // the keys of this page were deleted
      return turnTo(page.slice(0, -1));
    const known = new Map(rows.map(row => [row.key, row]));
    rows = items.map((/** @type {Item} */ item) => {
      const row = known.get(item.key);
      if (!row || row.isFolder !== item.isFolder)
        return makeRow(item, at);
      return row.isFolder || row.revision === item.revision ? row : {...item, element: row.element}; // no blank cells meanwhile
    });
    showRows(body, rows, {
      textOf: (/** @type {Row} */ row) => `${row.key} ${row.isFolder}`, make: (/** @type {Row} */ row) => row.element, update() {},
    });
    const names = rows.map(row => row.key.slice(prefix.length));
    body.querySelectorAll('a.name').forEach((/** @type {HTMLElement} */ link, /** @type {number} */ index) =>
      showName(link, names[index], [names[index - 1], names[index + 1]]));
    showSizes();
    [table.hidden, pages.hidden, back.disabled, next.disabled] = [!rows.length, !more && !starts.length, !starts.length, !more];
    setText(number, `Page ${starts.length + 1}`);
    drawn.dispatchEvent(new Event('change'));
  }

  /* What fails is tried again by the next call. */
  async function complete() {
    const unknown = rows.filter(row => !row.isFolder && row.lease === undefined);
    const ids = await readLeaseIds(unknown, at && unknown.length ? await revisionAt(at, prefix) : undefined); // leases need a revision
    for (const row of unknown)
      row.lease = ids.get(row.key)?.lease ?? null;
    const unread = rows.filter(row => !row.isRead);
    await Promise.all([showTimes(), ...Array.from({length: READERS}, async () => {
      for (let row; (row = unread.shift());)
        if (row.element.isConnected)
          await readDetails(row, {at, signal: abort.signal});
    })]);
  }

  /* A renewal is no change of a key, so a lease is read again after a tenth of its TTL. */
  async function showTimes() {
    leases = new Map([...leases].filter(([id]) => rows.some(row => row.lease === id)));
    for (const {key, element: {cells: [, , , changed, expires]}, time, lease: id} of rows) {
      if (time)
        setText(changed, ago(time));
      if (id && !at && Date.now() >= (leases.get(id)?.due ?? 0)) {
        const lease = await expiryOf(key, id);
        leases.set(id, {lease, due: Date.now() + 100 * (lease?.ttl_s ?? Infinity)});
      }
      if (id === undefined)
        continue;
      const end = id && leases.get(id)?.lease?.end;
      setText(expires, !id ? 'never' : end ? `in ${timeLeftText(end)}` : 'with its lease');
      expires.classList.toggle('faint', !id);
    }
  }

  function showSizes() {
    const most = Math.max(...[...sizes.values()].map(({bytes}) => bytes));
    for (const {key, element: {cells: [, value, bytes]}} of rows.filter(row => row.isFolder)) {
      const sum = sizes.get(key);
      fill(value, 'folder', sum && [` with ${plural(sum.keys, 'key')}`, shareOf(sum.bytes, most)]);
      fill(bytes, sum && size(sum.bytes));
    }
  }

  /** @param {number} count of the folder's keys */
  async function measure(count) {
    const isWanted = count <= MEASURED_MAX && (rows.some(row => row.isFolder) || !pages.hidden);
    const usage = isWanted ? await readUsage(prefix, {limit: 1000, at}, {signal: abort.signal}) : null;
    sizes = new Map(usage?.rows.map(row => [row.key, row]));
    showSizes();
  }

  /** @param {string[]} page */
  function turnTo(page) {
    starts = page;
    next.disabled = true; // until the last key of this page is known
    attempt(refresh).then(() => place.scrollIntoView({block: 'start'}));
  }

  place.append(table, pages);
  const stop = every(1000, complete, drawn);
  return {
    refresh,
    measure,
    close() {
      stop();
      abort.abort();
    },
  };
}
