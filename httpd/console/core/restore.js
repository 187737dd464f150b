/* Restoring earlier values, after a summary, and with Undo. `differences` are those of core/events.js. */

import {readable} from './bytes.js';
import {ask, notify} from './dialog.js';
import {showDifference} from './diff.js';
import {h} from './dom.js';
import {askForLostTtl, isEtcdLock, readFormerLeases} from './expiry.js';
import {keysText, locksText, reportWritten} from './undo.js';
import {undoWarning} from './undoable.js';
import {writeAll} from './write.js';

const SHOWN_MAX = 100;

const kinds = [
  {name: 'restored', sign: '+', includes: ({old, now}) => old && !now},
  {name: 'overwritten', sign: '~', includes: ({old, now}) => old && now},
  {name: 'deleted (created after that time)', sign: '−', includes: ({old, now}) => !old && now},
];

function summaryOf(differences, names) {
  return h('ul', {class: 'summary'}, kinds.map(({name, includes}) => {
    const count = differences.filter(includes).length;
    return count > 0 && h('li', {}, h('strong', {}, keysText(count)), ` will be ${names[name] ?? name}`);
  }));
}

/* Each key can be opened to see what changes. */
function listOf(differences) {
  const lineOf = difference => {
    const {name, sign} = kinds.find(({includes}) => includes(difference));
    const {key, old, now} = difference;
    const line = h('details', {}, h('summary', {}, h('span', {title: name}, sign), ` ${readable(key)}`));
    line.addEventListener('toggle', () => line.append(showDifference(now?.bytes, old?.bytes)), {once: true});
    return line;
  };
  const left = differences.length - SHOWN_MAX;
  return h('div', {class: 'differences'}, differences.slice(0, SHOWN_MAX).map(lineOf),
    left > 0 && h('p', {class: 'hint'}, `and ${keysText(left)} more`));
}

/** What would happen: a summary, and a list of the keys. `restored` may be another word for what happens to a missing key,
 * and `same` is the number of further keys that do not differ. */
export const describe = (differences, {same, ...names} = {}) => [summaryOf(differences, names), listOf(differences),
  same > 0 && h('p', {}, `${keysText(same)} ${same === 1 ? 'is' : 'are'} identical already.`)];

/* Restores `old`, where the key is still `now`. A key that exists keeps its present expiry, and a deleted key joins its
 * lease again. If that has ended, the user decides. */
async function write(differences) {
  const leases = await readFormerLeases(differences.filter(({old, now}) => old && !now)
    .map(({key, old}) => ({key, revision: old.revision})));
  const wanted = differences.filter(({key}) => !isEtcdLock(key, leases.get(key)?.id)), done = [];
  const chosen = wanted.some(({key}) => leases.get(key)?.isEnded) && await askForLostTtl();
  const changes = wanted.map(({key, old, now}) => ({key, bytes: old?.bytes ?? null, revision: now?.revision ?? 0, before: now,
    lease: leases.get(key)?.isEnded ? chosen : leases.get(key)}));
  if (wanted.length < differences.length)
    notify(locksText(differences.length - wanted.length));
  try {
    await writeAll(changes, written => done.push(...written));
  } catch (error) {
    if (done.length)
      reportWritten('Restored', done, changes.length, false);
    throw error;
  }
  reportWritten('Restored', done, changes.length, true);
}

const warningOf = differences => undoWarning({keys: differences.length,
  bytes: differences.reduce((sum, {key, now}) => sum + key.length + (now?.bytes?.length ?? 0), 0)});

/** Restores at once, unless that could not be undone. */
export async function restore(differences) {
  await (await warningOf(differences) ? askToRestore('Restore', differences) : write(differences));
}

/** Restores after a summary, which begins with the texts in `notes`. Returns whether the user has agreed. */
export async function askToRestore(title, differences, notes = []) {
  if (!differences.length) {
    notify('There is nothing to restore.');
    return false;
  }
  const warning = await warningOf(differences);
  const answer = await ask(title, [warning, ...notes.map(note => note && h('p', {}, note)), ...describe(differences)],
    [{value: 'restore', text: warning ? 'Restore anyway' : 'Restore', kind: warning ? 'danger' : 'primary'}]);
  if (answer)
    await write(differences);
  return Boolean(answer);
}
