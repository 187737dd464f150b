/* A folder as a file, in the format of `conure-repl export` and `conure-repl import`. */

import {lines, Problem} from '../core/api.js';
import {isEqual, keyOf, readable} from '../core/bytes.js';
import {ask, notify, withProgress} from '../core/dialog.js';
import {download, h} from '../core/dom.js';
import {commandFor, readEntries} from '../core/entries.js';
import {revisionAt} from '../core/events.js';
import {leasesOf} from '../core/expiry.js';
import {planImport} from '../core/plan.js';
import {readAll} from '../core/present.js';
import {describe} from '../core/preview.js';
import {readableParts} from '../core/scope.js';
import {keysText, reportWritten} from '../core/undo.js';
import {checkSizes, writeAll} from '../core/write.js';
import {askForPlace, fileNameOf} from './placing.js';

const FILE_MAX = 256 << 20; // the page keeps the file and what it replaces in memory

const nameOf = folder => readable(folder) || 'all keys';
const pause = () => new Promise(resolve => setTimeout(resolve, 20)); // until the browser has drawn the page

/* ---- export ---- */

const isEnd = line => 'count' in line && 'more' in line;

/** Completes the lines of the keys that expire: `expiring` has their {lease} by the index in `parts`. As in the shell, there is no
 * `ttl` if the token may not read the lease, or if the lease has ended since a moment in the past. */
async function addExpiry(parts, expiring, isPast) {
  for (const [index, {id, remaining_s: left, isEnded}] of await leasesOf(expiring)) {
    const ttl = left !== undefined || isEnded && !isPast ? `,"ttl":${Math.max(1, Math.ceil(left ?? 0))}` : '';
    parts[index] = `${parts[index].slice(0, -2)},"lease":${id}${ttl}}\n`;
  }
}

/** All lines, as of one moment. The last one shows a reader that nothing is missing. */
async function readLines(folder, moment, {signal, show}) {
  const parts = [], expiring = new Map(), prefixes = await readableParts(folder);
  let at = moment && await revisionAt(moment, folder); // a node lists leases only at a revision, not at a time
  for (let after; prefixes.length; show(keysText(parts.length))) {
    let end = null;
    for await (const {lease, ...line} of lines('/kv', {prefix: prefixes[0], after, at, leases: true}, {signal})) {
      if (lease)
        expiring.set(parts.length, {lease});
      if (isEnd(line))
        end = line;
      else
        parts.push(JSON.stringify(line) + '\n');
    }
    if (!end)
      throw new Problem(0, 'The node’s response ended unexpectedly.');
    if (!end.more)
      prefixes.shift();
    [after, at] = [end.more ? keyOf(end, 'next') : null, end.revision];
  }
  await addExpiry(parts, expiring, Boolean(moment));
  return [...parts, JSON.stringify({count: parts.length, more: false, next: null, revision: at}) + '\n'];
}

/** Saves the keys that begin with `folder` in a file, perhaps as of the moment `at`. */
export async function exportFolder(folder, {at} = {}) {
  const parts = await withProgress(`Exporting ${nameOf(folder)}`, progress => readLines(folder, at, progress));
  download(new Blob(parts, {type: 'application/x-ndjson'}), `${fileNameOf(folder)}.ndjson`);
  notify(`Exported: ${keysText(parts.length - 1)}.`);
}

/* ---- import ---- */

async function chooseFile(folder) {
  const input = h('input', {type: 'file', id: 'import-file', required: true});
  const answer = await ask(`Import into ${nameOf(folder)}`, [h('label', {for: 'import-file'}, 'File'), input,
    h('p', {class: 'hint'}, 'You can import an export from the console or conure-repl, the output of ',
      h('code', {}, 'etcdctl get -w json'), ' or ', h('code', {}, 'consul kv export'), ', or a CSV file with the header ',
      h('code', {}, 'key,value'), '. You can review the changes before anything is written.')],
  [{value: 'read', text: 'Continue', kind: 'primary'}]);
  if (!answer)
    return null;
  const [file] = input.files;
  if (file.size > FILE_MAX)
    throw new Problem(413, `This file is too large for a browser. Use “${commandFor(file.name)}”.`);
  return file;
}

async function confirm(file, {changes, same, notes}) {
  return await ask(`Import ${file.name}`, [
    notes.length > 0 && h('ul', {class: 'problem'}, notes.map(note => h('li', {}, note))),
    describe(changes.map(change => ({key: change.key, old: change, now: change.before})), {restored: 'created', same}),
  ], changes.length ? [{value: 'import', text: `Import ${keysText(changes.length)}`, kind: 'primary'}] : []);
}

async function askToContinue(error, done) {
  return await ask('The import is not complete', [
    h('p', {class: 'problem'}, error.name === 'AbortError' ? 'You stopped the import.' : error.message),
    h('p', {}, `Written so far: ${keysText(done.length)}. You can continue now, or import the same file again later. ` +
      'Keys that were already imported will be skipped.'),
  ], [{value: 'continue', text: 'Continue', kind: 'primary'}]);
}

/** The changes that are left. The request that has failed may have been applied: then its changes are added to `done`. */
async function withoutDone(changes, done) {
  const known = new Set(done.map(({key}) => key)), open = changes.filter(({key}) => !known.has(key)), left = [];
  const present = await readAll(open.map(({key}) => key));
  for (const change of open) {
    const stored = present.get(change.key);
    if (stored && stored.revision !== change.revision && isEqual(stored.bytes, change.bytes))
      done.push({...change, written: stored.revision});
    else
      left.push(change);
  }
  return left;
}

async function writeUntilDone(changes) {
  const done = [];
  const write = isFirst => withProgress('Importing', async ({show}) => {
    if (isFirst)
      await checkSizes(changes);
    await writeAll(isFirst ? changes : await withoutDone(changes, done), written => {
      done.push(...written);
      show(`${done.length.toLocaleString()} of ${keysText(changes.length)}`, done.length / changes.length);
    });
  });
  for (let isFirst = true; ; isFirst = false) {
    try {
      await write(isFirst);
      return reportWritten('Imported', done, changes.length, true);
    } catch (error) {
      if (!done.length && error.status >= 400 && error.status < 500) // the node would refuse it again
        throw error;
      if (error.status === 401 || !await askToContinue(error, done))
        return reportWritten('Imported', done, changes.length, false);
    }
  }
}

/** Lets the user choose a file, shows what it changes, and stores its keys. */
export async function importFolder(folder) {
  const file = await chooseFile(folder);
  if (!file)
    return;
  const {entries, notes} = await withProgress(`Reading ${file.name}`, async () => {
    await pause();
    return readEntries(new Uint8Array(await file.arrayBuffer()), file.name);
  });
  const placed = await askForPlace(folder, [...entries.keys()], file.name);
  if (!placed)
    return;
  const plan = await withProgress(`Reading ${file.name}`, ({signal, show}) =>
    planImport(new Map([...entries].map(([key, entry]) => [placed(key), entry])), count => {
      signal.throwIfAborted();
      show(`Comparing with the current values: ${keysText(count)}`, count / entries.size);
    }));
  if (await confirm(file, {...plan, notes: [...notes, ...plan.notes]}))
    await writeUntilDone(plan.changes);
}
