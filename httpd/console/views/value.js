/* One key: its value can be edited, saved, downloaded and uploaded, and its expiry changed or renewed. */

import {access} from '../core/access.js';
import {list, put, read, remove, writes} from '../core/api.js';
import {isEqual, keyOf, readable, textOfBytes} from '../core/bytes.js';
import {act, ask, notify, showProblem} from '../core/dialog.js';
import {showDifference} from '../core/diff.js';
import {download, fill, h, keepFocus} from '../core/dom.js';
import {askForTtl, expiryOf, renewKey} from '../core/expiry.js';
import {formats, guessFormat} from '../core/formats.js';
import {DONE, every} from '../core/live.js';
import {ifAllowed, isAllowed} from '../core/scope.js';
import {offerUndo} from '../core/undo.js';
import {plural, size, timeLeftText} from '../core/units.js';
import {loadArea} from './area.js';
import {askToCopy} from './copying.js';
import {makeDraft, openEditor} from './editor.js';
import {askToMerge} from './merging.js';

const LOOK_MS = 1000; // how often we look whether somebody else has changed the key
const UPLOAD_MAX = 16 << 20; // no node accepts more

/* What was typed and not saved, by its key: {base, draft}. It stays here while other keys are shown. */
let unsaved = new Map();

access.addEventListener('change', () => { unsaved = new Map(); });

addEventListener('beforeunload', event => {
  if (unsaved.size)
    event.preventDefault();
});

/** {revision, lease}; the revision 0: there is no such key. A lease that is `known` only by its id is not asked for again. */
async function stateOf(key, known) {
  const {items: [first]} = await list('/kv', {prefix: key, keys_only: true, leases: true, limit: 1});
  if (!first || keyOf(first) !== key)
    return {revision: 0};
  if (known && !known.ttl_s && known.id === first.lease)
    return {revision: first.revision, lease: known};
  return {revision: first.revision, lease: first.lease ? await expiryOf(key, first.lease) ?? {id: first.lease} : null};
}

const nothing = () => ({bytes: new Uint8Array(), revision: 0});

/** {bytes, revision, lease}, or nothing() if there is no such key. */
async function readOrNothing(key, at) {
  const found = await read(key, {at}) ?? nothing();
  return {...found, lease: at ? null : (await stateOf(key)).lease};
}

function expiryText({id, ttl_s: ttl, end}) {
  if (!ttl || id && !end)
    return `expires with lease ${id}`;
  return `expires in ${timeLeftText(end ?? Date.now() + 1000 * ttl)}${id ? ` if lease ${id} is not renewed` : ''}`;
}

export function openValue(place, {key, options}) {
  const drafts = unsaved; // those of the token that has opened the key
  let isReadOnly = true;
  const choice = h('select', {'aria-label': 'Format', onchange: () => changeFormat(choice.value)});
  const layOut = h('button', {type: 'button', onclick: tidy}, 'Pretty-print');
  const save = h('button', {type: 'button', class: 'primary', title: 'Ctrl+S', onclick: () => act(store)}, 'Save');
  const erase = h('button', {type: 'button', class: 'danger', onclick: () => act(deleteKey)}, 'Delete');
  const button = (text, run) => h('button', {type: 'button', onclick: () => act(run)}, text);
  const file = h('input', {type: 'file', hidden: true, onchange: () => act(upload)});
  const saveFile = button('Download', () =>
    download(new Blob([base.bytes], {type: 'application/octet-stream'}), readable(key).split('/').findLast(Boolean) ?? 'value'));
  const copyKey = ifAllowed({writeIn: ''}, button('Copy …', () => copy(false)));
  const renew = button('Renew', renewTtl);
  const ofStored = [button('TTL …', changeTtl), renew, copyKey, button('Rename …', () => copy(true))];
  const news = h('div', {role: 'status'}), state = h('p', {role: 'status'}), content = h('div');
  let editor;
  let base, draft; // the value that the user has seen, and what is made of it

  /* ---- what is shown ---- */

  const isChanged = () => editor.isChanged() || draft.bytes !== base.bytes;

  function showState(problem) {
    const changed = !isReadOnly && isChanged(), isNew = !base.revision;
    if (changed)
      drafts.set(key, {base, draft});
    else if (!isReadOnly)
      drafts.delete(key);
    save.textContent = isNew ? 'Create' : 'Save';
    save.disabled = !changed && !isNew;
    for (const element of [erase, saveFile, ...ofStored])
      element.hidden = isNew;
    renew.hidden ||= !base.lease || Boolean(base.lease.id); // a shared lease is renewed on its own page
    layOut.hidden = isReadOnly || !formats[draft.name].layOut;
    state.className = problem ? 'problem' : 'hint';
    state.textContent = problem ? `✗ ${problem.text}`
      : isNew ? `This key ${options.at ? 'did not exist at that time' : 'does not exist'}.`
      : [plural(base.bytes.length, 'byte'), `revision ${base.revision}`, changed && 'not saved',
        base.lease && expiryText(base.lease)].filter(Boolean).join(', ');
  }

  function edit(next) {
    draft = next;
    const isText = textOfBytes(draft.bytes) !== null;
    fill(choice, Object.entries(formats).map(([name, {title, isStrict}]) =>
      h('option', {value: name, selected: name === draft.name, disabled: !isText && !isStrict}, title)));
    editor.show(draft);
  }

  function showStored(found) {
    base = found;
    edit(makeDraft(base.bytes, draft.name === 'hex' ? 'hex' : guessFormat(key, base.bytes)));
  }

  /** The editor shows the error in such a text. */
  function hasNoBytes() {
    return formats[draft.name].isStrict && editor.problem();
  }

  function changeFormat(name) {
    if (hasNoBytes())
      choice.value = draft.name;
    else
      edit(makeDraft(editor.isChanged() ? editor.take().bytes : draft.bytes, name));
  }

  function tidy() {
    const {bytes} = editor.take(), format = formats[draft.name], text = format.layOut(format.show(bytes));
    if (text === null)
      notify(editor.problem()?.text ?? 'This value has a syntax error.', {isError: true});
    else if (draft.parts.length === 1)
      editor.type(text);
    else
      edit(makeDraft(format.parse(text, bytes), draft.name));
  }

  /* ---- changes ---- */

  async function store(onCancel = () => {}) {
    const problem = editor.problem();
    if (isReadOnly || save.disabled && !isChanged() || formats[draft.name].isStrict && problem)
      return;
    const taken = editor.take(), before = base;
    const answer = await ask(`Save ${readable(key)}?`, [
      problem && h('p', {class: 'problem'}, `✗ ${problem.text}`),
      showDifference(before.revision ? before.bytes : null, taken.bytes),
    ], [{value: 'save', text: 'Save', kind: 'primary'}]);
    if (answer !== 'save') {
      onCancel();
      return;
    }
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
    offerUndo(`Saved ${readable(key)}.`,
      [{key, bytes: base.bytes, written: base.revision, before: before.revision ? before : null}]);
  }

  async function upload() {
    const [chosen] = file.files;
    file.value = ''; // the same file can be chosen again
    if (chosen.size > UPLOAD_MAX) {
      notify(`${chosen.name} is too large (${size(chosen.size)}). A value can be at most ${size(UPLOAD_MAX)}.`, {isError: true});
      return;
    }
    const bytes = new Uint8Array(await chosen.arrayBuffer()), former = draft;
    showState(editor.problem()); // the draft gets what was typed last
    edit(makeDraft(bytes, guessFormat(key, bytes)));
    await store(() => edit(former));
  }

  /* Writes the stored value again. What was typed stays unsaved. */
  async function changeTtl() {
    const before = base;
    const lease = await askForTtl(`When should ${readable(key)} expire?`,
      before.lease ? `The key ${expiryText(before.lease)}.${before.lease.id ? ' Changing the TTL detaches the key from its lease.' : ''}`
        : 'The key currently does not expire.');
    if (lease === undefined)
      return;
    const revision = await put(key, before.bytes, {revision: before.revision, lease}).catch(error => {
      if (error.status === 412)
        error.message = 'The TTL was not set, because another client changed the key in the meantime.';
      throw error;
    });
    if (base === before)
      base = {bytes: before.bytes, revision, lease: lease && {...lease, end: Date.now() + 1000 * lease.ttl_s}};
    showState(editor.problem());
    offerUndo(`${readable(key)} ${lease ? expiryText(lease) : 'does not expire'}.`, [{key, bytes: before.bytes, written: revision, before}]);
  }

  async function renewTtl() {
    const before = base, lease = await renewKey(key);
    before.lease = {...before.lease, ...lease};
    showState(editor.problem());
    notify(`${readable(key)} ${expiryText(lease)}.`);
  }

  async function copy(isMove) {
    if (isChanged())
      notify('Save your changes first.', {isError: true});
    else
      await askToCopy(key, {isFolder: false, isMove});
  }

  /** Somebody else has changed the key. */
  async function meet() {
    const theirs = await readOrNothing(key);
    if (hasNoBytes())
      return;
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
    await remove(key, {revision: before.revision}).catch(error => {
      if (error.status === 412)
        error.message = 'The key was not deleted, because another client changed it in the meantime.';
      throw error;
    });
    if (isChanged()) // the draft stays, and can be saved as a new key
      base = nothing();
    else
      showStored(nothing());
    showState(editor.problem());
    offerUndo(`Deleted ${readable(key)}.`, [{key, bytes: null, before}]);
    keepFocus(choice);
  }

  async function look() {
    const seen = base, {revision, lease} = await stateOf(key, base.lease);
    if (base !== seen) // this page has written the key meanwhile
      return;
    if (revision === base.revision) {
      fill(news);
      if (lease?.ttl_s) { // of a lease that has just ended, only the id is known
        base.lease = lease;
        showState(editor.problem());
      }
      return;
    }
    if (isChanged()) {
      const text = `This key was ${revision ? 'changed' : 'deleted'} while you were editing it.`;
      if (!news.textContent.startsWith(text)) // a new button would lose the focus, or a click
        fill(news, h('p', {class: 'notice'}, h('span', {}, text), button('Compare', meet)));
      return;
    }
    const found = await readOrNothing(key);
    if (base === seen && !isChanged())
      showStored(found);
  }

  /* ---- beginning and end ---- */

  const onKey = event => {
    if (event.key !== 's' || !(event.ctrlKey || event.metaKey))
      return;
    event.preventDefault();
    if (!document.querySelector('dialog[open]'))
      act(store);
  };

  async function begin() {
    const known = options.at ? null : drafts.get(key);
    const [found, mayWrite] = await Promise.all([known?.base ?? readOrNothing(key, options.at), isAllowed({write: key})]);
    await loadArea(); // only now that the node responds, because Firefox never repeats a failed import
    if (isClosed)
      return;
    [base, isReadOnly] = [found, Boolean(options.at) || !mayWrite];
    place.append(news, h('div', {class: 'bar tools'}, h('div', {class: 'bar'}, choice, layOut, !isReadOnly && save),
      h('div', {class: 'bar'}, saveFile, isReadOnly ? !options.at && copyKey : [button('Upload …', () => file.click()), file, ofStored, erase])),
    content, state);
    editor = openEditor(content, {key, isReadOnly, onCheck: showState});
    edit(known?.draft ?? makeDraft(base.bytes, guessFormat(key, base.bytes)));
    if (!isReadOnly)
      addEventListener('keydown', onKey);
  }

  async function poll() {
    try {
      await (editor ? look() : begin());
      return options.at && DONE;
    } catch (error) {
      if (editor || ![400, 403, 410].includes(error.status))
        throw error;
      showProblem(place, error);
      return DONE;
    }
  }

  let isClosed = false;
  const stop = every(LOOK_MS, poll, writes);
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
