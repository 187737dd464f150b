/* The differences of two values, as lines. */

import {hexOf, textOfBytes} from './bytes.js';
import {h} from './dom.js';
import {STRINGS_MAX, stringsOf} from './strings.js';

const EDITS_MAX = 1000; // lines; with more differences, everything between the first and the last one counts as changed
const CONTEXT = 3; // lines around a change that are shown

/** The changed regions of two lists, in their order: {from, until, newFrom, newUntil}, where the lines [from, until) of
 * the old list were replaced by the lines [newFrom, newUntil) of the new one. */
export function regions(old, now) {
  let start = 0, end = old.length, newEnd = now.length;
  while (start < end && start < newEnd && old[start] === now[start])
    start++;
  while (end > start && newEnd > start && old[end - 1] === now[newEnd - 1])
    end--, newEnd--;
  if (start === end && start === newEnd)
    return [];
  const pairs = commonLines(old.slice(start, end), now.slice(start, newEnd));
  const found = [];
  let at = start, newAt = start;
  for (const [a, b] of [...pairs.map(([a, b]) => [a + start, b + start]), [end, newEnd]]) {
    if (a > at || b > newAt)
      found.push({from: at, until: a, newFrom: newAt, newUntil: b});
    [at, newAt] = [a + 1, b + 1];
  }
  return found;
}

/* The longest common subsequence, as pairs of positions (E. W. Myers, "An O(ND) Difference Algorithm").
 * reached[k + MIDDLE] is how far one gets in `a` on the diagonal k with `edits` removed and added lines. */
const MIDDLE = EDITS_MAX + 1;

const comesFromAbove = (reached, k, edits) =>
  k === -edits || (k !== edits && reached[k - 1 + MIDDLE] < reached[k + 1 + MIDDLE]);

function commonLines(a, b) {
  const reached = new Int32Array(2 * MIDDLE + 1), steps = [];
  for (let edits = 0; edits <= Math.min(EDITS_MAX, a.length + b.length); edits++) {
    steps.push(reached.slice());
    for (let k = -edits; k <= edits; k += 2) {
      let x = comesFromAbove(reached, k, edits) ? reached[k + 1 + MIDDLE] : reached[k - 1 + MIDDLE] + 1;
      while (x < a.length && x - k < b.length && a[x] === b[x - k])
        x++;
      reached[k + MIDDLE] = x;
      if (x >= a.length && x - k >= b.length)
        return pairsOf(steps, a.length, b.length);
    }
  }
  return [];
}

/* Goes back from the end of both lists. */
function pairsOf(steps, x, y) {
  const pairs = [];
  for (let edits = steps.length - 1; edits >= 0; edits--) {
    const reached = steps[edits], k = x - y;
    const before = comesFromAbove(reached, k, edits) ? k + 1 : k - 1;
    const fromX = edits ? reached[before + MIDDLE] : 0, fromY = edits ? fromX - before : 0;
    while (x > fromX && y > fromY)
      pairs.push([--x, --y]);
    [x, y] = [fromX, fromY];
  }
  return pairs.reverse();
}

const LINE_MAX = 500, ROWS_MAX = 500; // letters of a line, and lines of a change, that are shown
const BYTES_MAX = 4096, ROW = 16; // of a value that is not text

/** Where two texts or lists of bytes begin to differ. */
function firstDifference(a, b) {
  let at = 0;
  while (at < a.length && a[at] === b[at])
    at++;
  return at;
}

/* With their line breaks, because the last one may be missing. */
const linesOf = text => text.match(/[^\n]*\n|[^\n]+/g) ?? [];

/* Bytes that are not text, as hexadecimal numbers. */
function rowsOf(bytes, start) {
  const rows = [], end = Math.min(bytes.length, start + BYTES_MAX);
  for (let at = start; at < end; at += ROW)
    rows.push(`${at.toString(16).padStart(6, '0')}  ${hexOf(bytes.subarray(at, Math.min(at + ROW, end)))}\n`);
  return end === bytes.length ? rows : [...rows, `and ${(bytes.length - end).toLocaleString()} more bytes\n`];
}

/** The lines of both values, also if they are not text. */
function bothAsLines(old, now) {
  const texts = [old, now].map(textOfBytes);
  if (!texts.includes(null))
    return texts.map(linesOf);
  const start = firstDifference(old, now);
  return [old, now].map(bytes => rowsOf(bytes, Math.max(0, start - start % ROW - ROW)));
}

/* Of a long line, the part where it begins to differ from the other one. */
function shorten(line, other = '') {
  const start = line.length > LINE_MAX ? Math.max(0, firstDifference(line, other) - LINE_MAX / 2) : 0;
  return (start ? '…' : '') + line.slice(start, start + LINE_MAX) + (start + LINE_MAX < line.length ? '…' : '');
}

const endsLine = lines => !lines.length || lines.at(-1).endsWith('\n');

function showLines(before, after, sameText) {
  const rows = [];
  const hint = endsLine(before) === endsLine(after) ? '' : ' (no newline at the end)';
  const add = (sign, kind, lines, others = []) => {
    rows.push(lines.slice(0, ROWS_MAX).map((line, index) => {
      const text = line.endsWith('\n') ? line.slice(0, -1) : line + hint;
      return h('div', {class: kind}, `${sign} ${shorten(text, others[index])}`);
    }));
    if (lines.length > ROWS_MAX)
      rows.push(h('div', {class: 'faint'}, `⋯ and ${(lines.length - ROWS_MAX).toLocaleString()} more lines`));
  };
  let at = 0;
  const addSame = (until, isLast) => {
    const head = at ? CONTEXT : 0, tail = isLast ? 0 : CONTEXT, left = until - at - head - tail;
    if (left <= 1)
      return add(' ', 'same', before.slice(at, until));
    add(' ', 'same', before.slice(at, at + head));
    rows.push(h('div', {class: 'faint'}, `⋯ ${left.toLocaleString()} unchanged lines`));
    return add(' ', 'same', before.slice(until - tail, until));
  };
  for (const {from, until, newFrom, newUntil} of regions(before, after)) {
    addSame(from);
    const removed = before.slice(from, until), added = after.slice(newFrom, newUntil);
    add('−', 'removed', removed, added);
    add('+', 'added', added, removed);
    at = until;
  }
  if (rows.length)
    addSame(before.length, true);
  else
    rows.push(h('div', {class: 'faint'}, sameText));
  return h('pre', {class: 'difference'}, rows);
}

/** An element that shows what changes from one value to the other. Each may be null: there is no such key.
 * For binary values, the changes of their readable text come first. */
export function showDifference(old, now) {
  const both = [old, now].map(bytes => bytes ?? new Uint8Array());
  const all = showLines(...bothAsLines(...both), !old === !now ? 'The values are the same.' : 'The value is empty.');
  if (both.some(bytes => bytes.length > STRINGS_MAX) || both.every(bytes => textOfBytes(bytes) !== null))
    return all;
  const [before, after] = both.map(bytes => stringsOf(bytes).map(line => line + '\n'));
  return before.join('') === after.join('') ? all : h('div', {}, showLines(before, after), all);
}
