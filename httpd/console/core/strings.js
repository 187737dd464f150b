/* The readable text in a binary value, as strings(1) finds it.
 *
 * In Protocol Buffers, which Kubernetes stores, tags and lengths are often printable and would stick to the text. So a value
 * in this wire format is split into its fields, which needs no schema. */

import {textOfBytes} from './bytes.js';

export const STRINGS_MAX = 128 << 10; // bytes that can be searched without a pause that is felt

const KUBERNETES = 'k8s\0'; // precedes the message
const DEPTH_MAX = 32; // of nested messages
const VARINT = 0, DELIMITED = 2, FIXED_BYTES = new Map([[1, 8], [5, 4]]); // wire types
const RUN = /(?:[^\p{C}\p{Zl}\p{Zp}\ufffd]|\t){4,}/gu;
const LINE = /^[^\p{C}\p{Zl}\p{Zp}]*$/u;

const lenient = new TextDecoder();

/** The length-delimited fields of a message, or null if the bytes are not one.
 * @param {Uint8Array} bytes */
function fieldsOf(bytes) {
  const fields = [];
  let at = 0;
  const varint = () => {
    let value = 0;
    for (let scale = 1; scale < 2 ** 70 && at < bytes.length; scale *= 128) {
      value += (bytes[at] & 0x7f) * scale;
      if (bytes[at++] < 0x80)
        return value;
    }
    return NaN;
  };
  while (at < bytes.length) {
    const tag = varint(), type = tag % 8;
    const length = type === DELIMITED ? varint() : type === VARINT ? 0 * varint() : FIXED_BYTES.get(type) ?? NaN;
    if (!(tag >= 8 && at + length <= bytes.length))
      return null;
    if (type === DELIMITED)
      fields.push(bytes.subarray(at, at + length));
    at += length;
  }
  return fields;
}

/** @param {Uint8Array} bytes
 * @param {number} depth
 * @returns {string[]} */
function stringsIn(bytes, depth) {
  const text = textOfBytes(bytes);
  if (text !== null && LINE.test(text))
    return text ? [text] : [];
  const fields = depth < DEPTH_MAX ? fieldsOf(bytes) : null;
  const found = fields?.flatMap(field => stringsIn(field, depth + 1)) ?? [];
  if (!found.length)
    return lenient.decode(bytes).match(RUN) ?? [];
  return fields?.length === 2 && found.length === 2 ? [found.join(' ')] : found; // such as a label and its value
}

/** @param {Uint8Array} bytes */
export function stringsOf(bytes) {
  const hasHeader = lenient.decode(bytes.subarray(0, KUBERNETES.length)) === KUBERNETES;
  return stringsIn(bytes.subarray(hasHeader ? KUBERNETES.length : 0), 0);
}
