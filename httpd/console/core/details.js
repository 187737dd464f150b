/* What a list does not say about a key: the size, the beginning and the time of its value. A list with values has no
 * bound in bytes, so each key is asked for its size first. */

import {send} from './api.js';
import {readChanges} from './events.js';

/** @typedef {import('./expiry.js').Version} Version */

const PREVIEW_BYTES_MAX = 64 << 10; // larger values are not transferred
const SAMPLE = 256; // bytes that a preview is made of

/** The beginning in one line, or for binary data the first bytes in hexadecimal.
 * @param {Uint8Array} bytes */
function previewOf(bytes) {
  const text = new TextDecoder().decode(bytes.subarray(0, SAMPLE), {stream: bytes.length > SAMPLE});
  if (/[\x00-\x08\x0e-\x1a\x1c-\x1f\x7f\ufffd]/.test(text))
    return {kind: 'binary', text: Array.from(bytes.subarray(0, 16), byte => byte.toString(16).padStart(2, '0')).join(' ')};
  return {kind: bytes.length ? '' : 'empty', text: text.replace(/\s+/g, ' ').trim()};
}

/** Resolves to null if the key has changed, which the next list shows.
 * @param {Version} version
 * @param {{at?: string, signal: AbortSignal}} options */
export async function readPreview({key, revision}, {at, signal}) {
  const request = {query: at ? {key, at} : {key, stale: true}, headers: {'If-Match': `"${revision}"`}, signal};
  try {
    const size = Number((await send('HEAD', '/kv', request)).headers.get('Content-Length') ?? NaN);
    if (!(size <= PREVIEW_BYTES_MAX)) // a proxy may not tell
      return {size, kind: 'too large for a preview', text: ''};
    return {size, ...previewOf(new Uint8Array(await (await send('GET', '/kv', request)).arrayBuffer()))};
  } catch (error) {
    if ([404, 412].includes(/** @type {any} */ (error).status))
      return null;
    throw error;
  }
}

/** When this version was written, or null if that was before the history begins.
 * @param {Version} version
 * @param {{signal: AbortSignal}} options
 * @returns {Promise<Date | null>} */
export async function readTime({key, revision}, {signal}) {
  let time = null;
  try {
    await readChanges({key, from: revision, until: revision, keys_only: true, previous: false},
      (/** @type {{time: Date}} */ change) => { time = change.time; }, {signal});
  } catch (error) {
    if (![400, 410].includes(/** @type {any} */ (error).status))
      throw error;
  }
  return time;
}
