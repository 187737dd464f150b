/* The questions before a key or a folder is copied or renamed. */

import {go} from '../core/address.js';
import {list} from '../core/api.js';
import {readable} from '../core/bytes.js';
import {isSame, planCopy, writeCopies} from '../core/copy.js';
import {ask, notify} from '../core/dialog.js';
import {h} from '../core/dom.js';
import {describe} from '../core/preview.js';
import {keysText, locksText, offerUndo} from '../core/undo.js';
import {keyOfName, nameInput} from './placing.js';

/** @param {string} verb
 * @param {string} from
 * @param {boolean} isFolder */
async function askForName(verb, from, isFolder) {
  const input = nameInput('new-name', from, {required: true, pattern: '.*\\S.*', title: 'The name must not be empty.'});
  const answer = ask(`${verb} ${readable(from)}`, [h('label', {for: 'new-name'}, 'New name'), input,
    h('p', {class: 'hint'}, isFolder ? 'All keys are written in one transaction and keep their TTL or lease.'
      : 'The key keeps its TTL or lease.'),
  ], [{value: 'write', text: verb, kind: 'primary'}]);
  const end = input.value.length - Number(isFolder);
  input.setSelectionRange(input.value.slice(0, end).lastIndexOf('/') + 1, end);
  return await answer ? keyOfName(input.value, from, isFolder) : null;
}

/** Asks only if a key with another value or expiry is overwritten.
 * @param {import('../core/copy.js').Copy[]} copies
 * @param {string} to
 * @param {boolean} isFolder */
async function mayOverwrite(copies, to, isFolder) {
  const differences = copies.filter(copy => !isSame(copy)).map(({source, key, before}) => ({key, old: source, now: before}));
  const taken = differences.filter(({now}) => now).length;
  return !taken || await ask(`Overwrite ${isFolder ? `${keysText(taken)} in ` : ''}${readable(to)}?`,
    describe(differences, {restored: 'created', same: copies.length - differences.length}),
    [{value: 'overwrite', text: 'Overwrite', kind: 'danger'}]);
}

/** @param {string} from
 * @param {{isFolder: boolean, isMove: boolean}} how */
export async function askToCopy(from, {isFolder, isMove}) {
  const to = await askForName(isMove ? 'Rename' : 'Copy', from, isFolder);
  if (!to)
    return;
  const {copies, locks} = await planCopy(from, to, isFolder);
  if (!await mayOverwrite(copies, to, isFolder))
    return;
  const done = await writeCopies(copies, isMove), [source, target] = [from, to].map(readable);
  if (locks)
    notify(locksText(locks));
  const show = (/** @type {string} */ key) => go('keys', key, {key: !isFolder && key.endsWith('/')});
  const report = (/** @type {string} */ text) => {
    show(to);
    const {hash} = location;
    offerUndo(text, done, () => location.hash === hash && show(from));
  };
  if (!done.length)
    return notify(`Nothing was written, because ${target} is already a copy of ${source}.`);
  if (!isMove || !isFolder)
    return report(`${isMove ? 'Renamed' : 'Copied'} ${source} to ${target}.`);
  /* A transaction cannot require that a folder has no further keys, so they are counted afterwards. */
  let text = `Moved ${keysText(copies.length)} from ${source} to ${target}.`;
  try {
    const {count} = await list('/kv', {prefix: from, count_only: true, at: done[0].written});
    if (count > locks)
      text += ` ${source} still has ${keysText(count - locks)} that another client added in the meantime.`;
    else if (!count)
      text = `Renamed ${source} to ${target}.`;
  } finally {
    report(text);
  }
}
