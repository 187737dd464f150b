/* Copying and renaming a key or a folder. It is one transaction: all keys or none, each with its expiry, and only if
 * neither the sources nor what the user has agreed to overwrite have changed. */

import {lines, Problem} from './api.js';
import {bytesOf, isEqual, keyOf} from './bytes.js';
import {expiryOf, isEtcdLock, isOwnLease, readLeases, wouldBecomePermanent} from './expiry.js';
import {readAll} from './present.js';
import {fitTogether, transact} from './write.js';

/** @typedef {{key: string, bytes: Uint8Array, revision: number, lease?: import('./expiry.js').Lease | null}} Entry */
/** @typedef {{source: Entry, key: string, before: Entry | null}} Copy `before` is what the copy overwrites. */

const KEYS_MAX = 512; // each needs two of the 1,024 comparisons of a transaction
const BYTES_MAX = 11 << 20; // as base64, they fit into a transaction, unless the keys are long

const tooLarge = () => new Problem(413, `The console can copy or rename at most ${KEYS_MAX} keys and ${BYTES_MAX >> 20} MiB. ` +
  'Use conure-repl copy or conure-repl move instead.');

/** @param {string} from
 * @param {boolean} isFolder */
async function readSources(from, isFolder) {
  const sources = [];
  let size = 0;
  for await (const line of lines('/kv', {prefix: from, limit: isFolder ? KEYS_MAX + 1 : 1})) {
    if ('count' in line || !isFolder && keyOf(line) !== from)
      continue;
    const bytes = bytesOf(line, 'value');
    sources.push({key: keyOf(line), bytes, revision: line.revision});
    size += bytes.length;
    if (sources.length > KEYS_MAX || size > BYTES_MAX)
      throw tooLarge();
  }
  if (!sources.length)
    throw new Problem(404, `This ${isFolder ? 'folder' : 'key'} no longer exists.`);
  return sources;
}

/** @param {Entry} entry */
const hasOwnLease = ({lease, revision}) => Boolean(lease) && (!lease?.id || isOwnLease(lease.id, revision));

/** Whether the target has the value and the expiry of the source already.
 * @param {Copy} copy */
export const isSame = ({source, before}) => Boolean(before && isEqual(source.bytes, before.bytes) &&
  (hasOwnLease(source) ? hasOwnLease(before) : source.lease?.id === before.lease?.id));

/** The changes of write.js. A move also writes a target that is the same, so that Undo finds it.
 * @param {Copy[]} copies
 * @param {boolean} isMove
 * @param {(source: Entry) => boolean} needsTtl */
const changesOf = (copies, isMove, needsTtl) => copies.flatMap(copy => {
  const {source, key, before} = copy, lease = source.lease && {...source.lease, isOwn: needsTtl(source)};
  return [
    {key: source.key, bytes: isMove ? null : undefined, revision: source.revision, before: source},
    {key, bytes: isMove || !isSame(copy) ? source.bytes : undefined, revision: before?.revision, lease, before,
     movedFrom: isMove && source.key},
  ];
});

/** Reads what a copy would write and overwrite. `locks` is the number of keys that it leaves out.
 * @param {string} from
 * @param {string} to
 * @param {boolean} isFolder
 * @returns {Promise<{copies: Copy[], locks: number}>} */
export async function planCopy(from, to, isFolder) {
  if (from === to || isFolder && (to.startsWith(from) || from.startsWith(to)))
    throw new Problem(400, from === to ? 'The new name must differ from the old name.'
      : 'The source and destination folders must not contain each other.');
  const sources = await readSources(from, isFolder), keys = sources.map(({key}) => to + key.slice(from.length));
  const present = await readAll(keys);
  const leases = await readLeases([...sources, ...[...present].map(([key, {revision}]) => ({key, revision}))]);
  for (const {key, revision} of sources) {
    const lease = leases.get(key);
    if (lease?.id && !(Number(lease.keys_count) > 1) && !isOwnLease(lease.id, revision)) // it may be the TTL of a counter
      leases.set(key, await expiryOf(key, lease.id) ?? lease);
  }
  const copies = sources.map((source, index) => {
    const key = keys[index], before = present.get(key);
    return {source: {...source, lease: leases.get(source.key)}, key, before: before ? {...before, lease: leases.get(key) ?? null} : null};
  }).filter(({source}) => !isEtcdLock(source.key, source.lease?.id));
  const expiring = copies.find(({source, before}) => before?.lease && !source.lease);
  if (expiring)
    throw wouldBecomePermanent(expiring.key);
  if (!copies.length)
    throw new Problem(409, 'The keys of etcd’s locks and elections cannot be copied or renamed.');
  if (!fitTogether(changesOf(copies, true, hasOwnLease)))
    throw tooLarge();
  return {copies, locks: sources.length - copies.length};
}

/** Writes the copies, and for a move deletes their sources. Returns the changes for offerUndo.
 * @param {Copy[]} copies
 * @param {boolean} isMove */
export async function writeCopies(copies, isMove) {
  const changes = changesOf(copies, isMove, hasOwnLease);
  const written = await transact(changes).catch(error => {
    if (error.status !== 404)
      throw error;
    return transact(changesOf(copies, isMove, ({lease}) => lease?.keys_count === 1)); // the ids were not as expected
  });
  if (!written)
    throw new Problem(412, 'Nothing was written, because another client changed one of the keys in the meantime.');
  return changes.filter(({bytes}) => bytes !== undefined).map(change => ({...change, written}));
}
