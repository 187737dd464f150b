/* Copying and renaming a key or a folder. It is one transaction: all keys or none, each with its expiry, and only if
 * neither the sources nor what the user has agreed to overwrite have changed. */

import {change, lines, Problem, ttlOf} from './api.js';
import {bytesOf, keyOf} from './bytes.js';
import {readLeases} from './expiry.js';
import {readAll} from './present.js';
import {comparisonOf, operationOf} from './write.js';

/** @typedef {{key: string, bytes: Uint8Array, revision: number, lease?: import('./expiry.js').Lease | null}} Entry */
/** @typedef {{source: Entry, key: string, before: Entry | null}} Copy `before` is what the copy overwrites. */

const KEYS_MAX = 512; // each needs two of the 1,024 comparisons of a transaction
const BYTES_MAX = 11 << 20; // as base64, they fit into the 16 MiB of a transaction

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
      throw new Problem(413, `The console can copy or rename at most ${KEYS_MAX} keys and ${BYTES_MAX >> 20} MiB. ` +
        'Use conure-repl copy or conure-repl move instead.');
  }
  if (!sources.length)
    throw new Problem(404, `This ${isFolder ? 'folder' : 'key'} no longer exists.`);
  return sources;
}

/** Reads what a copy would write and overwrite.
 * @param {string} from
 * @param {string} to
 * @param {boolean} isFolder
 * @returns {Promise<Copy[]>} */
export async function planCopy(from, to, isFolder) {
  if (from === to || isFolder && (to.startsWith(from) || from.startsWith(to)))
    throw new Problem(400, from === to ? 'The new name must differ from the old name.'
      : 'The source and destination folders must not contain each other.');
  const sources = await readSources(from, isFolder), keys = sources.map(({key}) => to + key.slice(from.length));
  const present = await readAll(keys);
  const leases = await readLeases([...sources, ...[...present].map(([key, {revision}]) => ({key, revision}))]);
  return sources.map((source, index) => {
    const key = keys[index], before = present.get(key);
    return {source: {...source, lease: leases.get(source.key)}, key, before: before ? {...before, lease: leases.get(key) ?? null} : null};
  });
}

/** Whether the lease was made by the write of this key, and so takes no other key. The node derives its id from the revision.
 * @param {Entry} entry */
const hasOwnLease = ({lease, revision}) => BigInt(lease?.id ?? 0) / 1024n === BigInt(revision);

/** @param {Copy[]} copies
 * @param {boolean} isMove
 * @param {(source: Entry) => boolean} needsTtl */
async function transact(copies, isMove, needsTtl) {
  const puts = copies.map(({source, key}) => {
    const expiry = source.lease && (needsTtl(source) ? {ttl: ttlOf(source.lease)} : {lease: source.lease.id});
    return {put: {...operationOf({key, bytes: source.bytes}).put, ...expiry}};
  });
  const body = JSON.stringify({
    if: copies.flatMap(({source, key, before}) => [comparisonOf(source), comparisonOf({key, revision: before?.revision})]),
    then: [...puts, ...isMove ? copies.map(({source}) => operationOf({key: source.key, bytes: null})) : []],
  }).replace(/"lease":"(\d+)"/g, '"lease":$1'); // too large for a number of JavaScript
  return (await change('POST', '/txn', {body})).json();
}

/** Writes the copies, and for a move deletes their sources. Returns the changes for offerUndo.
 * @param {Copy[]} copies
 * @param {boolean} isMove */
export async function writeCopies(copies, isMove) {
  const {succeeded, revision: written} = await transact(copies, isMove, hasOwnLease).catch(error => {
    if (error.status !== 404)
      throw error;
    return transact(copies, isMove, ({lease}) => lease?.keys_count === 1); // the ids were not as expected
  });
  if (!succeeded)
    throw new Problem(412, 'Nothing was written, because another client changed one of the keys in the meantime.');
  return [
    ...isMove ? copies.map(({source}) => ({key: source.key, bytes: null, written, before: source})) : [],
    ...copies.map(({source, key, before}) => ({key, bytes: source.bytes, written, before, movedFrom: isMove && source.key})),
  ];
}
