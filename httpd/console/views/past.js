/* What is different since the moment that is shown: of a key, or of all keys in a folder. Both can be restored. */

import {addressOf} from '../core/address.js';
import {readable} from '../core/bytes.js';
import {act, showProblem} from '../core/dialog.js';
import {showDifference} from '../core/diff.js';
import {fill, h, keepFocus} from '../core/dom.js';
import {differencesSince, revisionAt} from '../core/events.js';
import {chosenBy} from '../core/folder.js';
import {follow} from '../core/follow.js';
import {paged} from '../core/pages.js';
import {askToRestore, restore} from '../core/restore.js';
import {ifAllowed} from '../core/scope.js';
import {ago, timeText} from '../core/time.js';
import {keysText} from '../core/undo.js';
import {setText} from './rows.js';

const kindOf = ({old, now}) => !now ? 'deleted' : old ? 'changed' : 'created';
const signs = {deleted: '−', changed: '~', created: '+'};

function describeKey([difference]) {
  if (!difference)
    return {text: 'This key has not changed since then.'};
  const {old, now, time} = difference;
  return {text: `This key was ${kindOf(difference)} ${time ? ago(time) : 'since then'}.`, verb: old ? 'Restore this value' : 'Delete this key',
          content: showDifference(old?.bytes, now?.bytes), run: () => restore(difference)};
}

/* Expired keys stay deleted, because the program that renewed them has ended. */
const isRestorable = ({now, isExpired}) => now || !isExpired;

function lineOf(difference, at) {
  const kind = kindOf(difference), {key, time} = difference;
  return h('li', {}, h('span', {class: 'mono', 'aria-hidden': 'true'}, `${signs[kind]} `),
    h('a', {href: addressOf('keys', key, {at, key: key.endsWith('/')})}, readable(key)),
    ` ${isRestorable(difference) ? kind : 'expired'} ${time ? ago(time) : ''}`);
}

/* Most revisions change none of the keys, so a revision is dated by the next one that does. */
function momentText(at, revision, [{firstTime}]) {
  const isRevision = Number(at) === revision, time = isRevision ? firstTime : new Date(at);
  return `The keys will be restored to revision ${revision}` +
    (time?.getTime() ? `, as they were ${isRevision ? 'until' : 'at'} ${timeText(time)} (${ago(time)}).` : '.');
}

function describeFolder(prefix, differences, {at, revision, length}) {
  const name = prefix ? readable(prefix) : 'all keys';
  const countOf = kind => differences.filter(difference => kindOf(difference) === kind).length;
  const counts = Object.keys(signs).filter(countOf).map(kind => `${keysText(countOf(kind))} ${kind}`).join(', ');
  if (!differences.length)
    return {text: `No keys ${prefix ? `in ${name} ` : ''}have changed since then.`};
  return {
    text: `Since then: ${counts}.`, verb: prefix ? 'Restore this folder' : 'Restore all keys',
    content: paged(h('ul', {class: 'plain'}), differences, difference => lineOf(difference, at), length),
    run: () => askToRestore(`Restore ${name}`, differences.filter(isRestorable),
      [momentText(at, revision, differences), 'To export the current values first, cancel and choose “Back to now”.']),
  };
}

export function openPast(place, address) {
  const {key, isFolder} = chosenBy(address), {at} = address.options;
  const stop = new AbortController(), where = isFolder ? {prefix: key} : {key};
  const text = h('strong', {}, 'Comparing with the current state …'), content = h('div');
  const button = h('button', {class: 'primary', hidden: true, onclick: () => act(shown.run)}); // it stays, with its focus
  const details = h('details', {open: true, hidden: true}, h('summary', {}, 'What has changed since then'), content);
  let since, shown;

  async function show() {
    since ??= differencesSince(await revisionAt(at, key), where, {signal: stop.signal});
    const differences = await since.read(), length = content.querySelector('ul')?.children.length;
    const focused = content.contains(document.activeElement) && document.activeElement;
    shown = isFolder ? describeFolder(key, differences, {at, revision: since.revision, length}) : describeKey(differences);
    fill(text, shown.text);
    setText(button, shown.verb ?? '');
    fill(content, shown.content);
    button.hidden = details.hidden = !shown.verb;
    if (focused)
      keepFocus([...content.querySelectorAll('a, button')].find(each => each.href === focused.href) ?? details.firstChild);
  }

  place.append(h('div', {class: 'bar'}, text, ifAllowed(isFolder ? {writeIn: key} : {write: key}, button)), details);
  const end = follow(where, () => show().catch(error => {
    if (![400, 403, 410].includes(error.status))
      throw error;
    button.hidden = details.hidden = true;
    if (error.status === 410)
      fill(text); // views/moment.js says it
    else
      showProblem(text, error);
  }));
  return {
    close() {
      end();
      stop.abort();
    },
  };
}
