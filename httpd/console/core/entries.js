/* The keys and values in a file that people bring: an export, the answers of GET /kv, what etcd and Consul print, or CSV. The
 * rules are those of `conure-repl import` (repl/commands/import/import_read.c), which also reads the files that need an option
 * or another parser. tests/system/console/test_import_rules.py compares the two. */

import {Problem} from './api.js';
import {orderOf, readable} from './bytes.js';
import {readCsv} from './csv.js';
import {entryOf, fromBase64, identify, isFilled} from './exported.js';
import {plural} from './units.js';

const SETTINGS = /\.(json|ya?ml|env|properties)$|^\.env\./i; // names of files that may have settings
const EXPORT = /\.(ndjson|jsonl)$/i;

/** What is wrong with the file, for the user. */
const problem = message => new Problem(400, message);

/** The command that imports the file with this name. */
export function commandFor(name, option = '') {
  const word = /^[\w.][\w.-]*$/.test(name) ? name : `'./${name.replaceAll("'", "'\\''")}'`;
  return `conure-repl import ${word} ${option}`.trim();
}

/** The text of a file. Windows also saves UTF-16, with a mark at the beginning. */
function decode(bytes, name) {
  const encoding = {'255 254': 'utf-16le', '254 255': 'utf-16be'}[bytes.slice(0, 2).join(' ')] ?? 'utf-8';
  try {
    return new TextDecoder(encoding, {fatal: true}).decode(bytes);
  } catch {
    throw problem('This file is not valid UTF-8 text. If it is text, save it again with the encoding UTF-8. ' +
      `For a backup, use “${commandFor(name)}”.`);
  }
}

/* ---- JSON ---- */

function endOfString(text, at) {
  for (let end = at; ;) {
    end = text.indexOf('"', end + 1);
    let slashes = 0;
    while (text[end - 1 - slashes] === '\\')
      slashes++;
    if (end < 0 || slashes % 2 === 0)
      return end;
  }
}

/** The end of the object that begins at `at`, or -1, and the number of its members. */
function measure(text, at) {
  const marks = /["{}[\]:]/g;
  let depth = 0, members = 0;
  do {
    marks.lastIndex = at;
    if (!marks.test(text))
      return {end: -1};
    const mark = text[marks.lastIndex - 1];
    at = mark === '"' ? endOfString(text, marks.lastIndex - 1) + 1 : marks.lastIndex;
    depth += '{['.includes(mark) ? 1 : '}]'.includes(mark) ? -1 : 0;
    members += Number(mark === ':' && depth === 1);
  } while (depth && at);
  return {end: at || -1, members};
}

function parse(text, at, fail) {
  const {end, members} = measure(text, at);
  if (end < 0)
    throw fail(at, 'the file ends before the end of this object or list.');
  let object;
  try {
    object = JSON.parse(text.slice(at, end).replace(/("lease"\s*:\s*)(\d{16,})(?![\d.eE])/g, '$1"$2"')); // too large for a number
  } catch {
    throw fail(at, 'this is not valid JSON.');
  }
  if (Object.keys(object).length < members)
    throw fail(at, 'a member occurs twice in this object.');
  return {object, end};
}

/** The objects in the file: {object, at, place}. The place is 'line', 'list', or 'kvs' in an answer of etcd. */
function* objects(text, fail) {
  const gap = /[ \t\r\n,]+|\/\/[^\r\n]*/y;
  let lists = 0;
  for (let at = 0; at < text.length;) {
    gap.lastIndex = at;
    if (gap.test(text)) {
      at = gap.lastIndex;
    } else if (text[at] === '{') {
      const {object, end} = parse(text, at, fail);
      for (const entry of Array.isArray(object.kvs) ? object.kvs : [])
        yield {object: Object(entry), at, place: 'kvs'};
      yield {object, at, place: lists ? 'list' : 'line'};
      at = end;
    } else if (text[at] === '[' || text[at] === ']' && lists) {
      lists += text[at++] === '[' ? 1 : -1;
    } else {
      throw fail(at, 'expected a JSON object.');
    }
  }
  if (lists)
    throw fail(text.length, 'the file ends before the end of this object or list.');
}

/** Checks what only the whole file shows. */
function checkEnd(text, name, seen) {
  if (seen.count && !seen.last)
    throw problem('This file has the number of the keys, but none of them.');
  if (seen.more)
    throw problem(`This file contains only part of a list: the keys after ${readable(seen.last)} are missing.`);
  if (seen.last && !seen.value)
    throw problem('This file contains keys but no values. Export the keys again without --keys-only.');
  if (seen.isSelection && !/[\r\n]$/.test(text))
    throw problem('The last line is incomplete, so there may have been more keys. If there were not, end the file with a line break.');
  if (seen.base64 && !seen.text)
    throw problem('This file can be read in two ways, because all its values are valid base64. To decode them, use ' +
      `“${commandFor(name, '--format consul')}”. To store them as they are, use --format export.`);
}

/** Returns whether the file consists of lines that no end follows. */
function readJson(text, name, {add, note, recognize, fail}) {
  const seen = {last: '', consulKeys: new Set()};
  const take = (object, at, place) => {
    if (place === 'list' || seen.object) // settings are one object
      recognize();
    seen.object = true;
    const {form, isKey, unknown, isPlain} = identify(object), entry = isKey && entryOf(object, form);
    if (place === 'kvs' && form !== 'etcd')
      throw problem('this entry of "kvs" is not one of etcd.');
    if (place === 'kvs' || !isPlain && unknown === undefined)
      recognize();
    if (unknown !== undefined && !(isKey && EXPORT.test(name)))
      throw problem(`an export has no member "${unknown}" of this type.` +
        (isKey ? ' To leave it out, let the name of the file end with .ndjson.' : ''));
    if (form === 'error')
      throw problem(`this is an error response, which was saved instead of keys: ${object.detail ?? object.message}`);
    seen.isSelection = isKey && place === 'line';
    if (!entry) {
      seen.count ||= isFilled(object.count);
      seen.more ||= object.more;
      return null;
    }
    if (form === 'consul' && seen.consulKeys.has(entry.key))
      throw problem(`the key ${readable(entry.key)} occurs again.`);
    if (form === 'consul')
      seen.consulKeys.add(entry.key);
    seen.plain ||= isPlain;
    if (seen.plain && seen.consulKeys.size)
      throw problem(`only some entries have Consul’s "flags". If all values are in base64, use “${commandFor(name, '--format consul')}”.`);
    seen.value ||= entry.hasValue;
    seen.text ||= !isPlain || place !== 'list' || !fromBase64(object.value ?? object.Value);
    seen.base64 ||= entry.bytes.length > 0;
    if (!seen.more || orderOf(entry.key) > orderOf(seen.last)) // the next page completes a list
      [seen.last, seen.more] = [entry.key, false];
    if (isFilled(object.flags ?? object.Flags))
      note('Consul’s flags, which will not be imported');
    if (unknown !== undefined)
      note(`a member that will not be imported: ${unknown}`);
    return entry;
  };
  for (const {object, at, place} of objects(text, fail)) {
    let entry;
    try {
      entry = take(object, at, place);
    } catch (error) {
      throw error instanceof Problem ? fail(at, error.message) : error;
    }
    if (entry)
      add(entry, at);
  }
  checkEnd(text, name, seen);
  return seen.isSelection;
}

/* ---- both ---- */

/** Returns {entries, notes}: a Map from each key to {bytes, expiry} (exported.js), and what the user should know. If a key
 * occurs twice, the last value remains. */
export function readEntries(bytes, name = '') {
  const entries = new Map(), losses = new Map(), text = decode(bytes, name), [first] = text.match(/[^ \t\r\n]/) ?? [];
  let isRecognized = false, isSelection = false;
  const fail = (at, message) => problem(`Line ${text.slice(0, at).split(/\r\n?|\n/).length}: ${message}`);
  const sink = {
    add(entry, at) {
      if (!entry.key)
        throw fail(at, 'the key is empty.');
      entries.set(entry.key, entry);
    },
    note: loss => losses.set(loss, (losses.get(loss) ?? 0) + 1),
    recognize() { isRecognized = true; },
    fail,
  };
  if (!first)
    throw problem('This file is empty.');
  const isJson = '{[/'.includes(first);
  try {
    isSelection = isJson ? readJson(text, name, sink) : readCsv(text, sink);
  } catch (error) {
    if (isRecognized || !(error instanceof Problem))
      throw error;
    throw problem('The console imports only exports, and CSV with the header key,value. For settings in JSON, YAML, .env or ' +
      `Java properties, and for a backup, use “${commandFor(name)}”, whose option --prefix names a folder. ` +
      'Convert TOML and INI to JSON or YAML first.' +
      (first === '{' ? ` If the file is an export, it has an error. ${error.message}` : ''));
  }
  if (SETTINGS.test(name) && !(isJson && isRecognized) && entries.size)
    throw problem(`By its name, this file may contain settings. If it does, use “${commandFor(name)}”. ` +
      `If it lists keys and their values, let its name end with ${isJson ? '.ndjson' : '.csv'}.`);
  if (!entries.size)
    throw problem('There are no keys in this file.');
  return {entries, notes: [
    ...isSelection ? ['The file does not end like an export, so its lines are taken as a selection.'] : [],
    ...[...losses].map(([loss, count]) => `${plural(count, 'key has', 'keys have')} ${loss}.`),
  ]};
}
