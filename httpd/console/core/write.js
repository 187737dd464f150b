/* Changes of many keys: {key, bytes, revision}. Without bytes, the key is deleted. A key is changed only if it still has
 * this revision, or 0: if it does not exist. So nothing is overwritten that the user has not seen. It keeps its expiry,
 * unless the change has another `lease` (expiry.js), or null for none. */

import {postJson, put, remove} from './api.js';
import {bytesOfKey, memberOf} from './bytes.js';
import {readLeases} from './expiry.js';

const KEYS_MAX = 1024; // operations of a transaction
const BYTES_MAX = 4 << 20; // a node accepts 16 MiB of JSON, and other clients wait meanwhile

export const comparisonOf = ({key, revision}) =>
  ({...memberOf('key', bytesOfKey(key)), ...(revision ? {revision} : {exists: false})});

export const operationOf = ({key, bytes}) => bytes
  ? {put: {...memberOf('key', bytesOfKey(key)), ...memberOf('value', bytes)}}
  : {delete: memberOf('key', bytesOfKey(key))};

/* A value that is too large for a transaction, or whose lease may have expired. */
async function writeAlone(change) {
  try {
    const {key, bytes, revision, lease} = change;
    const written = await (bytes ? put(key, bytes, {revision, lease}) : remove(key, {revision}));
    return [{...change, written}];
  } catch (error) {
    if (error.status === 412)
      return [];
    throw error;
  }
}

/* If somebody else has changed one of the keys, the others are found by halving. */
async function writeTogether(changes) {
  const {succeeded, revision} = await postJson('/txn', {if: changes.map(comparisonOf), then: changes.map(operationOf)});
  if (succeeded)
    return changes.map(change => ({...change, written: revision}));
  if (changes.length === 1)
    return [];
  const middle = changes.length >> 1;
  return [...await writeTogether(changes.slice(0, middle)), ...await writeTogether(changes.slice(middle))];
}

/* `before` gets the lease, too, because Undo needs it after a delete. */
async function withLeases(changes) {
  const isOpen = ({revision, lease}) => revision && lease === undefined;
  const leases = await readLeases(changes.filter(isOpen));
  return changes.map(change => {
    const lease = leases.get(change.key), {before} = change;
    return lease ? {...change, lease, before: before && {...before, lease}} : change;
  });
}

/** Makes the changes, and returns those that were made, with the revision `written`. If a request fails, those before it
 * remain: onWritten gets what each of them has done. */
export async function writeAll(changes, onWritten = () => {}) {
  const done = [];
  let batch = [], bytes = 0;
  const add = written => {
    done.push(...written);
    onWritten(written);
  };
  const flush = async () => {
    if (batch.length)
      add(await writeTogether(batch));
    [batch, bytes] = [[], 0];
  };
  for (const change of await withLeases(changes)) {
    const size = change.bytes?.length ?? 0;
    if (size > BYTES_MAX || change.lease) {
      add(await writeAlone(change));
      continue;
    }
    if (batch.length === KEYS_MAX || bytes + size > BYTES_MAX)
      await flush();
    batch.push(change);
    bytes += size;
  }
  await flush();
  return done;
}
