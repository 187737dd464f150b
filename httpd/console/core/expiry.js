/* When keys expire. Each write replaces the expiry of a key, so the console must read it and write it again.
 *
 * A key stays in a lease that can have several keys. The lease of a key that was written with `ttl` can be kept only by a
 * PUT of that key. Otherwise, the key gets the time that was left. */

import {change, getJson, list, Problem, readLease} from './api.js';
import {endAfter, keyOf, orderOf, readable} from './bytes.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {listLeases} from './leases.js';
import {readablePrefixes} from './scope.js';

/** @typedef {{id?: string, own?: string, ttl_s?: number, end?: number, keys_count?: number}} Lease `end` is a time of Date.now(). */
/** @typedef {{key: string, revision: number}} Version */

const PAGE = 1000; // lines of a list
const UNITS = [86400, 3600, 60, 1, .001]; // seconds
const DURATION = new RegExp(`^${['d', 'h', 'm', 's', 'ms'].map(unit => `(?:(\\d+(?:\\.\\d+)?)${unit})?`).join('')}$`);
const TTL_MAX_S = 366 * 86400;

/* ---- rules that the shell has, too (repl/commands/plan/) ---- */

/** Whether the key is that of a lock or an election of etcd. Only its client may write it.
 * @param {string} key
 * @param {string} [id] of its lease */
export const isEtcdLock = (key, id = '') => /^\d+$/.test(id) && key.endsWith(`/${BigInt(id).toString(16)}`);

/** Whether the lease was made by the write of this revision, and so takes no other key. The node derives the id from it. A counter
 * keeps such a lease through later revisions, which only expiryOf recognises.
 * @param {string | undefined} id
 * @param {number} revision */
export const isOwnLease = (id, revision) => BigInt(id ?? 0) / 1024n === BigInt(revision);

/** The refusal to replace a key that expires with one that does not.
 * @param {string} key */
export const wouldBecomePermanent = key => new Problem(409,
  `Nothing was written, because ${readable(key)} has a TTL or a lease. To replace it with a permanent key, delete it first.`);

/** The seconds of a TTL as a PUT takes it, such as '90', '7d' or '1h30m', or null if it is not valid.
 * @param {string} text */
export function secondsOf(text) {
  const counts = text.replace(/^[\d.]+$/, '$&s').match(DURATION)?.slice(1) ?? [];
  const seconds = counts.reduce((sum, count, index) => sum + Number(count ?? 0) * UNITS[index], 0);
  return seconds >= 1 && seconds <= TTL_MAX_S ? seconds : null;
}

/* ---- reading ---- */

/** The lease, or null if it has ended. A token that may not change all of its keys learns only the id.
 * @param {string} id
 * @returns {Promise<Lease | null>} */
export async function leaseOf(id) {
  try {
    return await readLease(id);
  } catch (error) {
    if (/** @type {any} */ (error).status === 403)
      return {id};
    throw error;
  }
}

/** @param {{ttl_s: number, remaining_s: number}} times */
const timesOf = ({ttl_s: ttl, remaining_s: left}) => ({ttl_s: ttl, end: Date.now() + 1000 * left});

/** The same for a key that a list has shown with this lease. Whoever may read the key learns its times. For a TTL of the key's
 * own, the id is in `own`.
 * @param {string} key
 * @param {string} id
 * @returns {Promise<Lease | null>} */
export async function expiryOf(key, id) {
  try {
    const found = await getJson('/ttl', {key});
    return found.ttl_s && {...timesOf(found), ...found.lease ? {id} : {own: id}};
  } catch (error) {
    const {status} = /** @type {any} */ (error);
    if (status !== 404 && status !== 409)
      throw error;
    return status === 409 ? leaseOf(id) : null; // 409: the upgrade from 0.10 is not finished
  }
}

/** Restarts the key's own TTL, and returns it.
 * @param {string} key */
export async function renewKey(key) {
  const response = await change('POST', '/ttl', /** @type {any} */ ({query: {key}}));
  return timesOf(await response.json());
}

/** The revision of each of these keys that exists, and the id of its lease. Only lists show leases. Each page begins at
 * the next key that is looked for, so that a few keys of a large folder need few pages.
 * @param {Version[]} versions
 * @param {number | string} [at]
 * @returns {Promise<Map<string, {revision: number, lease?: string}>>} */
export async function readLeaseIds(versions, at) {
  const wanted = new Set(versions.map(({key}) => key)), found = new Map();
  let left = versions.map(version => ({...version, order: orderOf(version.key)})).sort((a, b) => a.order < b.order ? -1 : 1);
  const newest = newestOf(versions);
  while (left.length) {
    const range = left.length === 1 ? {prefix: left[0].key} : {start: left[0].key, end: endAfter(left[left.length - 1].key)};
    /** @type {any} */
    let page;
    try {
      page = await list('/kv', {...range, keys_only: true, leases: true, limit: Math.min(PAGE, left.length), at});
    } catch (error) {
      if (/** @type {any} */ (error).status !== 403 || left.length === 1)
        throw error;
      const middle = left.length >> 1; // the token may not read what lies between the keys
      return new Map([...found, ...await readLeaseIds(left.slice(0, middle), at), ...await readLeaseIds(left.slice(middle), at)]);
    }
    if (!at && page.revision < newest) // this node is behind the leader
      return readLeaseIds(versions, newest);
    for (const item of page.items) {
      const key = keyOf(item);
      if (wanted.has(key))
        found.set(key, item);
    }
    const last = page.more && orderOf(page.next), next = page.more ? left.findIndex(({order}) => order > last) : -1;
    left = next < 0 ? [] : left.slice(next);
  }
  return found;
}

/** @param {Version[]} versions */
const newestOf = versions => versions.reduce((newest, {revision}) => Math.max(newest, revision), 0);

/** Those of the leases that a list shows, which needs fewer requests and no permission to write. Only a token that may read
 * all keys gets the list. Each page begins at the next lease that is looked for.
 * @param {string[]} ids */
async function listedLeases(ids) {
  const found = new Map();
  let left = [...new Set(ids)].map(BigInt).sort((a, b) => a < b ? -1 : 1);
  while (left.length && (await readablePrefixes())[0] === '') {
    const {items, next} = await listLeases({after: left[0] - 1n, limit: Math.min(PAGE, left.length)});
    for (const lease of items)
      found.set(lease.id, {...lease, end: Date.now() + 1000 * lease.remaining_s});
    const last = BigInt(next ?? 0);
    left = next ? left.filter(id => id > last) : [];
  }
  return found;
}

/** The leases of those keys that have one. Of a lease that has ended, there is only the id, and `isEnded`.
 * @param {Map<string, {lease?: string}>} ids
 * @returns {Promise<Map<string, Lease & {isEnded?: boolean}>>} */
export async function leasesOf(ids) {
  const known = await listedLeases([...ids.values()].flatMap(({lease}) => lease ?? [])), found = new Map();
  for (const [key, {lease: id}] of ids) {
    if (id && !known.has(id))
      known.set(id, await leaseOf(id) ?? {id, isEnded: true});
    if (id)
      found.set(key, known.get(id));
  }
  return found;
}

/** The leases that these keys have now.
 * @param {Version[]} versions */
export const readLeases = async versions => leasesOf(await readLeaseIds(versions));

/** The leases that these versions had, which were deleted since. Most of them existed together, so few moments are read.
 * @param {Version[]} versions */
export async function readFormerLeases(versions) {
  const ids = new Map();
  for (let left = versions, oldest = 0; left.length;) {
    const at = Math.max(newestOf(left), oldest);
    try {
      const found = await readLeaseIds(left, at);
      for (const {key, revision} of left)
        if (found.get(key)?.revision === revision)
          ids.set(key, found.get(key));
      left = at === oldest ? [] : left.filter(({key, revision}) => !ids.has(key) && revision < at);
    } catch (error) {
      const {status, fields} = /** @type {any} */ (error);
      if (status !== 410 || !(fields.oldest_revision > at))
        throw error;
      oldest = fields.oldest_revision;
    }
  }
  return leasesOf(ids);
}

/* ---- asking ---- */

/** Asks for a TTL. Resolves to the lease, to null for no expiry, or to undefined after Cancel.
 * @param {string} title
 * @param {string} text
 * @returns {Promise<Lease | null | undefined>} */
export async function askForTtl(title, text) {
  const input = h('input', {id: 'ttl', autocomplete: 'off', spellcheck: 'false', 'aria-describedby': 'ttl-hint'});
  const answer = ask(title, [h('p', {}, text), h('label', {for: 'ttl'}, 'Time to live (TTL), starting now'), input,
    h('p', {class: 'hint', id: 'ttl-hint'}, 'From 1 second to 366 days, for example 30s, 15m, 12h or 7d.'),
  ], [{value: 'never', text: 'Never expire'}, {value: 'set', text: 'Set TTL', kind: 'primary', isDisabled: true}]);
  const button = input.form.querySelector('.primary');
  const seconds = () => secondsOf(input.value.trim().replace(/ (?=[a-z])/g, ''));
  input.addEventListener('input', () => { button.disabled = seconds() === null; });
  input.addEventListener('keydown', (/** @type {KeyboardEvent} */ event) => {
    if (event.key !== 'Enter')
      return;
    event.preventDefault(); // it would press the first button
    button.click();
  });
  const choice = await answer;
  return choice === 'set' ? {ttl_s: Number(seconds())} : choice ? null : undefined;
}

/** The same for deleted keys whose TTL is not known any more. Cancel ends what the user has begun. */
export async function askForLostTtl() {
  const lease = await askForTtl('When should these keys expire?',
    'At least one of the deleted keys had a TTL or lease that no longer exists. Your choice applies to all such keys.');
  if (lease === undefined)
    throw new DOMException('cancelled', 'AbortError');
  return lease;
}
