/* When keys expire. Each write replaces the expiry of a key, so the console must read it and write it again.
 *
 * A key stays in a lease that can have several keys. The lease of a key that was written with `ttl` ends with the next
 * write, so this key gets the time that was left. */

import {list, readLease} from './api.js';
import {endAfter, keyOf, orderOf} from './bytes.js';
import {ask} from './dialog.js';
import {h} from './dom.js';

/** @typedef {{id?: string, ttl_s?: number, end?: number, keys_count?: number}} Lease `end` is a time of Date.now(). */
/** @typedef {{key: string, revision: number}} Version */

const PAGE = 1000; // keys of a list
const UNITS = new Map([['ms', .001], ['', 1], ['s', 1], ['m', 60], ['h', 3600], ['d', 86400]]);
const TTL_MAX_S = 366 * 86400;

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

/** The revision of each of these keys that exists, and the id of its lease. Only lists show leases. Each page begins at
 * the next key that is looked for, so that a few keys of a large folder need few pages.
 * @param {Version[]} versions
 * @param {number | string} [at]
 * @returns {Promise<Map<string, {revision: number, lease?: string}>>} */
export async function readLeaseIds(versions, at) {
  const wanted = new Set(versions.map(({key}) => key)), found = new Map();
  let left = versions.map(version => ({...version, order: orderOf(version.key)})).sort((a, b) => a.order < b.order ? -1 : 1);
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
    const newest = newestOf(left);
    if (!at && page.revision < newest) // this node is behind the leader
      return readLeaseIds(versions, newest);
    for (const item of page.items.filter((/** @type {any} */ each) => wanted.has(keyOf(each))))
      found.set(keyOf(item), item);
    left = page.more ? left.filter(({order}) => order > orderOf(page.next)) : [];
  }
  return found;
}

/** @param {Version[]} versions */
const newestOf = versions => versions.reduce((newest, {revision}) => Math.max(newest, revision), 0);

/** The leases of those keys that have one. Of a lease that has ended, there is only the id, and `isEnded`.
 * @param {Map<string, {lease?: string}>} ids
 * @returns {Promise<Map<string, Lease & {isEnded?: boolean}>>} */
async function leasesOf(ids) {
  const known = new Map(), found = new Map();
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

/** The seconds of a text such as '90', '15m' or '7d', or null if it is not a valid TTL.
 * @param {string} text */
function secondsOf(text) {
  const [, count, unit] = text.trim().match(/^(\d+(?:\.\d+)?) ?([a-z]*)$/) ?? [];
  const seconds = Number(count) * (UNITS.get(unit) ?? NaN);
  return seconds >= 1 && seconds <= TTL_MAX_S ? seconds : null;
}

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
  input.addEventListener('input', () => { button.disabled = secondsOf(input.value) === null; });
  input.addEventListener('keydown', (/** @type {KeyboardEvent} */ event) => {
    if (event.key !== 'Enter')
      return;
    event.preventDefault(); // it would press the first button
    button.click();
  });
  const choice = await answer;
  return choice === 'set' ? {ttl_s: Number(secondsOf(input.value))} : choice ? null : undefined;
}

/** The same for deleted keys whose TTL is not known any more. Cancel ends what the user has begun. */
export async function askForLostTtl() {
  const lease = await askForTtl('When should these keys expire?',
    'At least one of the deleted keys had a TTL or lease that no longer exists. Your choice applies to all such keys.');
  if (lease === undefined)
    throw new DOMException('cancelled', 'AbortError');
  return lease;
}
