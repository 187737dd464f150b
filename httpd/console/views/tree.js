/* The tree of keys. Folders are read when they are opened (core/folder.js). The rows are a flat list of links, whose
 * aria-level says how deep they are. The keyboard works as in every tree:
 * https://www.w3.org/WAI/ARIA/apg/patterns/treeview/ */

import {addressOf, go} from '../core/address.js';
import {keyOfText, readable} from '../core/bytes.js';
import {act, ask, attempt} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {chosenBy, countReadable, Folder, foldersOf} from '../core/folder.js';
import {follow} from '../core/follow.js';
import {DONE, every} from '../core/live.js';
import {ifAllowed} from '../core/scope.js';
import {showName} from './name.js';
import {keyOfName} from './placing.js';
import {makeSearch} from './search.js';

const TOGETHER = 2; // requests for folders, and as many for counts: the other connections stay free for the user
const COUNT_MAX = 1000; // for a row, more keys are not counted
const TYPING_MS = 700; // letters that follow each other within this time are one word

const folderOf = ({key = '', isFolder}) => isFolder ? key : key.slice(0, key.lastIndexOf('/') + 1);
const idOf = ({kind = '', key, isFolder}) => `${kind}${isFolder ? 'folder' : 'key'} ${key}`;

async function createKey(folder) {
  const name = h('input', {id: 'new-key', value: readable(folder), autocomplete: 'off', spellcheck: 'false'});
  const answer = await ask('New key', [h('label', {for: 'new-key'}, 'Name'), name,
    h('p', {class: 'hint'}, 'Use slashes to group keys into folders, for example app/color.')],
  [{value: 'create', text: 'Continue', kind: 'primary'}]);
  const key = answer && keyOfName(name.value, folder, false);
  if (key)
    go('keys', key, {key: key.endsWith('/')});
}

/** Empties the set. Items that are added meanwhile are taken, too. */
async function drain(set, fn) {
  while (set.size) {
    const some = [...set].slice(0, TOGETHER);
    some.forEach(item => set.delete(item));
    await Promise.all(some.map(fn));
  }
}

export function openTree(place, address) {
  const list = h('div', {role: 'tree', 'aria-label': 'Keys', class: 'rows'});
  const folders = new Map(); // the open ones, by their prefix
  const opening = new Set(); // reads of folders that are not among them yet
  const seen = new Set(), uncounted = new Set(); // the elements on the screen, and those whose count is due
  const rowOf = new WeakMap(); // by their element
  let rows = new Map(); // by their id: {element, item, level}
  let chosen = {}, at;
  let tabStop = null; // the element that the Tab key reaches
  let root = null; // the outermost folder that the token may read
  let stopRevealing = () => {}, followed = null; // {prefix, stop}
  const search = makeSearch(isShown => { list.hidden = isShown; });
  const create = ifAllowed({writeIn: ''}, h('button', {type: 'button', onclick: () => act(() => createKey(folderOf(chosen)))}, 'New key'));
  place.append(h('div', {class: 'bar'}, search.input, create), search.results, list);

  /* ---- drawing ---- */

  /** All rows in their order. An item with a `kind` reads more. */
  function* rowsOf(prefix, level) {
    const folder = folders.get(prefix);
    if (!folder) // the keys of another moment are still being read
      return;
    if (folder.after)
      yield {item: {kind: 'earlier', key: prefix, folder}, level};
    for (const [index, item] of folder.items.entries()) {
      yield {item, level, prefix, near: [folder.items[index - 1]?.key, folder.items[index + 1]?.key]};
      if (item.isFolder && folders.has(item.key))
        yield* rowsOf(item.key, level + 1);
    }
    if (folder.hasMore)
      yield {item: {kind: 'more', key: prefix, folder}, level};
  }

  function makeRow({item}) {
    if (item.kind)
      return h('a', {role: 'treeitem', href: '#', tabindex: -1, class: 'more'},
        item.kind === 'more' ? 'Show more' : 'Show previous keys');
    const options = {at, key: !item.isFolder && item.key.endsWith('/')};
    const element = h('a', {role: 'treeitem', href: addressOf('keys', item.key, options), tabindex: -1},
      item.isFolder && h('span', {class: 'arrow', 'aria-hidden': 'true'}),
      h('span', {class: 'name'}),
      item.isFolder && h('span', {class: 'count'}));
    if (item.isFolder)
      watcher.observe(element);
    return element;
  }

  /* Thousands of rows may be open, so only what is different is set. */
  function updateRow(row, before) {
    const {element, item, level, prefix, near, isChosen, isExpanded} = row;
    if (level !== before?.level || isChosen !== before.isChosen || isExpanded !== before.isExpanded) {
      [element.ariaLevel, element.ariaSelected, element.ariaExpanded] = [level, isChosen, isExpanded];
      element.style.setProperty('--level', Math.min(level, 12) - 1); // deeper ones are not moved further to the right
    }
    if (near && (!before || near[0] !== before.near[0] || near[1] !== before.near[1]))
      showName(element.querySelector('.name'), item.key.slice(prefix.length), near.map(key => key?.slice(prefix.length)));
    if (before && before.item.revision !== item.revision)
      element.classList.add('changed');
  }

  /* Rows that stay keep their elements, and with them the focus and the position. */
  function draw() {
    const old = rows, chosenId = idOf(chosen);
    rows = new Map();
    let next = list.firstElementChild;
    for (const row of rowsOf(root, 1)) {
      const id = idOf(row.item), before = old.get(id);
      row.element = before?.element ?? makeRow(row);
      row.isChosen = id === chosenId;
      row.isExpanded = row.item.isFolder ? folders.has(row.item.key) : null;
      old.delete(id);
      rows.set(id, row);
      rowOf.set(row.element, row);
      updateRow(row, before);
      if (row.element === next)
        next = next.nextElementSibling;
      else
        list.insertBefore(row.element, next);
    }
    for (const {element} of old.values())
      removeRow(element);
    if (!list.contains(tabStop))
      setStop(rows.get(chosenId)?.element ?? list.firstElementChild);
  }

  function removeRow(element) {
    if (element === document.activeElement)
      focus(element.nextElementSibling ?? element.previousElementSibling);
    watcher.unobserve(element);
    seen.delete(element);
    uncounted.delete(element);
    element.remove();
  }

  /* ---- folders ---- */

  function openFolder(prefix, near) {
    const read = readFolder(prefix, near).finally(() => opening.delete(read));
    opening.add(read);
    return read;
  }

  async function readFolder(prefix, near) {
    const moment = at, folder = folders.get(prefix) ?? new Folder(prefix, at);
    if (!folders.has(prefix) || near && !folder.items.some(item => item.key === near))
      await folder.open(near);
    if (moment === at)
      folders.set(prefix, folder);
  }

  async function toggle({key}) {
    if (!folders.delete(key))
      await openFolder(key);
    draw();
  }

  async function readFurther({kind, folder}) {
    const first = folder.items[0], index = folder.items.length;
    await (kind === 'more' ? folder.readMore() : folder.readEarlier());
    draw();
    focus(rows.get(idOf(kind === 'more' ? folder.items[index] ?? first : first)).element);
  }

  /** Opens the folders around the chosen key, all at once. */
  async function reveal() {
    const {key, isFolder} = chosen, moment = at, around = foldersOf(key); // with the folder itself
    const nexts = [...around.slice(1), isFolder ? null : key];
    const results = await Promise.allSettled(around.map((prefix, index) => openFolder(prefix, nexts[index])));
    if (moment !== at)
      return;
    const failure = results.find(({reason}) => reason && ![400, 403, 410].includes(reason.status)); // the others are final
    if (failure)
      throw failure.reason;
    root = around.find(prefix => folders.has(prefix)) ?? null;
    if (root === null) {
      askForFolder(results[0].reason);
      return;
    }
    followFrom(root);
    if (!rows.size)
      list.replaceChildren();
    draw();
    const row = rows.get(idOf(chosen));
    if (row)
      setStop(row.element);
    row?.element.scrollIntoView({block: 'nearest'});
  }

  /* The node does not tell an etcd user which folders it may read. */
  function askForFolder(error) {
    const name = h('input', {'aria-label': 'Folder', placeholder: 'Folder, for example app/'});
    const open = event => {
      event.preventDefault();
      go('keys', keyOfText(name.value), {at});
    };
    fill(list, h('p', {class: 'problem', role: 'alert'}, error.message),
      error.fields?.lacksRight && h('form', {class: 'bar', onsubmit: open}, name, h('button', {}, 'Open')));
    rows.clear();
  }

  function show(next) {
    const before = idOf(chosen);
    search.show(next);
    create.hidden = Boolean(next.options.at);
    if (next.options.at !== at) {
      at = next.options.at;
      folders.clear();
      for (const {element} of rows.values())
        removeRow(element);
      rows.clear();
      chosen = {};
    }
    if (idOf(chosenBy(next)) === before && folders.size)
      return;
    chosen = chosenBy(next);
    stopRevealing();
    stopRevealing = every(1000, () => reveal().then(() => DONE));
  }

  /* ---- what changes ---- */

  async function showCount(element) {
    const {item} = rowOf.get(element);
    const {count, more} = await countReadable(item.key, {at, limit: COUNT_MAX});
    element.lastElementChild.textContent = count.toLocaleString() + (more ? '+' : '');
  }

  const wanted = new EventTarget();
  const stopCounting = every(1000, () => drain(uncounted, element => showCount(element).catch(error => {
    if (error.status === 403 || error.status === 410) // an etcd user may not read all of the folder, or the moment has left the history
      return;
    uncounted.add(element);
    throw error;
  })), wanted);

  function countLater(elements) {
    elements.forEach(element => uncounted.add(element));
    wanted.dispatchEvent(new Event('change'));
  }

  const watcher = new IntersectionObserver(entries => {
    for (const {target, isIntersecting} of entries) {
      seen[isIntersecting ? 'add' : 'delete'](target);
      uncounted.delete(target);
    }
    countLater(entries.map(({target}) => target).filter(target => seen.has(target)));
  });

  async function refresh(touches) {
    await Promise.allSettled(opening); // they may have been read before the change
    if (at || root === null)
      return;
    await drain(new Set([...folders.values()].filter(({prefix}) => touches(prefix))), folder => folder.refresh());
    draw();
    countLater([...seen].filter(element => touches(rowOf.get(element).item.key)));
  }

  function followFrom(prefix) {
    if (prefix === followed?.prefix || !place.isConnected)
      return;
    followed?.stop();
    followed = {prefix, stop: follow({prefix}, refresh)};
  }

  /* ---- keyboard and mouse ---- */

  const isOpen = item => item.isFolder && folders.has(item.key);

  /* The whole tree is one stop for the Tab key. */
  function setStop(element) {
    tabStop?.setAttribute('tabindex', -1);
    tabStop = element;
    tabStop?.setAttribute('tabindex', 0);
  }

  function focus(element) {
    if (!element)
      return;
    setStop(element);
    element.focus();
  }

  function parentOf(element) {
    const level = Number(element.ariaLevel);
    while (element && Number(element.ariaLevel) >= level)
      element = element.previousElementSibling;
    return element;
  }

  const moves = {
    ArrowDown: ({element}) => focus(element.nextElementSibling),
    ArrowUp: ({element}) => focus(element.previousElementSibling),
    ArrowRight: ({element, item}) => isOpen(item) ? focus(element.nextElementSibling) : item.isFolder && toggle(item),
    ArrowLeft: ({element, item}) => isOpen(item) ? toggle(item) : focus(parentOf(element)),
    Home: () => focus(list.firstElementChild),
    End: () => focus(list.lastElementChild),
    ' ': ({element}) => element.click(),
  };

  let typed = '', typedAt = 0;

  /** The next row whose name begins with what is being typed. */
  function focusTyped(letter, from) {
    typed = (performance.now() - typedAt < TYPING_MS ? typed : '') + letter.toLowerCase();
    typedAt = performance.now();
    const elements = [...list.children], start = elements.indexOf(from) + (typed.length === 1 ? 1 : 0);
    focus([...elements.slice(start), ...elements.slice(0, start)]
      .find(element => element.querySelector('.name')?.textContent.toLowerCase().startsWith(typed)));
  }

  list.addEventListener('keydown', event => {
    if (event.ctrlKey || event.altKey || event.metaKey || event.key === 'Enter' || !rowOf.has(event.target))
      return;
    const row = rowOf.get(event.target);
    if (moves[event.key])
      attempt(() => moves[event.key](row));
    else if (event.key.length === 1)
      focusTyped(event.key, event.target);
    else
      return;
    event.preventDefault();
  });

  list.addEventListener('click', event => {
    const element = event.target.closest('a'), item = element && rowOf.get(element).item;
    if (!item || event.ctrlKey || event.metaKey || event.shiftKey)
      return;
    setStop(element);
    const isToggle = item.isFolder && (event.target.matches('.arrow') || idOf(item) === idOf(chosen));
    if (!item.kind && !isToggle)
      return;
    event.preventDefault();
    attempt(() => item.kind ? readFurther(item) : toggle(item));
  });

  show(address);
  return {
    show,
    close() {
      [stopRevealing, stopCounting, followed?.stop].forEach(stop => stop?.());
      uncounted.clear();
      watcher.disconnect();
    },
  };
}
