/* The present values of many keys, which are not all of a folder. */

import {list, send} from './api.js';
import {bytesOf, endAfter, keyOf, orderOf} from './bytes.js';
import {readableRuns} from './scope.js';
import {memberOfKey} from './write.js';

const KEYS_MAX = 1024; // operations of a transaction
const PAGE = 1000; // keys of a list

/* If the values are too large for one answer, the keys are halved. */
async function readTogether(keys) {
  try {
    const body = JSON.stringify({then: keys.map(key => ({get: memberOfKey(key)}))});
    return (await (await send('POST', '/txn', {body})).json()).results;
  } catch (error) {
    if (error.status !== 413 || keys.length === 1)
      throw error;
    const middle = keys.length >> 1;
    return [...await readTogether(keys.slice(0, middle)), ...await readTogether(keys.slice(middle))];
  }
}

/** A Map from each key that exists to {bytes, revision}.
 * @param {string[]} keys
 * @param {(count: number) => void} onRead */
export async function readAll(keys, onRead = () => {}) {
  const found = new Map();
  for (let at = 0; at < keys.length; at += KEYS_MAX) {
    onRead(at);
    for (const [index, {get}] of (await readTogether(keys.slice(at, at + KEYS_MAX))).entries())
      if (get.exists)
        found.set(keys[at + index], {bytes: bytesOf(get, 'value'), revision: get.revision});
  }
  return found;
}

/** The lines of a list for those of these keys that exist. Each page begins at the next key that is looked for, so that a few
 * keys of a large folder need few pages. */
export async function* listAll(keys) {
  const wanted = new Set(keys);
  for (const run of await readableRuns(wanted))
    for (let next = 0; next < run.length;) {
      const {items, more} = await list('/kv', {start: run[next], end: endAfter(run.at(-1)), keys_only: true, limit: PAGE});
      yield* items.filter(item => wanted.has(keyOf(item)));
      const last = more && orderOf(keyOf(items.at(-1)));
      while (next < run.length && (!more || orderOf(run[next]) <= last))
        next++;
    }
}
