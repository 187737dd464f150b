/* A value in one line. */

import {textOfBytes} from './bytes.js';
import {stringsOf} from './strings.js';

const BYTES_MAX = 100000; // of a value that is looked at
const TEXT_MAX = 80; // letters
const SAME = 20; // letters before the difference, so that people see where it is
const BINARY = /[\x00-\x08\x0e-\x1a\x1c-\x1f\x7f]/;

function textOf(bytes) {
  if (!bytes || bytes.length >= BYTES_MAX)
    return null;
  const text = textOfBytes(bytes);
  return text === null || BINARY.test(text) ? stringsOf(bytes).join(' ') || null : text;
}

/** The beginning of the text, or of the readable text in a binary value. If it is rather long, the part
 * where it begins to differ from the value `other`. */
export function brief(bytes, other) {
  const text = textOf(bytes), otherText = textOf(other);
  if (text === null)
    return `${bytes.length.toLocaleString()} bytes`;
  let from = 0;
  if (text.length > TEXT_MAX / 2 && otherText !== null) {
    while (from < text.length && text[from] === otherText[from])
      from++;
    from = Math.max(0, from - SAME);
  }
  const end = from + TEXT_MAX;
  return (from ? '…' : '') + text.slice(from, end) + (end < text.length ? '…' : '') || '(empty)';
}
