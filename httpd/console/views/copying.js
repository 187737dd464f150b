/* The questions before a key or a folder is copied or renamed. */

import {go} from '../core/address.js';
import {keyOfText, readable} from '../core/bytes.js';
import {planCopy, writeCopies} from '../core/copy.js';
import {ask} from '../core/dialog.js';
import {h} from '../core/dom.js';
import {describe} from '../core/restore.js';
import {keysText, offerUndo} from '../core/undo.js';

/** The key for a name that was edited. What the user has left of the old name keeps its bytes, even if they are not text.
 * @param {string} text
 * @param {string} from */
function keyOfName(text, from) {
  const old = new Map(from.split('/').map(part => [readable(part), part]));
  return text.split('/').map(part => old.get(part) ?? keyOfText(part)).join('/');
}

/** @param {string} verb
 * @param {string} from
 * @param {boolean} isFolder */
async function askForName(verb, from, isFolder) {
  const input = h('input', {id: 'new-name', class: 'mono', value: readable(from), required: true, autocomplete: 'off',
                            autocapitalize: 'off', spellcheck: 'false'});
  const answer = ask(`${verb} ${readable(from)}`, [h('label', {for: 'new-name'}, 'New name'), input,
    h('p', {class: 'hint'}, isFolder ? 'All keys are written in one transaction and keep their TTL or lease.'
      : 'The key keeps its TTL or lease.'),
  ], [{value: 'write', text: verb, kind: 'primary'}]);
  const end = input.value.length - Number(isFolder);
  input.setSelectionRange(input.value.slice(0, end).lastIndexOf('/') + 1, end);
  if (!await answer)
    return null;
  const to = keyOfName(input.value, from);
  return isFolder && !to.endsWith('/') ? `${to}/` : to;
}

/** @param {string} from
 * @param {{isFolder: boolean, isMove: boolean}} how */
export async function askToCopy(from, {isFolder, isMove}) {
  const to = await askForName(isMove ? 'Rename' : 'Copy', from, isFolder);
  if (!to)
    return;
  const copies = await planCopy(from, to, isFolder);
  const taken = copies.filter(({before}) => before).map(({source, key, before}) => ({key, old: source, now: before}));
  if (taken.length && !await ask(`Overwrite ${isFolder ? `${keysText(taken.length)} in ` : ''}${readable(to)}?`, describe(taken),
    [{value: 'overwrite', text: 'Overwrite', kind: 'danger'}]))
    return;
  const done = await writeCopies(copies, isMove);
  const show = (/** @type {string} */ key) => go('keys', key, {key: !isFolder && key.endsWith('/')});
  show(to);
  const {hash} = location;
  offerUndo(`${isMove ? 'Renamed' : 'Copied'} ${readable(from)} to ${readable(to)}.`, done, () => {
    if (location.hash === hash)
      show(from);
  });
}
