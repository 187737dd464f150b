/* Requests to the node that has served this page. The console can do nothing that curl cannot.
 *
 * Reads have stale=true: the node answers from its own data, so the page costs the cluster nothing and
 * works without a leader. Changes depend on the revision that the user has seen, so old data do no harm.
 * A change is sent again until its outcome is known, which its Idempotency-Key makes safe. The user sees that, and can cancel. */

import {access} from './access.js';
import {actionSignal, showWait, whileSending} from './action.js';
import {bytesOf, keyOf, keyOfBytes} from './bytes.js';
import {setDoubt} from './doubts.js';

const SILENCE_MS = 3000; // the frame's polls get a response within milliseconds, however long other requests take
const TIMEOUT_MS = 60000; // of a read; the next poll uses another connection
const REPEAT_MS = 20000; // the next leader is elected much sooner
const BUSY_MS = 30; // a longer pause would be felt
const KEYS = new Set(['key', 'prefix', 'start', 'end', 'after', 'delimiter']); // parameters that are keys (bytes.js)

/** An answer with an error status, or no answer (status 0). */
export class Problem extends Error {
  constructor(status, detail, fields = {}) {
    super(detail);
    this.status = status;
    this.fields = fields;
  }
}

const silence = () => new Problem(0, 'The node is not responding.');

/* ---- requests ---- */

let written = 0; // the revision of our latest change

/** Has the event 'change' after each write of this page. */
export const writes = new EventTarget();

const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

/* Relative, because a proxy may serve the node under a sub-path. */
function target(path, query) {
  const parts = Object.entries(query).filter(([, value]) => value !== undefined && value !== null && value !== false)
    .map(([name, value]) => `${name}=${KEYS.has(name) ? value : encodeURIComponent(value)}`);
  return `.${path}${parts.length ? '?' : ''}${parts.join('&')}`;
}

/* What a proxy means by its own error pages. */
const proxyProblems = {
  413: 'A proxy rejected the request as too large. In nginx, set client_max_body_size 17m.',
  502: 'The proxy cannot reach the node.',
  504: 'The proxy timed out waiting for the node.',
};

async function problemOf(response) {
  const text = await response.text();
  try {
    const fields = JSON.parse(text);
    const lacksRight = response.headers.get('WWW-Authenticate')?.includes('insufficient_scope'); // RFC 6750
    return new Problem(response.status, fields.detail ?? text, {...fields, lacksRight});
  } catch {
    return new Problem(response.status, proxyProblems[response.status] ?? `Status ${response.status} ${response.statusText}`);
  }
}

let pending = 0, watchdog = 0;

/* Raises a doubt if requests are pending and none is answered. Only a response ends it. */
async function watched(request) {
  const arm = () => { watchdog = setTimeout(() => setDoubt(watched, silence()), SILENCE_MS); };
  if (!pending++)
    arm();
  try {
    const response = await request;
    clearTimeout(watchdog);
    arm();
    setDoubt(watched, null);
    return response;
  } finally {
    if (!--pending)
      clearTimeout(watchdog);
  }
}

/* A browser reports a body that was cut off as a TypeError. */
function cutOff(error) {
  throw error instanceof TypeError ? silence() : error;
}

async function exchange(method, path, {query = {}, headers = {}, body}, signals) {
  const {token, refusal} = access, signal = AbortSignal.any(signals.filter(Boolean));
  if (refusal)
    throw new Problem(401, refusal);
  const own = {'X-Conure-Page': '1', ...token && {Authorization: `Bearer ${token}`}}; // httpd/http/origin.c
  const response = await watched(fetch(target(path, query), {method, body, signal, headers: {...own, ...headers}})).catch(() => {
    throw signal.aborted ? signal.reason : silence();
  });
  for (const name of ['arrayBuffer', 'json', 'text'])
    response[name] = () => Response.prototype[name].call(response).catch(cutOff);
  if (response.status === 401)
    access.reject(token);
  if (!response.ok)
    throw await problemOf(response);
  return response;
}

/** Sends a request that changes nothing, and returns the response. */
export async function send(method, path, options = {}) {
  const timeout = new AbortController(), timer = setTimeout(() => timeout.abort(silence()), TIMEOUT_MS);
  try {
    return await exchange(method, path, options, [options.signal, actionSignal(), timeout.signal]);
  } finally {
    clearTimeout(timer);
  }
}

/** A read from the node's own data, which contains at least our own changes. */
async function sendRead(path, options) {
  for (let left = 40; ; left--) {
    const response = await send('GET', path, {...options, query: {stale: true, ...options.query}});
    const applied = response.headers.get('X-Conure-Applied-Index');
    if (!applied || Number(applied) >= written || !left)
      return response;
    await response.body?.cancel();
    await pause(50);
  }
}

const unconfirmed = ({status, message}) => new Problem(504, 'The node did not confirm the change, but it may still take effect. ' +
  `Check the result before you try again.${status ? ` Reason: ${message}` : ''}`);

/** A change, which is part of an action (action.js). After 502 to 504, or no answer, it is repeated, unless it is
 * sent `once`. If it fails but may still take effect, the status of the problem is 504. */
export async function change(method, path, {once = false, ...options} = {}) {
  const end = Date.now() + (once ? 0 : REPEAT_MS), cancel = actionSignal();
  const headers = {...!once && {'Idempotency-Key': keyOfBytes(crypto.getRandomValues(new Uint8Array(16)))}, ...options.headers};
  const cancelled = new Promise(resolve => cancel?.addEventListener('abort', resolve));
  let isUnknown = false;
  cancel?.throwIfAborted();
  for (let ms = 100; ; ms = Math.min(2 * ms, 2000)) {
    try {
      const response = await whileSending(signal => exchange(method, path, {...options, headers}, [signal]));
      written = Math.max(written, Number(response.headers.get('X-Conure-Revision') ?? 0));
      showWait('');
      writes.dispatchEvent(new Event('change'));
      return response;
    } catch (error) {
      if (![0, 502, 503, 504].includes(error.status) && error.name !== 'AbortError')
        throw error;
      isUnknown ||= error.status !== 503; // with 503, the node says that it has done nothing
      const isLast = Date.now() + ms > end;
      if (!isLast && !cancel?.aborted) {
        showWait(`The change is sent again for up to ${REPEAT_MS / 1000} seconds. Reason: ${error.message}`);
        await Promise.race([pause(ms), cancelled]);
      }
      if (isLast || cancel?.aborted)
        throw isUnknown ? unconfirmed(error) : isLast ? error : cancel.reason;
    }
  }
}

export async function getJson(path, query = {}, options = {}) {
  return (await send('GET', path, {...options, query})).json();
}

export async function postJson(path, object, options) {
  const response = await change('POST', path, {...options, body: JSON.stringify(object)});
  return (response.headers.get('Content-Type') ?? '').includes('json') ? response.json() : response.text();
}

/* ---- keys ---- */

/** The value of a key: {bytes, revision}, or null if there is none. */
export async function read(key, {at, signal} = {}) {
  try {
    const response = await sendRead('/kv', {signal, query: at ? {key, at, stale: false} : {key}});
    return {bytes: new Uint8Array(await response.arrayBuffer()), revision: Number(response.headers.get('X-Conure-Revision'))};
  } catch (error) {
    if (error.status === 404)
      return null;
    throw error;
  }
}

/** The complete lines of an answer, while it arrives. In between, the page reacts to the user. */
export async function* textLines(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '', begin = performance.now();
  try {
    for (;;) {
      if (performance.now() - begin > BUSY_MS) {
        await pause(0);
        begin = performance.now();
      }
      const {value, done} = await reader.read().catch(cutOff);
      if (done)
        return;
      const texts = value.split('\n');
      texts[0] = rest + texts[0]; // a line may have many MiB, so it is not searched again
      rest = texts.pop();
      yield* texts;
    }
  } finally {
    reader.cancel().catch(() => {}); // the caller may not need the rest
  }
}

/** The lines of a list, one after the other; the last one has `count`, `more` and `next`. */
export async function* lines(path, query, {signal} = {}) {
  const response = await sendRead(path, {signal, query: query.at ? {stale: false, ...query} : query});
  for await (const text of textLines(response)) {
    const line = JSON.parse(text.replace(/"lease":(\d+)}$/, '"lease":"$1"}')); // too large for a number of JavaScript
    if (line.status >= 400 && line.detail)
      throw new Problem(line.status, line.detail, line);
    yield line;
  }
}

/** A whole list: {items, count, more, next, revision}. `next` is a key, or null. */
export async function list(path, query, options) {
  const items = [];
  for await (const line of lines(path, query, options))
    items.push(line);
  const end = items.pop();
  return {...end, items, next: end.more ? keyOf(end, 'next') : null};
}

/** The lease with this id: {id, ttl_s, remaining_s, end}, or null if it has ended. */
export async function readLease(id) {
  try {
    const lease = await getJson(`/leases/${id}`);
    return {...lease, id, end: Date.now() + 1000 * lease.remaining_s};
  } catch (error) {
    if (error.status === 404)
      return null;
    throw error;
  }
}

const condition = revision => revision === undefined ? {}
  : revision ? {'If-Match': `"${revision}"`} : {'If-None-Match': '*'};

/** The parameter `ttl` for the time that this lease has left, or for all of it if it has no `end`.
 * @param {{id?: string, ttl_s?: number, end?: number}} lease */
export function ttlOf({id, ttl_s: ttl, end}) {
  if (!ttl)
    throw new Problem(409, `Nothing was written, because the key would no longer expire: its lease ${id} has ended, ` +
      'or your token does not have permission to read the lease.');
  return `${Math.max(1000, Math.round(end ? end - Date.now() : 1000 * ttl))}ms`;
}

/** Stores a value, and returns its revision. With `revision`, only if the key still has it; 0: only if there is no
 * such key. Otherwise the status of the problem is 412. With `lease` (expiry.js), the key expires. */
export async function put(key, bytes, {revision, lease} = {}) {
  const write = async query => {
    const response = await change('PUT', '/kv', {query: {key, ...query}, body: bytes, headers: condition(revision)});
    return Number(response.headers.get('X-Conure-Revision'));
  };
  const id = lease?.id ?? lease?.own;
  if (lease && !id)
    return write({ttl: ttlOf(lease)});
  try {
    return await write({lease: id});
  } catch (error) {
    if (!lease || error.status !== 404)
      throw error;
    /* The lease was only for another key, or it has ended. */
    return write({ttl: ttlOf(lease)});
  }
}

export async function remove(key, {revision} = {}) {
  const response = await change('DELETE', '/kv', {query: {key}, headers: condition(revision)});
  return Number(response.headers.get('X-Conure-Revision'));
}

/** All versions of a key, the newest first: {revision, time, author, deleted, bytes}. */
export async function versions(key, options) {
  const {items} = await list('/kv', {key, versions: true}, options);
  return items.reverse().map(item => ({...item, bytes: item.deleted ? null : bytesOf(item, 'value')}));
}
