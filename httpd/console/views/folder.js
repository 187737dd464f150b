/* A folder: what it contains, and what is done with all of its keys. */

import {change, writes} from '../core/api.js';
import {endAfter, readable} from '../core/bytes.js';
import {act, ask, notify, showProblem, withProgress} from '../core/dialog.js';
import {h} from '../core/dom.js';
import {countKeys, countReadable} from '../core/folder.js';
import {follow} from '../core/follow.js';
import {DONE, every} from '../core/live.js';
import {ifAllowed} from '../core/scope.js';
import {timeText} from '../core/time.js';
import {keysText, offerUndoOfRanges} from '../core/undo.js';
import {undoWarningOfFolder} from '../core/undoable.js';
import {openContents} from './contents.js';
import {askToCopy} from './copying.js';
import {exportFolder, importFolder} from './transfer.js';
import {openUsage, showOrders} from './usage.js';

const DELETED_MAX = 16384, EXPIRING_MAX = 1024; // keys that a node deletes with one request, even on a full disk
const RECOUNTED_MAX = 200000; // keys; counting reads them all, so more are not counted again after each change

/** Deletes the keys in several steps if necessary, and calls onDeleted(range, count) after each. The range has its revision. */
async function deleteFolder(prefix, onDeleted) {
  for (let limit = DELETED_MAX; ;) {
    const {next} = await countKeys(prefix, {limit});
    const range = next ? {start: prefix, end: endAfter(next)} : {prefix};
    try {
      const {deleted, revision} = await (await change('DELETE', '/kv', {query: range})).json();
      onDeleted({...range, revision}, deleted);
      if (!next)
        return;
    } catch (error) {
      if (error.status !== 413 || limit === EXPIRING_MAX)
        throw error;
      limit = EXPIRING_MAX;
    }
  }
}

/* After an error or Stop, what was deleted until then is reported, too, and can be undone. */
async function deleteAndReport(prefix) {
  const ranges = [];
  let count = 0, isComplete = false;
  try {
    await withProgress(`Deleting ${readable(prefix)}`, ({show}) => deleteFolder(prefix, (range, deleted) => {
      ranges.push(range);
      show(keysText(count += deleted));
    }));
    isComplete = true;
  } finally {
    if (ranges.length)
      offerUndoOfRanges(`Deleted ${keysText(count)} in ${readable(prefix)}${isComplete ? '' : ', but not the whole folder'}.`, ranges);
  }
}

async function askToDelete(prefix) {
  const {count} = await countKeys(prefix), name = readable(prefix);
  if (!count)
    return notify(`There are no keys in ${name}.`);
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
  const recount = () => { count = 0; }; // also a large folder is counted again after a write of this page
  writes.addEventListener('change', recount, {signal: abort.signal});
  const button = (text, run, kind) => h('button', {type: 'button', class: kind, onclick: () => act(run)}, text);
  const erase = async () => await askToDelete(key) && deleteAndReport(key);
  const copy = isMove => askToCopy(key, {isFolder: true, isMove});
  const bar = place.appendChild(h('div', {class: 'bar summary-bar'}, state, button('Export', () => exportFolder(key, options)),
    !options.at && ifAllowed({writeIn: key}, button('Import …', () => importFolder(key))),
    key && !options.at && [ifAllowed({writeIn: ''}, button('Copy …', () => copy(false))),
      [button('Rename …', () => copy(true)), button('Delete this folder', erase, 'danger')].map(each => ifAllowed({write: key}, each))]));
  const contents = openContents(place, key, options.at);
  abort.signal.addEventListener('abort', contents.close);
  const refresh = () => Promise.all([count > RECOUNTED_MAX || showCount(), contents.refresh()])
    .then(() => contents.measure(count)).catch(error => {
      if (![400, 403, 410].includes(error.status))
        throw error;
      showProblem(bar, error);
    });
  abort.signal.addEventListener('abort', options.at ? every(1000, () => refresh().then(() => DONE)) : follow({prefix: key}, refresh));
  return {close: () => abort.abort()};
}
