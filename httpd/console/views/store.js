/* The size of the store on the node that has served the page: keys, history and free pages, and how far back undo reaches. */

import {addressOf} from '../core/address.js';
import {getJson, list} from '../core/api.js';
import {fill, h, shareOf} from '../core/dom.js';
import {every} from '../core/live.js';
import {readablePrefixes} from '../core/scope.js';
import {ago, timeText} from '../core/time.js';
import {size} from '../core/units.js';

const POLL_MS = 10000;
const NO_KEYS = '%FF'.repeat(16); // the figures of the file do not depend on the prefix, and with this one the node reads no keys
const PARTS = [['Keys', 'keys_bytes'], ['History', 'history_bytes'], ['Free pages', 'free_bytes']];

/** @param {{oldest_time?: string, undo_reach?: string}} status */
function reachOf({oldest_time: time, undo_reach: reach}) {
  if (time)
    return `You can undo changes made since ${timeText(time)} (${ago(new Date(time))}).`;
  return reach ? 'Nothing can be undone, because the history is empty.' : '';
}

/** The section stays hidden unless the token may read all keys. Returns a function that ends the updates.
 * @param {HTMLElement} place */
export function openStore(place) {
  const title = h('h2'), body = h('tbody'), reach = h('p');
  fill(place, title, h('table', {class: 'shares'}, body), reach, h('p', {},
    h('a', {href: addressOf('keys', '', {order: 'size'})}, 'Show the largest folders and keys')));
  return every(POLL_MS, async () => {
    if ((await readablePrefixes())[0] !== '')
      return;
    const {file} = await list('/usage', {prefix: NO_KEYS, depth: 1, limit: 1}, {});
    place.hidden = !file;
    if (!file)
      return;
    fill(title, `Store size on this node: ${size(file.bytes)}`);
    fill(body, PARTS.map(([name, field]) =>
      h('tr', {}, h('th', {scope: 'row'}, name, shareOf(file[field], file.bytes)), h('td', {class: 'number'}, size(file[field])))));
    fill(reach, reachOf(await getJson('/status')));
  });
}
