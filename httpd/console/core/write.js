/* Changes of many keys: {key, bytes, revision}. Without bytes, the key is deleted. A key is changed only if it still has
 * this revision, or 0: if it does not exist. So nothing is overwritten that the user has not seen. It keeps its expiry,
 * unless the change has another `lease` (expiry.js), or null for none.
 *
 * Transactions carry values and unusual keys in base64, whose size is known. As a JSON string, a byte can take six. */

import {postJson, put, ttlOf} from './api.js';
import {bytesOfKey} from './bytes.js';
import {readLeases} from './expiry.js';

const KEYS_MAX = 1024; // operations of a transaction
const REQUEST_MAX = 16 << 20; // the JSON that a node accepts
const BATCH_MAX = 6 << 20; // other clients wait while a node reads it
const SYNTAX_MAX = 160; // the names, the revision and the expiry of one change

/* ---- one transaction ---- */

/** The key in a request. Without a %, its text has only letters that JSON does not escape (bytes.js). */
export const memberOfKey = key => key.includes('%') ? {key_base64: bytesOfKey(key).toBase64()} : {key};

const base64Size = length => 4 * Math.ceil(length / 3);

const lengthOfKey = key => key.replace(/%../g, '%').length;

/* The most that a change adds to a request. */
const sizeOf = ({key, bytes}) => SYNTAX_MAX + 2 * base64Size(lengthOfKey(key)) + base64Size(bytes?.length ?? 0);

/** Whether one transaction can make these changes. */
export const fitTogether = changes =>
  changes.length <= KEYS_MAX && changes.reduce((sum, change) => sum + sizeOf(change), 0) <= REQUEST_MAX;

/** Makes all changes or none, and returns their revision or 0. A change whose `bytes` are undefined is only a condition.
 * For a lease with `isOwn` or without an id, the key gets the time that is left. */
export async function transact(changes) {
  const conditions = [], operations = [];
  for (const {key, bytes, revision, lease} of changes) {
    const name = memberOfKey(key);
    const expiry = bytes && lease && (lease.id && !lease.isOwn ? {lease: JSON.rawJSON(lease.id)} : {ttl: ttlOf(lease)});
    conditions.push({...name, ...revision ? {revision} : {exists: false}});
    if (bytes !== undefined)
      operations.push(bytes ? {put: {...name, value_base64: bytes.toBase64(), ...expiry}} : {delete: name});
  }
  const {succeeded, revision} = await postJson('/txn', {if: conditions, then: operations});
  return succeeded ? revision : 0;
}

/* ---- any number of changes ---- */

/* The value is too large for a transaction, or the lease may have ended. */
const needsOwnRequest = change => sizeOf(change) > BATCH_MAX || change.bytes && change.lease?.id;

/* Returns the revision, or 0 as transact does. */
async function writeAlone({key, bytes, revision, lease}) {
  try {
    return await put(key, bytes, {revision, lease});
  } catch (error) {
    if (error.status === 412)
      return 0;
    throw error;
  }
}

function batchesOf(changes) {
  const batches = [];
  let open = null, size = 0;
  for (const change of changes) {
    if (needsOwnRequest(change)) {
      batches.push([change]);
      continue;
    }
    if (!open || open.length === KEYS_MAX || size + sizeOf(change) > BATCH_MAX) {
      batches.push(open = []);
      size = 0;
    }
    open.push(change);
    size += sizeOf(change);
  }
  return batches;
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
  const done = [], batches = batchesOf(await withLeases(changes));
  for (let batch; (batch = batches.shift());) {
    const written = await (needsOwnRequest(batch[0]) ? writeAlone(batch[0]) : transact(batch));
    const made = written ? batch.map(change => ({...change, written})) : [], middle = batch.length >> 1;
    if (!written && middle) // somebody else has changed one of the keys, and the others are found by halving
      batches.unshift(batch.slice(0, middle), batch.slice(middle));
    done.push(...made);
    onWritten(made);
  }
  return done;
}

/** Throws if the node refuses the longest key or value of the changes. No key has this revision, so nothing is written. */
export async function checkSizes(changes) {
  const longest = lengthOf => changes.reduce((found, change) => lengthOf(change) > lengthOf(found) ? change : found);
  if (batchesOf(changes).length > 1)
    await writeAlone({key: longest(({key}) => lengthOfKey(key)).key, bytes: longest(({bytes}) => bytes.length).bytes,
                      revision: Number.MAX_SAFE_INTEGER});
}
