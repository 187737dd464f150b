/* The changes of keys as they happen, the newest first. It begins with the latest ones of the history. The address is
 * #/changes/PREFIX. */

import {addressOf, replaceAddress} from '../core/address.js';
import {brief} from '../core/brief.js';
import {keyOfText, readable} from '../core/bytes.js';
import {attempt, showProblem} from '../core/dialog.js';
import {showDifference} from '../core/diff.js';
import {fill, h} from '../core/dom.js';
import {readBackwards, readChanges} from '../core/events.js';
import {every} from '../core/live.js';
import {askToRestore} from '../core/restore.js';
import {timeText} from '../core/time.js';
import {authorOf} from './author.js';

const ASK_MS = 1000;
const SHOWN_MAX = 200; // changes; older ones are left out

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
    h('div', {class: 'bar'}, h('button', {onclick: () => attempt(() => undoChange(change))},
      previous ? 'Restore the previous value' : 'Delete this key'))), {once: true});
  return h('li', {class: kind}, h('time', {title: `revision ${revision}`}, time ? timeText(time) : revision),
    h('span', {class: 'kind'}, `${signs[kind]} ${kind}`),
    h('a', {href: addressOf('keys', key, {key: key.endsWith('/')})}, readable(key)), authorOf(change), details);
}

/* The latest changes of the history, or fewer if there are no more. */
async function readLatest(query, options) {
  let changes = [], reached = 0;
  for await (const part of readBackwards(query, options)) {
    reached ||= part.until;
    changes = [...part.changes, ...changes];
    if (changes.length >= SHOWN_MAX / 2)
      break;
  }
  return {changes, reached};
}

export function open(place, address) {
  let current = address, reached = 0, count = 0, stop = new AbortController();
  const lines = h('ul', {class: 'plain lines'});
  const state = h('p', {class: 'hint', role: 'status'});
  const input = h('input', {type: 'search', id: 'changes-prefix', placeholder: 'app/', value: readable(address.key)});
  const event = h('select', {'aria-label': 'Type of change'}, Object.entries(filters).map(([value, text]) =>
    h('option', {value, selected: value === (address.options.event ?? '')}, text)));
  const pause = h('button', {'aria-pressed': 'false'}, 'Pause');
  const isPaused = () => pause.getAttribute('aria-pressed') === 'true';

  function add(changes) {
    count += changes.length;
    const shown = changes.slice(-SHOWN_MAX).reverse();
    lines.prepend(...shown.map(lineOf));
    while (lines.children.length > SHOWN_MAX)
      lines.lastChild.remove();
    fill(state, !count ? 'This node’s history contains no matching changes.'
      : count > SHOWN_MAX && `Showing the latest ${SHOWN_MAX} of ${count.toLocaleString()} changes.`);
  }

  async function update() {
    if (isPaused())
      return;
    const {signal} = stop, query = {prefix: current.key, event: current.options.event, authors: true};
    try {
      if (reached) {
        const changes = [];
        reached = await readChanges({...query, from: reached + 1}, change => changes.push(change), {signal});
        if (changes.length)
          add(changes);
      } else {
        const latest = await readLatest(query, {signal});
        reached = latest.reached;
        add(latest.changes);
      }
    } catch (error) {
      if (error.name !== 'AbortError')
        showProblem(state, error);
      if (error.status === 410)
        reached = 0;
    }
  }

  function restart(next) {
    stop.abort();
    stop = new AbortController();
    [current, reached, count] = [next, 0, 0];
    fill(lines);
  }

  pause.addEventListener('click', () => {
    pause.setAttribute('aria-pressed', String(!isPaused()));
    fill(pause, isPaused() ? 'Resume' : 'Pause');
  });
  for (const control of [input, event])
    control.addEventListener('change', () => replaceAddress('changes', keyOfText(input.value), {event: event.value}));
  fill(place, h('h1', {}, 'Changes'),
    h('div', {class: 'bar'}, h('label', {for: 'changes-prefix'}, 'Key prefix'), input, event, pause), state, lines);
  const end = every(ASK_MS, update);
  return {
    show(next) {
      if (JSON.stringify(next) !== JSON.stringify(current))
        restart(next);
    },
    close() {
      end();
      stop.abort();
    },
  };
}
