/* The changes of keys as they happen, the newest first. It begins with the latest ones of the history. The address is
 * #/changes/PREFIX. */

import {addressOf, replaceAddress} from '../core/address.js';
import {brief} from '../core/brief.js';
import {keyOfText, readable} from '../core/bytes.js';
import {act, attempt, showProblem} from '../core/dialog.js';
import {showDifference} from '../core/diff.js';
import {fill, h, keepFocus} from '../core/dom.js';
import {readBackwards, readChanges} from '../core/events.js';
import {DONE, every} from '../core/live.js';
import {askToRestore} from '../core/restore.js';
import {ifAllowed} from '../core/scope.js';
import {timeText} from '../core/time.js';
import {authorOf} from './author.js';

const ASK_MS = 1000;
const PAGE = 200; // changes

const filters = {'': 'all changes', put: 'created or changed keys', delete: 'deleted keys'};

const kindOf = ({isDeleted, isExpired, previous}) =>
  isExpired ? 'expired' : isDeleted ? 'deleted' : previous ? 'changed' : 'created';
const signs = {expired: '−', deleted: '−', changed: '~', created: '+'};

function valueText({isDeleted, bytes, previous}) {
  const old = previous && brief(previous.bytes, isDeleted ? null : bytes);
  return isDeleted ? `was ${old}` : previous ? `${old} → ${brief(bytes, previous.bytes)}` : brief(bytes);
}

/* What the key was before, unless it has changed again. */
function undoChange({key, revision, isDeleted, bytes, previous}) {
  return askToRestore(`Restore ${readable(key)}`, [{key, old: previous, now: isDeleted ? null : {revision, bytes}}]);
}

function lineOf(change) {
  const kind = kindOf(change), {key, time, revision, bytes, previous} = change;
  const details = h('details', {}, h('summary', {class: 'mono'}, valueText(change)));
  details.addEventListener('toggle', () => details.append(showDifference(previous?.bytes, bytes),
    ifAllowed({write: key}, h('div', {class: 'bar'}, h('button', {onclick: () => act(() => undoChange(change))},
      previous ? 'Restore the previous value' : 'Delete this key')))), {once: true});
  return h('li', {class: kind}, h('time', {title: `revision ${revision}`}, time ? timeText(time) : revision),
    h('span', {class: 'kind'}, `${signs[kind]} ${kind}`),
    h('a', {href: addressOf('keys', key, {key: key.endsWith('/')})}, readable(key)), authorOf(change), details);
}

/* More than a page of the latest changes that isNew accepts, or all that the history has. The newest is the first. */
async function readPage(query, isNew, options) {
  let changes = [], reached = 0;
  for await (const part of readBackwards(query, options)) {
    reached ||= part.until;
    changes = changes.concat(part.changes.reverse().filter(isNew));
    if (changes.length > PAGE)
      break;
  }
  return {changes, reached};
}

/** Shows the changes that match the query, until the returned function is called. */
function openFeed(place, query, isPaused) {
  const stop = new AbortController(), {signal} = stop;
  const lines = h('ul', {class: 'plain lines'}), state = h('p', {class: 'hint', role: 'status'});
  const more = h('button', {type: 'button', class: 'show-more', hidden: true, onclick: () => attempt(readOlder)}, 'Show older changes');
  let shown = [], length = PAGE, reached = 0, hasOlder = false;
  let total = null; // known only if the history was read to its beginning

  function show(newer, older) {
    const all = [...newer, ...shown, ...older];
    lines.prepend(...newer.slice(0, length).map(lineOf));
    lines.append(...older.slice(0, Math.max(0, length - lines.children.length)).map(lineOf));
    while (lines.children.length > length)
      lines.lastChild.remove();
    shown = all.slice(0, length);
    hasOlder ||= all.length > length;
    more.hidden = !hasOlder;
    fill(state, !shown.length ? 'This node’s history contains no matching changes.'
      : hasOlder && `Showing the latest ${shown.length.toLocaleString()}${total ? ` of ${total.toLocaleString()}` : ''} changes.`);
  }

  async function readOlder() {
    const last = shown.at(-1), known = new Set(shown.filter(({revision}) => revision === last.revision).map(({key}) => key));
    more.disabled = true;
    const {changes} = await readPage({...query, until: last.revision},
      change => change.revision < last.revision || !known.has(change.key), {signal}).finally(() => { more.disabled = false; });
    [length, hasOlder] = [length + PAGE, false];
    show([], changes);
    keepFocus(more.hidden ? lines.lastChild.querySelector('a') : more);
  }

  async function update() {
    if (reached) {
      const changes = [];
      reached = await readChanges({...query, from: reached + 1}, change => changes.push(change), {signal});
      total = total === null ? null : total + changes.length;
      if (changes.length) {
        length += more.disabled ? changes.length : 0; // readOlder continues after the last line, so that line stays
        show(changes.reverse(), []);
      }
    } else {
      const page = await readPage(query, () => true, {signal});
      [reached, shown, hasOlder, total] = [page.reached, [], false, page.changes.length > PAGE ? null : page.changes.length];
      fill(lines);
      show([], page.changes);
    }
  }

  fill(place, state, lines, more);
  const end = every(ASK_MS, () => isPaused() || update().catch(error => {
    if (error.status === 410)
      reached = 0;
    if (error.status !== 403)
      throw error;
    showProblem(state, error);
    return DONE;
  }));
  return () => {
    end();
    stop.abort();
  };
}

export function open(place, address) {
  const feed = h('div'), input = h('input', {type: 'search', id: 'changes-prefix', placeholder: 'app/'});
  const event = h('select', {'aria-label': 'Type of change'}, Object.entries(filters).map(([value, text]) => h('option', {value}, text)));
  const pause = h('button', {'aria-pressed': 'false'}, 'Pause');
  const isPaused = () => pause.getAttribute('aria-pressed') === 'true';
  let current = '', stop = () => {};

  function setPaused(yes) {
    pause.setAttribute('aria-pressed', String(yes));
    fill(pause, yes ? 'Resume' : 'Pause');
  }

  function show({key, options}) {
    const query = {prefix: key, event: options.event, authors: true};
    if (JSON.stringify(query) === current)
      return;
    [current, input.value, event.value] = [JSON.stringify(query), readable(key), options.event ?? ''];
    setPaused(false);
    stop();
    stop = openFeed(feed, query, isPaused);
  }

  pause.addEventListener('click', () => setPaused(!isPaused()));
  for (const control of [input, event])
    control.addEventListener('change', () => replaceAddress('changes', keyOfText(input.value), {event: event.value}));
  fill(place, h('h1', {}, 'Changes'),
    h('div', {class: 'bar'}, h('label', {for: 'changes-prefix'}, 'Key prefix'), input, event, pause), feed);
  show(address);
  return {show, close: () => stop()};
}
