/* How a value is shown and edited: as text, or as the hexadecimal numbers of its bytes. JSON and YAML are texts
 * whose syntax is checked.
 *
 * A format has: title; show(bytes), the text to edit, or null if the bytes cannot be shown like this; parse(edited, bytes),
 * the bytes of the text that was made of it; check(text), the first error {line, message}, or null; what stands beside a
 * line: label(position), where the line has the size lineSize(line), and perhaps explain(line); and perhaps load(), which
 * loads what check needs. */

import {hexOf, textOfBytes} from './bytes.js';
import {regions} from './diff.js';
import {layOut, readJson} from './json.js';

const SAMPLE = 4096; // bytes at the beginning of a value that are looked at to guess its format
const mark = /^\ufeff/; // the byte order mark, with which some programs begin a text

/* ---- text ---- */

/** A text area turns every line break into LF. The lines of `old` that are still there keep theirs, and a new line gets
 * the one of the line before. */
function restoreBreaks(old, text) {
  if (!old.includes('\r'))
    return text;
  const breaks = old.match(/\r\n?|\n/g), before = old.split(/\r\n?|\n/), now = text.split('\n');
  const origins = []; // for each line, the old one whose break it gets
  let at = 0;
  for (const {from, until, newUntil} of [...regions(before, now), {from: before.length, newUntil: now.length}]) {
    while (at < from)
      origins.push(at++);
    for (let next = from; origins.length < newUntil; next++)
      origins.push(Math.max(0, Math.min(next, until - 1)));
    at = until;
  }
  return now.map((line, index) => index === now.length - 1 ? line : line + (breaks[origins[index]] ?? breaks.at(-1)))
    .join('');
}

const text = {
  title: 'Text',
  check: () => null,
  lineSize: () => 1,
  label: position => position + 1,
  show: bytes => textOfBytes(bytes)?.replace(mark, '') ?? null,
  parse(edited, bytes) {
    const old = textOfBytes(bytes);
    return new TextEncoder().encode((old.match(mark)?.[0] ?? '') + restoreBreaks(old.replace(mark, ''), edited));
  },
};

/* ---- JSON ---- */

const json = {
  ...text,
  title: 'JSON',
  check(edited) {
    const problem = readJson(edited);
    return problem && {line: edited.slice(0, problem.at).split('\n').length, message: problem.message};
  },
  layOut,
};

/* ---- YAML ---- */

/* js-yaml refuses tags that it does not know, such as !Ref, so they are replaced by spaces. */
const withoutTags = edited => edited.replace(/(?<=^|[\s,[{])!(?!!)[^\s,[\]{}]*/gm, tag => ' '.repeat(tag.length));

const yaml = {
  ...text,
  title: 'YAML',
  load: () => import('../js-yaml.js'),
  check(edited) {
    try {
      window.jsyaml?.safeLoadAll(withoutTags(edited), () => {});
      return null;
    } catch (error) {
      return {line: (error.mark?.line ?? 0) + 1, message: error.reason ?? error.message};
    }
  },
};

/* ---- hexadecimal ---- */

const ROW = 16; // bytes in a line

const digitsOf = line => line.replace(/\s+/g, '');

const hex = {
  title: 'Hex',
  lineSize: line => digitsOf(line).length / 2,
  label: position => position.toString(16).padStart(6, '0'),
  show(bytes) {
    const rows = [];
    for (let at = 0; at < bytes.length; at += ROW)
      rows.push(hexOf(bytes.subarray(at, at + ROW)));
    return rows.join('\n');
  },
  parse: edited => Uint8Array.fromHex(digitsOf(edited)),
  check(edited) {
    const index = edited.split('\n').map(digitsOf).findIndex(digits => digits.length % 2 || /[^\da-f]/i.test(digits));
    return index < 0 ? null : {line: index + 1, message: 'each byte must consist of two hexadecimal digits (0–9, a–f)'};
  },
  isStrict: true, // a text with errors has no bytes
  /** What the line means to people. */
  explain: line => digitsOf(line).replace(/..?/g, pair => {
    const letter = String.fromCharCode(parseInt(pair, 16));
    return /[ -~]/.test(letter) ? letter : '·';
  }),
};

export const formats = {text, json, yaml, hex};

/* The first complete line that is neither blank nor a comment. */
const firstStatement = sample => sample.split('\n').slice(0, -1).find(line => /^\s*[^\s#]/.test(line)) ?? '';

/** The name of the format in which most people want to see this value. */
export function guessFormat(key, bytes) {
  const sample = new TextDecoder().decode(bytes.subarray(0, SAMPLE));
  if (textOfBytes(bytes) === null || /[\x00-\x08\x0e-\x1a\x1c-\x1f\x7f]/.test(sample))
    return 'hex';
  if (/\.json$/i.test(key) || /^\s*[{[]/.test(sample) && (bytes.length > SAMPLE || !json.check(sample)))
    return 'json';
  if (/\.ya?ml$/i.test(key) || /^(---|[\w.-]+:)(\s|$)/.test(firstStatement(sample)))
    return 'yaml';
  return 'text';
}
