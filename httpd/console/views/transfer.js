/* A folder as a file, in the format of `conure-repl export` and `conure-repl import`. */

import {lines, Problem} from '../core/api.js';
import {isEqual, keyOf, readable} from '../core/bytes.js';
import {ask, notify, withProgress} from '../core/dialog.js';
import {download, h} from '../core/dom.js';
import {readEntries} from '../core/entries.js';
import {commonFolder} from '../core/folder.js';
import {readAll} from '../core/present.js';
import {describe} from '../core/restore.js';
import {readableParts} from '../core/scope.js';
import {keysText, offerUndo, skippedText} from '../core/undo.js';
import {writeAll} from '../core/write.js';

const FILE_MAX = 256 << 20; // the page keeps the file and what it replaces in memory

const nameOf = folder => readable(folder) || 'all keys';
const pause = () => new Promise(resolve => setTimeout(resolve, 20)); // until the browser has drawn the page

/* ---- export ---- */

const isEnd = line => 'count' in line && 'more' in line;

/** All lines, as of one moment. The last one shows a reader that nothing is missing. */
async function readLines(folder, at, {signal, show}) {
  const parts = [], prefixes = await readableParts(folder);
  let count = 0;
  for (let after; ;) {
    let end = null;
    for await (const line of lines('/kv', {prefix: prefixes[0], after, at}, {signal}))
      if (isEnd(line))
        end = line;
      else
        parts.push(JSON.stringify(line) + '\n');
    if (!end)
      throw new Problem(0, 'The node’s response ended unexpectedly.');
    count += end.count;
    if (!end.more)
      prefixes.shift();
    if (!prefixes.length)
      return [...parts, JSON.stringify({count, more: false, next: null, revision: end.revision}) + '\n'];
    [after, at] = [end.more ? keyOf(end, 'next') : null, end.revision];
    show(keysText(count));
  }
}

/** Saves the keys that begin with `folder` in a file, perhaps as of the moment `at`. */
export async function exportFolder(folder, {at} = {}) {
  const parts = await withProgress(`Exporting ${nameOf(folder)}`, progress => readLines(folder, at, progress));
  const name = nameOf(folder).replace(/[^\p{L}\p{N}.-]+/gu, '_').replace(/^[._]+|_+$/g, '');
  download(new Blob(parts, {type: 'application/x-ndjson'}), `${name || 'keys'}.ndjson`);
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
    throw new Problem(413, `This file is too large for a browser. Use: conure-repl import ${file.name}`);
  return file;
}

/** The entries with the keys that they will have, or null. The file may come from another folder. */
async function placeEntries(folder, entries) {
  const from = commonFolder([...entries.keys()]), [example] = entries.keys();
  const placed = key => folder + key.slice(from.length);
  if (from.startsWith(folder))
    return entries;
  const answer = await ask('Where do these keys belong?', [
    h('p', {}, 'The keys in this file are not in ', h('strong', {class: 'mono'}, readable(folder)),
      '. The first one is ', h('strong', {class: 'mono'}, readable(example)), '.'),
  ], [
    {value: 'same', text: `Keep the names: ${readable(example)}`},
    {value: 'here', text: `Import into this folder: ${readable(placed(example))}`, kind: 'primary'},
  ]);
  return answer === 'here' ? new Map([...entries].map(([key, bytes]) => [placed(key), bytes])) : answer && entries;
}

/** What the entries change: those of core/restore.js, where `old` is the value in the file. */
async function compare(entries, {signal, show}) {
  const now = await readAll([...entries.keys()], done => {
    signal.throwIfAborted();
    show(`Comparing with the current values: ${keysText(done)}`, done / entries.size);
  });
  return [...entries].map(([key, bytes]) => ({key, old: {bytes}, now: now.get(key) ?? null}))
    .filter(({old, now: present}) => !present || !isEqual(old.bytes, present.bytes));
}

async function confirm(file, {entries, notes, differences}) {
  const same = entries.size - differences.length;
  return await ask(`Import ${file.name}`, [
    notes.length > 0 && h('ul', {class: 'problem'}, notes.map(note => h('li', {}, note))),
    describe(differences, {restored: 'created'}),
    same > 0 && h('p', {}, `${keysText(same)} will be skipped, because the stored value is identical.`),
  ], differences.length ? [{value: 'import', text: `Import ${keysText(differences.length)}`, kind: 'primary'}] : []);
}

/** Writes the changes, and adds them to `done`. Returns the error if there was one. */
function write(differences, done) {
  const changes = differences.map(({key, old, now}) =>
    ({key, bytes: old.bytes, revision: now?.revision ?? 0, before: now}));
  return withProgress('Importing', async ({signal, show}) => {
    let count = 0;
    try {
      await writeAll(changes, written => {
        done.push(...written);
        show(`${(count += written.length).toLocaleString()} of ${keysText(changes.length)}`, count / changes.length);
        signal.throwIfAborted();
      });
      return null;
    } catch (error) {
      return error;
    }
  });
}

async function askToContinue(error, done) {
  return await ask('The import is not complete', [
    h('p', {class: 'problem'}, error.name === 'AbortError' ? 'You stopped the import.' : error.message),
    h('p', {}, `Written so far: ${keysText(done.length)}. You can continue now, or import the same file again later. ` +
      'Keys that were already imported will be skipped.'),
  ], [{value: 'continue', text: 'Continue', kind: 'primary'}]);
}

/** The differences that are left. The outcome of the request that has failed may be unknown. */
async function withoutDone(differences) {
  const entries = new Map(differences.map(({key, old}) => [key, old.bytes]));
  const left = new Set((await withProgress('Importing', progress => compare(entries, progress))).map(({key}) => key));
  return differences.filter(({key}) => left.has(key));
}

async function writeUntilDone(differences) {
  const done = [];
  for (let left = differences; ; left = await withoutDone(left)) {
    const error = await write(left, done);
    if (!error || !await askToContinue(error, done))
      return {done, isComplete: !error};
  }
}

function report({done, isComplete}, count) {
  const kept = isComplete ? count - done.length : 0;
  const text = `Imported: ${isComplete ? keysText(done.length) : `${done.length.toLocaleString()} of ${keysText(count)}`}.` +
    (kept ? ` ${skippedText(kept)}` : '');
  if (done.length)
    offerUndo(text, done);
  else
    notify(text);
}

/** Lets the user choose a file, shows what it changes, and stores its keys. */
export async function importFolder(folder) {
  const file = await chooseFile(folder);
  if (!file)
    return;
  const {entries: found, notes} = await withProgress(`Reading ${file.name}`, async () => {
    await pause();
    return readEntries(new Uint8Array(await file.arrayBuffer()));
  });
  const entries = await placeEntries(folder, found);
  if (!entries)
    return;
  const differences = await withProgress(`Reading ${file.name}`, progress => compare(entries, progress));
  if (await confirm(file, {entries, notes, differences}))
    report(await writeUntilDone(differences), differences.length);
}
