/* A folder: what it contains, and what is done with all of its keys. */

import {change} from '../core/api.js';
import {endAfter, readable} from '../core/bytes.js';
import {ask, attempt, showProblem} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {countKeys, countReadable} from '../core/folder.js';
import {follow} from '../core/follow.js';
import {timeText} from '../core/time.js';
import {keysText, offerUndoOfRanges} from '../core/undo.js';
import {undoWarningOfFolder} from '../core/undoable.js';
import {openContents} from './contents.js';
import {askToCopy} from './copying.js';
import {exportFolder, importFolder} from './transfer.js';
import {openUsage, showOrders} from './usage.js';

const DELETED_MAX = 16384, EXPIRING_MAX = 1024; // keys that a node deletes with one request, even on a full disk
const RECOUNTED_MAX = 200000; // keys; counting reads them all, so more are not counted again after each change

/** Deletes the keys in several steps if necessary, and returns the ranges with their revisions. */
async function deleteFolder(prefix, onProgress) {
  const ranges = [];
  let limit = DELETED_MAX, count = 0;
  for (;;) {
    const {next} = await countKeys(prefix, {limit});
    const range = next ? {start: prefix, end: endAfter(next)} : {prefix};
    try {
      const {deleted, revision} = await (await change('DELETE', '/kv', {query: range})).json();
      ranges.push({...range, revision});
      onProgress(count += deleted);
      if (!next)
        return {count, ranges};
    } catch (error) {
      if (error.status !== 413 || limit === EXPIRING_MAX)
        throw error;
      limit = EXPIRING_MAX;
    }
  }
}

async function askToDelete(prefix) {
  const {count} = await countKeys(prefix), name = readable(prefix);
  const input = h('input', {id: 'folder-name', autocomplete: 'off', spellcheck: 'false'});
  const answer = ask(`Delete ${keysText(count)}?`, [
    h('p', {}, 'All keys that start with ', h('strong', {class: 'mono'}, name), ' will be deleted.'),
    await undoWarningOfFolder(prefix),
    h('label', {for: 'folder-name'}, 'To confirm, enter the folder name as shown above'), input,
  ], [{value: 'delete', text: `Delete ${keysText(count)}`, kind: 'danger', isDisabled: true}]);
  const button = input.form.querySelector('.danger');
  input.addEventListener('input', () => { button.disabled = input.value !== name; });
  return await answer === 'delete';
}

export function openFolder(place, {key, options}) {
  showOrders(place, key, options);
  if (options.order || options.since && !options.at)
    return openUsage(place, key, options);
  const abort = new AbortController();
  const state = h('p', {role: 'status'}, 'Counting …');
  let count = 0;
  const showCount = async () => {
    ({count} = await countReadable(key, {at: options.at, signal: abort.signal}));
    state.textContent = keysText(count) + (count > RECOUNTED_MAX && !options.at ? ` (counted at ${timeText(Date.now())})` : '');
  };
  const erase = async () => {
    if (!await askToDelete(key))
      return;
    const {count: deleted, ranges} = await deleteFolder(key, done => { state.textContent = `Deleted: ${keysText(done)}`; });
    offerUndoOfRanges(`Deleted ${keysText(deleted)} in ${readable(key)}.`, ranges);
    await showCount();
  };
  const load = async () => {
    await importFolder(key);
    await showCount();
  };
  const button = (text, run, kind) => h('button', {type: 'button', class: kind, onclick: () => attempt(run)}, text);
  const copy = isMove => askToCopy(key, {isFolder: true, isMove});
  place.append(h('div', {class: 'bar summary-bar'}, state,
    button('Export', () => exportFolder(key, options)), !options.at && button('Import …', load),
    key && !options.at && [button('Copy …', () => copy(false)), button('Rename …', () => copy(true)),
      button('Delete this folder', erase, 'danger')]));
  const contents = openContents(place, key, options.at);
  abort.signal.addEventListener('abort', contents.close);
  const showFailure = error => {
    if (error.status === 403)
      fill(state); // views/tree.js says it
    else if (error.name !== 'AbortError')
      showProblem(state, error);
    if (!options.at && (error.status === 0 || error.status >= 500))
      throw error; // so that it is repeated
  };
  const refresh = () => Promise.all([count > RECOUNTED_MAX || showCount(), contents.refresh()])
    .then(() => contents.measure(count)).catch(showFailure);
  if (options.at)
    refresh();
  else
    abort.signal.addEventListener('abort', follow({prefix: key}, refresh));
  return {close: () => abort.abort()};
}
