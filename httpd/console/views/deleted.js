/* What was deleted, the latest first, with a button that restores it. Somebody who looks for a deleted folder need not
 * know when it existed. */

import {addressOf} from '../core/address.js';
import {writes} from '../core/api.js';
import {keyOf, keyOfText, readable} from '../core/bytes.js';
import {act, showProblem} from '../core/dialog.js';
import {fill, h, headOf, keepFocus} from '../core/dom.js';
import {readBackwards, readChanges} from '../core/events.js';
import {commonFolder} from '../core/folder.js';
import {DONE, every} from '../core/live.js';
import {listAll} from '../core/present.js';
import {askToRestore} from '../core/restore.js';
import {ifAllowed} from '../core/scope.js';
import {ago, timeText} from '../core/time.js';
import {keysText} from '../core/undo.js';
import {setText} from './rows.js';

const PAGE = 30, NAMED_MAX = 10;
const ADDED_MAX = 100000; // keys that are deleted while the list is shown; then it begins again, to free memory
const TOGETHER_MS = 60e3; // keys of a folder that were deleted one after the other

/* ---- groups: keys that were deleted together ---- */

const folderOf = key => commonFolder([key.slice(0, -1)]);

/* A folder is deleted in one step, or by a script that deletes one key after the other. */
const belongsTo = (group, {key, revision, time}) =>
  revision === group.first || (group.folder && key.startsWith(group.folder) && group.time - time < TOGETHER_MS);

/* Adds a change that is older than all before: {folder, keys, first, last, time}; `first` and `last` are revisions. */
function addTo(groups, change) {
  const {key, revision, time} = change;
  let group = groups.at(-1);
  if (!group || !belongsTo(group, change))
    groups.push(group = {folder: folderOf(key), keys: new Set(), last: revision, time});
  group.keys.add(key);
  group.first = revision;
  group.folder = commonFolder([group.folder, key]);
  group.row = null; // it must be made again
}

const addAll = (groups, changes) =>
  changes.reverse().filter(change => !change.isExpired).forEach(change => addTo(groups, change));

function nameOf({folder, keys}) {
  const [first] = keys;
  return keys.size === 1 ? readable(first) : folder ? readable(folder) : 'several folders';
}

/* ---- restoring ---- */

/* The keys of the group that still do not exist. */
async function missingKeys({keys}) {
  const missing = new Set(keys);
  for await (const line of listAll(keys))
    missing.delete(keyOf(line));
  return missing;
}

const nameOfAuthor = author => author ? readable(keyOfText(author)) : 'an unknown client';

function deletersText(differences) {
  const counts = new Map();
  differences.forEach(({author}) => counts.set(author, (counts.get(author) ?? 0) + 1));
  return `Deleted by ${[...counts].map(([author, count]) => `${nameOfAuthor(author)} (${keysText(count)})`).join(', ')}.`;
}

async function restoreGroup(group) {
  const missing = await missingKeys(group), found = new Map(), again = new Map();
  const {folder: prefix, first: from, last} = group;
  await readChanges({prefix, from, event: 'delete', authors: true}, ({key, revision, time, author, previous}) => {
    if (missing.has(key) && revision <= last)
      found.set(key, {key, old: previous, now: null, author, note: `deleted by ${nameOfAuthor(author)}${time ? `, ${timeText(time)}` : ''}`});
    else if (missing.has(key))
      again.set(key, `${readable(key)} (deleted by ${nameOfAuthor(author)})`);
  });
  const differences = [...found.values()], named = [...again.values()].slice(0, NAMED_MAX).join(', ');
  return askToRestore(`Restore ${nameOf(group)}`, differences, [deletersText(differences), named &&
    `${keysText(again.size)} ${again.size === 1 ? 'was' : 'were'} later recreated and deleted again, including ${named}. ` +
    'To restore the most recent value instead, cancel and choose the later deletion in the list.']);
}

/* ---- the list ---- */

function rowOf(group) {
  const {keys, folder, first, time} = group, [key] = keys;
  const button = h('button', {class: 'primary', onclick: () => act(() => restoreGroup(group))}, 'Restore');
  group.isChecked = false;
  return h('tr', {},
    h('td', {}, h('a', {href: addressOf('keys', keys.size === 1 ? key : folder, {at: first - 1}),
                        title: 'Show the state before the deletion'}, nameOf(group))),
    h('td', {}, keysText(keys.size)), h('td', {title: time ? timeText(time) : ''}),
    h('td', {}, ifAllowed(keys.size === 1 ? {write: key} : {writeIn: folder}, button), h('span', {class: 'faint', hidden: true}, 'exists again')));
}

export function openDeleted(place, {key: prefix}) {
  const table = h('tbody'), state = h('p', {class: 'hint', role: 'status'}), wanted = new EventTarget(), stop = new AbortController();
  const filter = h('input', {type: 'search', placeholder: 'Filter by name', 'aria-label': 'Filter by name', oninput: update});
  const more = h('button', {hidden: true, onclick() {
    length += PAGE;
    update();
  }}, 'Show more');
  const query = {prefix, event: 'delete', keys_only: true, previous: false}, options = {signal: stop.signal};
  let groups = [], shown = [], length = PAGE, parts = null, isComplete = false;
  let newest = 0, added = 0; // the last revision that the groups cover; keys that were added since the first search

  function show() {
    const text = keyOfText(filter.value.trim());
    const matching = groups.filter(({keys}) => !text || [...keys].some(key => key.includes(text)));
    shown = matching.slice(0, length);
    const rows = shown.map(group => group.row ??= rowOf(group));
    if (rows.length !== table.rows.length || rows.some((row, index) => row !== table.rows[index]))
      fill(table, rows);
    shown.forEach(({row, time}) => setText(row.cells[2], time ? ago(time) : 'unknown'));
    more.hidden = matching.length <= length;
    setText(state, !more.hidden ? '' : !isComplete ? 'Searching the history …'
      : shown.length ? '' : 'This node’s history contains no matching deletions.');
  }

  function update() {
    show();
    wanted.dispatchEvent(new Event('change'));
  }

  async function addLatest() {
    const changes = [], latest = [];
    newest = await readChanges({...query, from: newest + 1}, change => changes.push(change), options);
    addAll(latest, changes);
    added += changes.length;
    groups = latest.concat(groups);
  }

  /* Reads further back until there are enough. */
  async function search() {
    for (show(); !isComplete && more.hidden; show()) {
      const {value, done} = await parts.next().catch(error => {
        parts = null; // it cannot continue, so the next poll begins again
        throw error;
      });
      newest ||= value?.until;
      addAll(groups, value?.changes ?? []);
      isComplete = done;
    }
  }

  async function check(group) {
    const [button, exists] = group.row.cells[3].children, hadFocus = button === document.activeElement;
    group.isChecked = true;
    button.hidden = !(await missingKeys(group)).size;
    exists.hidden = !button.hidden;
    if (hadFocus)
      keepFocus(filter);
  }

  async function poll() {
    try {
      if (parts && added <= ADDED_MAX)
        await addLatest();
      else
        [parts, groups, isComplete, newest, added] = [readBackwards(query, options), [], false, 0, 0];
      await search();
      for (const group of shown.filter(({isChecked}) => !isChecked))
        await check(group);
    } catch (error) {
      if (error.status === 410)
        parts = null;
      if (error.status !== 403)
        throw error;
      showProblem(state, error);
      return DONE;
    }
  }

  writes.addEventListener('change', () => {
    groups.forEach(group => { group.isChecked = false; });
    update();
  }, options);
  fill(place, h('h1', {}, 'Deleted keys'), h('div', {class: 'bar'}, filter), h('table', {class: 'deletions'},
    headOf(['Folder or key', 'Keys', 'Deleted']), table), more, state);
  const end = every(1000, poll, wanted);
  return {
    close() {
      end();
      stop.abort();
    },
  };
}
