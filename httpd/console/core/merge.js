/* Two changes of the same text, line by line. */

import {regions} from './diff.js';

const growth = regions =>
  regions.reduce((sum, {from, until, newFrom, newUntil}) => sum + newUntil - newFrom - (until - from), 0);
const isSame = (a, b) => a.length === b.length && a.every((line, index) => line === b[index]);

/** Returns lists of lines in their order. Where both have changed the same lines, or adjacent ones, there is
 * {base, mine, theirs} instead. */
export function merge(base, mine, theirs) {
  const changes = {mine: regions(base, mine), theirs: regions(base, theirs)};
  const merged = [], before = {mine: 0, theirs: 0}; // by how many lines they are ahead of `base`
  let at = 0;
  while (changes.mine.length || changes.theirs.length) {
    const from = Math.min(changes.mine[0]?.from ?? Infinity, changes.theirs[0]?.from ?? Infinity);
    const taken = {mine: [], theirs: []};
    let until = from;
    for (let next; (next = ['mine', 'theirs'].find(side => changes[side][0]?.from <= until));) {
      until = Math.max(until, changes[next][0].until);
      taken[next].push(changes[next].shift());
    }
    const linesOf = (side, lines) => {
      const start = from + before[side];
      before[side] += growth(taken[side]);
      return lines.slice(start, until + before[side]);
    };
    const both = {base: base.slice(from, until), mine: linesOf('mine', mine), theirs: linesOf('theirs', theirs)};
    merged.push(base.slice(at, from), !taken.theirs.length || isSame(both.mine, both.theirs) ? both.mine
      : !taken.mine.length ? both.theirs : both);
    at = until;
  }
  return [...merged, base.slice(at)].filter(lines => !Array.isArray(lines) || lines.length);
}

const linesOf = text => text.match(/[^\r\n]*(\r\n?|\n)/g) ?? [];
const lastBreak = text => text.match(/\r\n?|\n/g)?.at(-1);
const hasMark = text => text.startsWith('\ufeff');
const withoutMark = text => text.replace(/^\ufeff/, '');
const isOpen = text => /[^\r\n]$/.test(withoutMark(text)); // its last line has no line break

/** Returns {conflicts, textOf(choices)}. A conflict has a text for each choice: {mine, theirs, both}.
 * A byte order mark and a missing final line break belong to the whole text, not to a line that may be moved. */
export function mergeTexts(base, mine, theirs) {
  const usualBreak = lastBreak(base + theirs + mine) ?? '\n';
  const pieces = merge(...[base, mine, theirs].map(text =>
    linesOf(withoutMark(text) + (isOpen(text) ? lastBreak(text) ?? usualBreak : ''))));
  const choicesOf = piece =>
    ({mine: piece.mine.join(''), theirs: piece.theirs.join(''), both: piece.theirs.join('') + piece.mine.join('')});
  const afterChange = has => has(mine) === has(base) ? has(theirs) : has(mine);
  const conflicts = pieces.filter(piece => !Array.isArray(piece));
  return {
    conflicts: conflicts.map(choicesOf),
    textOf(choices) {
      const choiceOf = piece => choices[conflicts.indexOf(piece)];
      const text = (afterChange(hasMark) ? '\ufeff' : '') +
        pieces.map(piece => Array.isArray(piece) ? piece.join('') : choicesOf(piece)[choiceOf(piece)]).join('');
      const last = choiceOf(pieces.at(-1)); // a conflict at the end also decides how the text ends
      const endsOpen = last ? isOpen(last === 'theirs' ? theirs : mine) : afterChange(isOpen);
      return endsOpen ? text.replace(/(\r\n?|\n)$/, '') : text;
    },
  };
}
