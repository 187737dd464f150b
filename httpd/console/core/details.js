/* What a list does not say about a key: the size, the beginning and the time of its value. A list with values has no
 * bound in bytes, so each key is asked for its size first. */

import {send} from './api.js';
import {hexOf} from './bytes.js';
import {readChanges} from './events.js';
import {stringsOf} from './strings.js';

/** @typedef {import('./expiry.js').Version} Version */

const PREVIEW_BYTES_MAX = 64 << 10; // larger values are not transferred
const SAMPLE = 256; // bytes that a preview is made of

/** The beginning in one line, or for binary data its readable text, or else the first bytes in hexadecimal.
 * @param {Uint8Array} bytes */
function previewOf(bytes) {
  const text = new TextDecoder().decode(bytes.subarray(0, SAMPLE), {stream: bytes.length > SAMPLE});
  if (/[\x00-\x08\x0e-\x1a\x1c-\x1f\x7f\ufffd]/.test(text))
    return {kind: 'binary', text: stringsOf(bytes).join(' ').slice(0, SAMPLE) || hexOf(bytes.subarray(0, 16))};
  return {kind: bytes.length ? '' : 'empty', text: text.replace(/\s+/g, ' ').trim()};
}

/** Of this version or a later one, because a busy key changes between two requests. Null if there is none.
 * @param {Version} version
 * @param {{at?: string, signal: AbortSignal}} options */
export async function readPreview({key, revision}, {at, signal}) {
  const request = {query: at ? {key, at} : {key, stale: true}, signal};
  try {
    const head = await send('HEAD', '/kv', request), size = Number(head.headers.get('Content-Length') ?? NaN);
    const response = size <= PREVIEW_BYTES_MAX ? await send('GET', '/kv', request) : head; // a proxy may not tell the size
    const bytes = new Uint8Array(await response.arrayBuffer()), found = Number(response.headers.get('X-Conure-Revision'));
    if (found < revision)
      return null;
    return response === head ? {revision: found, size, kind: 'too large for a preview', text: ''}
      : {revision: found, size: bytes.length, ...previewOf(bytes)};
  } catch (error) {
    if (/** @type {any} */ (error).status === 404)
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
