/* What to do if somebody else has changed a key that is being edited. */

import {readable, textOfBytes} from '../core/bytes.js';
import {ask} from '../core/dialog.js';
import {showDifference} from '../core/diff.js';
import {h} from '../core/dom.js';
import {mergeTexts} from '../core/merge.js';

const titles = {mine: 'Your lines', theirs: 'Their lines', both: 'Both'};

/* Three choices for lines that both have changed. */
function conflictOf(choices, index) {
  return h('fieldset', {}, h('legend', {}, `Conflict ${index + 1}: choose which lines to keep`),
    Object.entries(titles).map(([value, title]) => h('label', {class: 'choice'},
      h('input', {type: 'radio', name: `conflict${index}`, value, checked: value === 'mine'}), title,
      h('pre', {}, choices[value].replace(/\r\n?/g, '\n') || '(no lines)'))));
}

/** Shows both changes of the value `base`, and returns the value with which the user continues, or null. */
export async function askToMerge(key, base, mine, theirs) {
  const texts = [base.bytes, mine, theirs.bytes].map(textOfBytes);
  const merged = theirs.revision && !texts.includes(null) ? mergeTexts(...texts) : null;
  const fields = merged?.conflicts.map(conflictOf) ?? [];
  const answer = await ask(`${readable(key)} was ${theirs.revision ? 'changed' : 'deleted'} while you were editing it`, [
    h('h3', {}, 'Their change'), showDifference(base.revision ? base.bytes : null, theirs.revision ? theirs.bytes : null),
    h('h3', {}, 'Your change'), showDifference(base.revision ? base.bytes : null, mine),
    fields,
    h('p', {class: 'hint'}, 'Your choice only updates the editor. Nothing is written until you save.'),
  ], [{value: 'theirs', text: 'Take theirs'}, {value: 'mine', text: 'Keep mine', kind: merged ? '' : 'primary'},
    ...merged ? [{value: 'merge', text: 'Merge both', kind: 'primary'}] : []]);
  if (answer !== 'merge')
    return {mine, theirs: theirs.bytes}[answer] ?? null;
  return new TextEncoder().encode(merged.textOf(fields.map(field => field.querySelector(':checked').value)));
}
