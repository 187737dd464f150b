/* Restoring earlier values, after a summary, and with Undo. `differences` are those of core/events.js. */

import {isEqual} from './bytes.js';
import {ask, notify} from './dialog.js';
import {h} from './dom.js';
import {askForLostTtl, isEtcdLock, readFormerLeases} from './expiry.js';
import {readAll} from './present.js';
import {describe} from './preview.js';
import {isAllowed} from './scope.js';
import {keysText, locksText, reportWritten, withProgressIfMany} from './undo.js';
import {undoWarning} from './undoable.js';
import {writeAll} from './write.js';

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
    await withProgressIfMany('Restoring', changes.length, progress => writeAll(changes, written => {
      done.push(...written);
      progress?.show(`${done.length.toLocaleString()} of ${keysText(changes.length)}`, done.length / changes.length);
    }));
  } catch (error) {
    if (done.length)
      reportWritten('Restored', done, changes.length, false);
    throw error;
  }
  reportWritten('Restored', done, changes.length, true);
}

const warningOf = differences => undoWarning({keys: differences.length,
  bytes: differences.reduce((sum, {key, now}) => sum + key.length + (now?.bytes?.length ?? 0), 0)});

/* What a view shows may be a moment old, as right after a restore. So `now` is read again. */
async function stillDifferent(differences) {
  const present = await readAll(differences.map(({key}) => key));
  return differences.map(difference => ({...difference, now: present.get(difference.key) ?? null}))
    .filter(({old, now}) => old && now ? !isEqual(old.bytes, now.bytes) : old || now);
}

/** Restores one key at once, unless it has changed since it was shown, or the restore could not be undone. */
export async function restore(shown) {
  const differences = await stillDifferent([shown]), isAsShown = differences.length && differences[0].now?.revision === shown.now?.revision;
  await (isAsShown && !await warningOf(differences) ? write(differences) : askToRestore('Restore', differences));
}

/** Restores after a summary, which begins with the texts in `notes`, and in which keys can be left out.
 * Returns whether the user has agreed. */
export async function askToRestore(title, shown, notes = []) {
  const allowed = [];
  for (const difference of shown)
    if (await isAllowed({write: difference.key}))
      allowed.push(difference);
  const differences = await stillDifferent(allowed);
  if (allowed.length < shown.length)
    notes = [...notes, `Your token may not change ${keysText(shown.length - allowed.length)} of this restore.`];
  if (!differences.length) {
    notify(allowed.length < shown.length ? notes.at(-1) : 'There is nothing to restore.');
    return false;
  }
  const warning = await warningOf(differences), leftOut = new Set();
  const content = h('div', {}, warning, notes.map(note => note && h('p', {}, note)),
    describe(differences, differences.length > 1 ? {leftOut} : {}));
  const answer = ask(title, [content],
    [{value: 'restore', text: warning ? 'Restore anyway' : 'Restore', kind: warning ? 'danger' : 'primary'}]);
  const button = content.closest('form').querySelector('[value=restore]');
  content.addEventListener('change', () => { button.disabled = leftOut.size === differences.length; });
  if (!await answer)
    return false;
  await write(differences.filter(difference => !leftOut.has(difference)));
  return true;
}
