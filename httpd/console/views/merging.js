/* What to do if somebody else has changed a key that is being edited. */

import {readable, textOfBytes} from '../core/bytes.js';
import {ask} from '../core/dialog.js';
import {showDifference} from '../core/diff.js';
import {h} from '../core/dom.js';
import {merge} from '../core/merge.js';

const linesOf = bytes => textOfBytes(bytes)?.match(/[^\n]*\n|[^\n]+$/g) ?? [];

/* Three choices for lines that both have changed. */
function conflictOf({mine, theirs}, index) {
  const choices = {mine: ['Your lines', mine], theirs: ['Their lines', theirs], both: ['Both', [...theirs, ...mine]]};
  return h('fieldset', {}, h('legend', {}, `Conflict ${index + 1}: choose which lines to keep`),
    Object.entries(choices).map(([value, [title, lines]]) => h('label', {class: 'choice'},
      h('input', {type: 'radio', name: `conflict${index}`, value, checked: value === 'mine'}), title,
      h('pre', {}, lines.join('') || '(no lines)'))));
}

/** Shows both changes of the value `base`, and returns the value with which the user continues, or null. */
export async function askToMerge(key, base, mine, theirs) {
  const isText = [base.bytes, mine, theirs.bytes].every(bytes => textOfBytes(bytes) !== null);
  const merged = isText && theirs.revision ? merge(linesOf(base.bytes), linesOf(mine), linesOf(theirs.bytes)) : null;
  const conflicts = merged?.filter(piece => !Array.isArray(piece)) ?? [];
  const fields = conflicts.map(conflictOf);
  const answer = await ask(`Another client has ${theirs.revision ? 'changed' : 'deleted'} ${readable(key)}`, [
    h('h3', {}, 'Their change'), showDifference(base.revision ? base.bytes : null, theirs.revision ? theirs.bytes : null),
    h('h3', {}, 'Your change'), showDifference(base.revision ? base.bytes : null, mine),
    fields,
    h('p', {class: 'hint'}, 'Your choice only updates the editor. Nothing is written until you save.'),
  ], [{value: 'theirs', text: 'Take theirs'}, {value: 'mine', text: 'Keep mine', kind: merged ? '' : 'primary'},
    ...merged ? [{value: 'merge', text: 'Merge both', kind: 'primary'}] : []]);
  if (answer !== 'merge')
    return {mine, theirs: theirs.bytes}[answer] ?? null;
  const chosen = fields.map(field => field.querySelector(':checked').value);
  const lines = merged.flatMap(piece => {
    if (Array.isArray(piece))
      return piece;
    const side = chosen.shift();
    return side === 'both' ? [...piece.theirs, ...piece.mine] : piece[side];
  });
  return new TextEncoder().encode(lines.join(''));
}
