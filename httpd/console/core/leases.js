/* Locks and leases. Their ids have up to 64 bits, which a number of JavaScript cannot represent, so they are texts here. */

import {change, list, Problem, readLease, send} from './api.js';
import {keyOf, keyOfText, readable} from './bytes.js';
import {readableParts} from './scope.js';

const parse = line => JSON.parse(line.replace(/"(id|lease|next|fence)":(\d+)/g, '"$1":"$2"'));

async function readPage(path, query, options) {
  const lines = (await (await send('GET', path, {...options, query})).text()).trimEnd().split('\n').map(parse);
  const {more, ...end} = lines.pop();
  return {items: lines, next: more ? keyOf(end, 'next') : null};
}

/* The text that names the client, or ''. */
const withClient = lease => ({...lease, client: readable(keyOfText(lease.client ?? ''))});

/** A page of locks: {items, next}, where an item is {name, owner, queue}. The name is a key (bytes.js). */
export async function listLocks(query, options) {
  const {items, next} = await readPage('/locks', query, options);
  return {next, items: items.map(({owner, queue, ...item}) => ({
    name: keyOf(item, 'name'),
    owner: withClient(owner),
    queue: queue.map(withClient),
  }))};
}

/** A page of leases: {items, next}, where an item is {id, ttl_s, remaining_s, keys_count}. */
export const listLeases = (query, options) => readPage('/leases', query, options);

/** The keys of a lease that the token may read. GET /leases/ID names only the first ones, and a list of leases none. */
export async function keysOfLease({id, keys = [], keys_count: count}) {
  if (keys.length === count)
    return keys.map(record => keyOf(record));
  const parts = await Promise.all((await readableParts('')).map(prefix => list('/kv', {prefix, lease: id})));
  return parts.flatMap(({items}) => items.map(item => keyOf(item)));
}

/** The locks that a lease holds or waits for: {name, client, isOwner}. Only the list of locks says so. */
export async function locksOfLease(id) {
  const found = [];
  for (const prefix of await readableParts(''))
    for (let page = {next: undefined}; page.next !== null;) {
      page = await listLocks({prefix, after: page.next});
      for (const {name, owner, queue} of page.items)
        found.push(...[owner, ...queue].filter(({lease}) => lease === id).map(each => ({name, client: each.client, isOwner: each === owner})));
    }
  return found;
}

/** Deletes the lease and its keys, and returns false if it has already ended. If it is that of a lock, the next in the queue gets
 * the lock. This also works for a lock with a name such as '..', which no browser sends as a part of a path. */
export async function revoke({id, keys_count: confirmed}) {
  const lease = await readLease(id);
  if (lease?.keys_count > confirmed) // this cannot be undone
    throw new Problem(409, 'Nothing was changed, because further keys were attached to the lease in the meantime. Try again to see them.');
  return Boolean(lease && await change('DELETE', `/leases/${id}`));
}

/** Returns the lease as it is now. */
export const renew = async id => parse(await (await change('POST', `/leases/${id}`)).text());
