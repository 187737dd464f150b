/* The present values of many keys, which are not all of a folder. */

import {list, readLease, send} from './api.js';
import {bytesOf, bytesOfKey, endAfter, keyOf, memberOf, orderOf} from './bytes.js';

const KEYS_MAX = 1024; // operations of a transaction
const PAGE = 1000; // keys of a list

/* If the values are too large for one answer, the keys are halved. */
async function readTogether(keys) {
  try {
    const body = JSON.stringify({then: keys.map(key => ({get: memberOf('key', bytesOfKey(key))}))});
    return (await (await send('POST', '/txn', {body})).json()).results;
  } catch (error) {
    if (error.status !== 413 || keys.length === 1)
      throw error;
    const middle = keys.length >> 1;
    return [...await readTogether(keys.slice(0, middle)), ...await readTogether(keys.slice(middle))];
  }
}

/** A Map from each key that exists to {bytes, revision}. */
export async function readAll(keys, onRead = () => {}) {
  const found = new Map();
  for (let at = 0; at < keys.length; at += KEYS_MAX) {
    onRead(at);
    for (const {get} of await readTogether(keys.slice(at, at + KEYS_MAX)))
      if (get.exists)
        found.set(keyOf(get), {bytes: bytesOf(get, 'value'), revision: get.revision});
  }
  return found;
}

/** A Map from each of these keys that has a lease to it: {id, ttl_s}. Only lists show leases. Each page begins at the next key
 * that is looked for, so that a few keys of a large folder need few pages. */
export async function readLeases(keys) {
  const sorted = keys.map(key => ({key, order: orderOf(key)})).sort((a, b) => a.order < b.order ? -1 : 1);
  const wanted = new Set(keys), found = new Map(), known = new Map();
  for (let next = sorted[0]; next;) {
    const range = {start: next.key, end: endAfter(sorted.at(-1).key)};
    const {items, more} = await list('/kv', {...range, keys_only: true, leases: true, limit: PAGE});
    for (const {lease: id, ...item} of items.filter(({lease}) => lease)) {
      if (!wanted.has(keyOf(item)))
        continue;
      if (!known.has(id))
        known.set(id, await readLease(id));
      found.set(keyOf(item), known.get(id));
    }
    const last = more && orderOf(keyOf(items.at(-1)));
    next = more && sorted.find(({order}) => order > last);
  }
  return found;
}
