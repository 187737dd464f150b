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

const kindOf = ({old, now}) => !now ? 'deleted' : old ? 'changed' : 'created';
const signs = {deleted: '−', changed: '~', created: '+'};

function showKey(place, [difference]) {
  if (!difference) {
    fill(place, h('p', {}, 'This key has not changed since then.'));
    return;
  }
  const {key, old, now, time} = difference;
  const text = `This key was ${kindOf(difference)} ${time ? ago(time) : 'since then'}.`;
  const restoreIt = () => act(() => restore([difference]));
  fill(place, h('div', {class: 'bar'}, h('strong', {}, text),
    ifAllowed({write: key}, h('button', {class: 'primary', onclick: restoreIt}, old ? 'Restore this value' : 'Delete this key'))),
  h('details', {open: true}, h('summary', {}, 'What has changed since then'), showDifference(old?.bytes, now?.bytes)));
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

function showFolder(place, prefix, differences, at, revision) {
  const name = prefix ? readable(prefix) : 'all keys';
  const countOf = kind => differences.filter(difference => kindOf(difference) === kind).length;
  const counts = Object.keys(signs).filter(countOf).map(kind => `${keysText(countOf(kind))} ${kind}`).join(', ');
  if (!differences.length) {
    fill(place, h('p', {}, `No keys ${prefix ? `in ${name} ` : ''}have changed since then.`));
    return;
  }
  const restoreAll = () => act(() => askToRestore(`Restore ${name}`, differences.filter(isRestorable),
    [momentText(at, revision, differences), 'To export the current values first, cancel and choose “Back to now”.']));
  const restoreButton = h('button', {class: 'primary', onclick: restoreAll}, prefix ? 'Restore this folder' : 'Restore all keys');
  fill(place, h('div', {class: 'bar'}, h('strong', {}, `Since then: ${counts}.`), ifAllowed({writeIn: prefix}, restoreButton)),
    paged(h('ul', {class: 'plain'}), differences, difference => lineOf(difference, at), place.querySelector('ul')?.children.length));
}

export function openPast(place, address) {
  const {key, isFolder} = chosenBy(address), {at} = address.options;
  const stop = new AbortController(), where = isFolder ? {prefix: key} : {key};
  let since; // only the changes after the last call are read
  const show = async () => {
    since ??= differencesSince(await revisionAt(at, key), where, {signal: stop.signal});
    const differences = await since.read(), hadFocus = place.contains(document.activeElement);
    if (isFolder)
      showFolder(place, key, differences, at, since.revision);
    else
      showKey(place, differences);
    if (hadFocus)
      keepFocus(place.querySelector('button') ?? document.getElementById('view'));
  };
  fill(place, h('p', {class: 'faint'}, 'Comparing with the current state …'));
  const end = follow(where, () => show().catch(error => {
    if (![400, 403, 410].includes(error.status))
      throw error;
    if (error.status === 410)
      fill(place); // views/moment.js says it
    else
      showProblem(place, error);
  }));
  return {
    close() {
      end();
      stop.abort();
    },
  };
}
