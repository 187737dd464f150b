/* One key: its value can be edited and saved. */

import {list, put, read, remove} from '../core/api.js';
import {isEqual, keyOf, readable, textOfBytes} from '../core/bytes.js';
import {ask, attempt, notify, showProblem} from '../core/dialog.js';
import {showDifference} from '../core/diff.js';
import {fill, h, keepFocus} from '../core/dom.js';
import {leaseOf} from '../core/expiry.js';
import {formats, guessFormat} from '../core/formats.js';
import {every} from '../core/live.js';
import {offerUndo} from '../core/undo.js';
import {plural} from '../core/units.js';
import {loadArea} from './area.js';
import {makeDraft, openEditor} from './editor.js';
import {askToMerge} from './merging.js';

const LOOK_MS = 1000; // how often we look whether somebody else has changed the key

/* What was typed and not saved, by its key: {base, draft}. It stays here while other keys are shown. */
const unsaved = new Map();

addEventListener('beforeunload', event => {
  if (unsaved.size)
    event.preventDefault();
});

/** {revision, lease}; the revision 0: there is no such key. */
async function stateOf(key) {
  const {items: [first]} = await list('/kv', {prefix: key, keys_only: true, leases: true, limit: 1});
  if (!first || keyOf(first) !== key)
    return {revision: 0};
  return {revision: first.revision, lease: first.lease ? await leaseOf(first.lease) ?? {id: first.lease} : null};
}

/** {bytes, revision, lease}, empty and with the revision 0 if there is no such key. */
async function readOrNothing(key, at) {
  const found = await read(key, {at}) ?? {bytes: new Uint8Array(), revision: 0};
  return {...found, lease: at ? null : (await stateOf(key)).lease};
}

export function openValue(place, {key, options}) {
  const isReadOnly = Boolean(options.at);
  const choice = h('select', {'aria-label': 'Format', onchange: () => changeFormat(choice.value)});
  const layOut = h('button', {type: 'button', onclick: tidy}, 'Lay out');
  const save = h('button', {type: 'button', class: 'primary', title: 'Ctrl+S', onclick: () => attempt(store)}, 'Save');
  const erase = h('button', {type: 'button', class: 'danger', onclick: () => attempt(deleteKey)}, 'Delete');
  const news = h('div', {role: 'status'}), state = h('p', {role: 'status'}), content = h('div');
  let editor;
  let base, draft; // the value that the user has seen, and what is made of it
  let stop = () => {};

  /* ---- what is shown ---- */

  const isChanged = () => editor.isChanged() || draft.bytes !== base.bytes;

  function showState(problem) {
    const changed = !isReadOnly && isChanged(), isNew = !base.revision;
    if (changed)
      unsaved.set(key, {base, draft});
    else
      unsaved.delete(key);
    save.textContent = isNew ? 'Create' : 'Save';
    save.disabled = !changed && !isNew;
    erase.hidden = isNew;
    layOut.hidden = isReadOnly || !formats[draft.name].layOut;
    state.className = problem ? 'problem' : 'hint';
    state.textContent = problem ? `✗ ${problem.text}` : isNew ? 'There is no such key.'
      : [plural(base.bytes.length, 'byte'), `revision ${base.revision}`, changed && 'not saved',
        base.lease && (base.lease.ttl_s ? `expires in ${Math.ceil(base.lease.remaining_s)} s if lease ${base.lease.id} is not renewed`
          : `expires with lease ${base.lease.id}`)]
        .filter(Boolean).join(', ');
  }

  function edit(next) {
    draft = next;
    const isText = textOfBytes(draft.bytes) !== null;
    fill(choice, Object.entries(formats).map(([name, {title, isStrict}]) =>
      h('option', {value: name, selected: name === draft.name, disabled: !isText && !isStrict}, title)));
    editor.show(draft);
  }

  function changeFormat(name) {
    if (formats[draft.name].isStrict && editor.problem())
      choice.value = draft.name;
    else
      edit(makeDraft(editor.isChanged() ? editor.take().bytes : draft.bytes, name));
  }

  function tidy() {
    const {bytes} = editor.take(), format = formats[draft.name], text = format.layOut(format.show(bytes));
    if (text === null)
      notify(editor.problem()?.text ?? 'This value has an error.', {isError: true});
    else if (draft.parts.length === 1)
      editor.type(text);
    else
      edit(makeDraft(format.parse(text, bytes), draft.name));
  }

  /* ---- changes ---- */

  async function store() {
    const problem = editor.problem();
    if (isReadOnly || save.disabled && !isChanged() || formats[draft.name].isStrict && problem)
      return;
    const taken = editor.take(), before = base;
    const answer = await ask(`Save ${readable(key)}?`, [
      problem && h('p', {class: 'problem'}, `✗ ${problem.text}`),
      showDifference(before.revision ? before.bytes : null, taken.bytes),
    ], [{value: 'save', text: 'Save', kind: 'primary'}]);
    if (answer !== 'save')
      return;
    try {
      base = {bytes: taken.bytes, revision: await put(key, taken.bytes, before), lease: before.lease};
    } catch (error) {
      if (error.status !== 412)
        throw error;
      await meet();
      return;
    }
    taken.accept();
    draft.bytes = base.bytes;
    showState(editor.problem());
    fill(news);
    offerUndo(`${readable(key)} is saved.`,
      [{key, bytes: base.bytes, written: base.revision, before: before.revision ? before : null}]);
  }

  /** Somebody else has changed the key. */
  async function meet() {
    const theirs = await readOrNothing(key);
    const merged = await askToMerge(key, base, editor.take().bytes, theirs);
    if (!merged)
      return;
    fill(news);
    /* A key that has expired while it was edited begins its TTL again. */
    base = theirs.revision ? theirs : {...theirs, lease: base.lease && {...base.lease, end: undefined}};
    edit(makeDraft(isEqual(merged, theirs.bytes) ? theirs.bytes : merged, draft.name));
  }

  async function deleteKey() {
    const before = base;
    await remove(key, {revision: before.revision});
    offerUndo(`${readable(key)} is deleted.`, [{key, bytes: null, before}]);
    await look();
    keepFocus(choice);
  }

  async function look() {
    const {revision, lease} = await stateOf(key);
    if (revision === base.revision) {
      if (lease) {
        base.lease = lease;
        showState(editor.problem());
      }
      return;
    }
    if (isChanged()) {
      fill(news, h('p', {class: 'notice'}, h('span', {}, `Somebody else has ${revision ? 'changed' : 'deleted'} this key.`),
        h('button', {type: 'button', onclick: () => attempt(meet)}, 'Compare')));
      return;
    }
    base = await readOrNothing(key);
    edit(makeDraft(base.bytes, draft.name === 'hex' ? 'hex' : guessFormat(key, base.bytes)));
  }

  /* ---- beginning and end ---- */

  const onKey = event => {
    if (event.key !== 's' || !(event.ctrlKey || event.metaKey))
      return;
    event.preventDefault();
    if (!document.querySelector('dialog[open]'))
      attempt(store);
  };

  async function begin() {
    const known = unsaved.get(key);
    [base] = await Promise.all([!isReadOnly && known ? known.base : readOrNothing(key, options.at), loadArea()]);
    if (isClosed)
      return;
    place.append(news, h('div', {class: 'bar'}, choice, layOut, !isReadOnly && [save, erase]), content, state);
    editor = openEditor(content, {key, isReadOnly, onCheck: showState});
    edit(!isReadOnly && known ? known.draft : makeDraft(base.bytes, guessFormat(key, base.bytes)));
    if (isReadOnly)
      return;
    addEventListener('keydown', onKey);
    stop = every(LOOK_MS, look);
  }

  let isClosed = false;
  begin().catch(error => isClosed || showProblem(place, error));
  return {
    close() {
      isClosed = true;
      if (draft)
        showState(null);
      removeEventListener('keydown', onKey);
      stop();
    },
  };
}
