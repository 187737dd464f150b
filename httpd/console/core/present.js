/* The present values of many keys, which are not all of a folder. */

import {send} from './api.js';
import {bytesOf, bytesOfKey, keyOf, memberOf} from './bytes.js';

const KEYS_MAX = 1024; // operations of a transaction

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
