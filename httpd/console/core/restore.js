/* Restoring earlier values, after a summary, and with Undo. `differences` are those of core/events.js. */

import {readable} from './bytes.js';
import {ask, notify} from './dialog.js';
import {showDifference} from './diff.js';
import {h} from './dom.js';
import {askForLostTtl, readFormerLeases} from './expiry.js';
import {keysText, offerUndo, skippedText} from './undo.js';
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

/** What would happen: a summary, and a list of the keys. `names` may have other words for what happens to them. */
export const describe = (differences, names = {}) => [summaryOf(differences, names), listOf(differences)];

/* A deleted key joins its lease again. If that has ended, the user decides. */
async function leasesOfDeleted(differences) {
  const leases = await readFormerLeases(differences.filter(({old, now}) => old && !now)
    .map(({key, old}) => ({key, revision: old.revision})));
  const ended = [...leases.keys()].filter(key => leases.get(key).isEnded);
  const chosen = ended.length > 0 && await askForLostTtl();
  ended.forEach(key => leases.set(key, chosen));
  return leases;
}

/* Restores `old`, where the key is still `now`. A key that exists keeps its present expiry. */
async function write(differences) {
  const leases = await leasesOfDeleted(differences);
  const done = await writeAll(differences.map(({key, old, now}) =>
    ({key, bytes: old?.bytes ?? null, revision: now?.revision ?? 0, lease: leases.get(key), before: now})));
  const kept = differences.length - done.length;
  const text = `Restored: ${keysText(done.length)}.` + (kept ? ` ${skippedText(kept)}` : '');
  if (done.length)
    offerUndo(text, done);
  else
    notify(text);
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
