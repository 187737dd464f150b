/* What the entries of a file would change, by the rules of the shell (repl/commands/plan/compare.c). Only keys that differ
 * are written, and a key that would have expired never becomes permanent. */

import {Problem} from './api.js';
import {bytesOfKey, isEqual, readable} from './bytes.js';
import {isEtcdLock, isOwnLease, leasesOf, readLeaseIds, wouldBecomePermanent} from './expiry.js';
import {readAll} from './present.js';
import {isAllowed} from './scope.js';
import {keysText} from './undo.js';

/** @typedef {{bytes: Uint8Array, expiry?: import('./expiry.js').Lease | null}} Entry */
/** @typedef {{bytes: Uint8Array, revision: number}} Stored */

const KEY_MAX = 1024; // bytes

/** Why a key is skipped. The user must know that before the import.
 * @type {Record<string, string>} */
const reasons = {
  lock: 'Only their clients may write the keys of etcd’s locks and elections.',
  lostTtl: 'The file does not say how long the lease lasts. To choose a TTL, use conure-repl import --assume-ttl.',
  expires: 'The stored value is identical, but it will expire, although the key in the file is permanent.',
};

/** @param {string} key
 * @param {Entry} entry
 * @param {Stored | undefined} stored
 * @param {string | undefined} id of the stored key's lease
 * @returns {string} 'write', 'same' or one of the reasons */
function decide(key, {bytes, expiry}, stored, id) {
  if (isEtcdLock(key, expiry?.id))
    return 'lock';
  if (stored && isEqual(bytes, stored.bytes) && (id || !expiry))
    return id && !expiry ? 'expires' : 'same';
  if (id && !expiry)
    throw wouldBecomePermanent(key);
  return expiry && !expiry.ttl_s ? 'lostTtl' : 'write';
}

/** Returns the changes for write.js, the number of keys that are the same, and notes about the other keys.
 * @param {Map<string, Entry>} entries
 * @param {(count: number) => void} onRead */
export async function planImport(entries, onRead) {
  const keys = [...entries.keys()], tooLong = keys.find(key => key.length > KEY_MAX && bytesOfKey(key).length > KEY_MAX);
  if (tooLong)
    throw new Problem(413, `The key ${readable(tooLong).slice(0, 60)}… is longer than ${KEY_MAX} bytes.`);
  const present = await readAll(keys, onRead);
  const ids = await readLeaseIds([...present].map(([key, {revision}]) => ({key, revision})));
  /** @type {Record<string, [string, Entry][]>} */
  const {write = [], same = [], ...skipped} =
    /** @type {any} */ (Object).groupBy(entries, (/** @type {[string, Entry]} */ [key, entry]) =>
      decide(key, entry, present.get(key), ids.get(key)?.lease));
  for (const [key] of write)
    if (!await isAllowed({write: key}))
      throw new Problem(403, `Nothing was written, because your token may not write ${readable(key)}.`);
  const leases = await leasesOf(new Map(write.flatMap(([key]) => ids.get(key)?.lease ? [[key, ids.get(key) ?? {}]] : [])));
  const changes = write.map(([key, {bytes, expiry = null}]) => {
    const stored = present.get(key), before = stored ? {...stored, lease: leases.get(key) ?? null} : null;
    const keepsLease = expiry?.id && expiry.id === before?.lease?.id && !isOwnLease(expiry.id, stored.revision);
    return {key, bytes, revision: stored?.revision ?? 0, before, lease: keepsLease ? expiry : expiry && {ttl_s: expiry.ttl_s}};
  });
  const notes = Object.entries(skipped).map(([name, {length, 0: [first]}]) =>
    `${keysText(length)} will be skipped: ${readable(first)}${length > 1 ? ' and others' : ''}. ${reasons[name]}`);
  return {changes, same: same.length, notes};
}
