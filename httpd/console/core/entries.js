/* The keys and values in a file that people bring: an export, the answers of GET /kv, what etcd and Consul print, or CSV. These
 * are the formats of `conure-repl import`, so that files can be exchanged (repl/commands/import/import_json.c). */

import {Problem} from './api.js';
import {bytesOf, bytesOfKey, keyOf, orderOf, readable, textOfBytes} from './bytes.js';
import {readCsv} from './csv.js';
import {keysText} from './undo.js';

const KEY_MAX = 1024; // bytes

const plain = {etcd: ['create_revision', 'mod_revision'], consul: ['flags', 'Flags']}; // the fields of programs that write base64
const expiring = ['ttl', 'lease', 'Session'], flags = plain.consul;
const known = new Set(['key', 'key_base64', 'value', 'value_base64', 'Key', 'Value', 'revision', 'time', 'version', 'LockIndex',
  'CreateIndex', 'ModifyIndex', ...plain.etcd, ...expiring, ...flags]);

/** What is wrong with the file, for the user. */
const problem = message => new Problem(400, message);
const problemAt = (text, at, message) => problem(`Line ${text.slice(0, at).split(/\r\n?|\n/).length}: ${message}`);

/* ---- text ---- */

/** The text of a file. Windows also saves UTF-16, with a mark at the beginning. */
function decode(bytes) {
  const isUtf16 = {'255 254': 'utf-16le', '254 255': 'utf-16be'}[bytes.slice(0, 2).join(' ')];
  const text = isUtf16 ? new TextDecoder(isUtf16).decode(bytes) : textOfBytes(bytes);
  if (text === null)
    throw problem('This file is not valid UTF-8 text. Save it again with the encoding UTF-8.');
  return text.replace(/^\ufeff/, '');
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

/** The end of the object or list that begins at `at`, or -1. */
function endOfValue(text, at) {
  const marks = /["{}[\]]/g;
  let depth = 0;
  do {
    marks.lastIndex = at;
    const found = marks.exec(text);
    if (!found)
      return -1;
    at = found[0] === '"' ? endOfString(text, found.index) + 1 : found.index + 1;
    depth += '{['.includes(found[0]) ? 1 : '}]'.includes(found[0]) ? -1 : 0;
  } while (depth && at);
  return at || -1;
}

/** The objects in the file, with their places. They may be in lists, or in an answer of etcd, with line breaks anywhere. */
function* objects(text) {
  const gap = /[\s,]*/y;
  let lists = 0;
  for (let at = 0, end; ; at = end) {
    gap.lastIndex = at;
    gap.exec(text);
    at = gap.lastIndex;
    end = text[at] === '{' ? endOfValue(text, at) : at + 1;
    lists += text[at] === '[' ? 1 : text[at] === ']' ? -1 : 0;
    if (end < 0 || at === text.length && lists > 0)
      throw problemAt(text, at, 'the file ends before the end of this object or list.');
    if (at === text.length)
      return;
    if (text[at] === '{')
      yield* objectsOf(text, at, end);
    else if (!'[]'.includes(text[at]) || lists < 0)
      throw problemAt(text, at, 'expected a JSON object.');
  }
}

function* objectsOf(text, at, end) {
  let object;
  try {
    object = JSON.parse(text.slice(at, end));
  } catch {
    throw problemAt(text, at, 'this is not valid JSON.');
  }
  for (const entry of [object.kvs ?? []].flat())
    yield {object: Object(entry), at};
  yield {object, at};
}

const isNothing = value => [undefined, null, false, 0, '', '0'].includes(value);
const firstOf = (object, ...names) => object[names.find(name => object[name] !== undefined && object[name] !== null)];

/** The field as our API writes it: {[name]: text} or {[name_base64]: ...}. */
function fieldOf(object, name, isBase64) {
  const text = firstOf(object, name, name[0].toUpperCase() + name.slice(1)), encoded = firstOf(object, `${name}_base64`);
  if (text !== undefined && encoded !== undefined)
    throw problem('the object has two keys or two values.');
  if (typeof (text ?? encoded ?? '') !== 'string')
    throw problem('the key and the value must be strings.');
  return isBase64 ? {[`${name}_base64`]: text} : {[name]: text, [`${name}_base64`]: encoded};
}

function entryOf(object) {
  const isEtcd = plain.etcd.some(name => name in object), isConsul = plain.consul.some(name => name in object);
  const key = fieldOf(object, 'key', isEtcd), value = fieldOf(object, 'value', isEtcd || isConsul);
  const hasValue = Object.values(value).some(text => text !== undefined);
  if (!hasValue && !isEtcd && !isConsul)
    throw problem('the value is missing.');
  return {key: keyOf(key), bytes: bytesOf(value, 'value'), hasValue: hasValue || isConsul};
}

function readJson(text, {add, note, warn}) {
  let more = null, last = '', hasEnd = false, hasValue = false;
  for (const {object, at} of objects(text)) {
    if (isNothing(firstOf(object, 'key', 'key_base64', 'Key'))) {
      if (!('count' in object || 'header' in object))
        throw problemAt(text, at, 'the key is missing: expected {"key":"...","value":"..."}');
      hasEnd = true;
      more = object.more ? last : null;
      continue;
    }
    try {
      const entry = entryOf(object);
      hasValue ||= entry.hasValue;
      last = entry.key;
      more = more !== null && orderOf(last) <= orderOf(more) ? more : null; // the next page of the list
      add(entry);
    } catch (error) {
      throw problemAt(text, at, error instanceof SyntaxError ? 'the key or the value is not valid base64.'
        : error.message);
    }
    const other = Object.keys(object).find(name => !known.has(name));
    note('had a lease or TTL, but will not expire after the import', expiring.some(name => !isNothing(object[name])));
    note('had flags, which will not be imported', flags.some(name => !isNothing(object[name])));
    note(`had a field that will not be imported: ${other}`, other !== undefined);
  }
  if (last && !hasValue)
    throw problem('This file contains keys but no values. Export the keys again without --keys-only.');
  if (more !== null)
    warn(`This file contains only part of a list: the keys after ${readable(more)} are missing.`);
  else if (!hasEnd && text.startsWith('{') && !/[\r\n]$/.test(text))
    warn('The file does not end with a line break, so it may be truncated and some keys may be missing.');
}

/* ---- both ---- */

/** Returns {entries, notes}: a Map from each key to its value, and what the user should know. If a key occurs twice, the last
 * value remains. */
export function readEntries(bytes) {
  const entries = new Map(), losses = new Map(), warnings = [], text = decode(bytes);
  const add = ({key, bytes: value}) => {
    if (!key || key.length > KEY_MAX && bytesOfKey(key).length > KEY_MAX)
      throw problem(key ? `the key is too long: ${readable(key).slice(0, 60)}…` : 'the key is empty.');
    entries.set(key, value);
  };
  const note = (loss, isTrue) => isTrue && losses.set(loss, (losses.get(loss) ?? 0) + 1);
  if (!text.trim())
    throw problem('This file is empty.');
  if (/^\s*[{[]/.test(text))
    readJson(text, {add, note, warn: warning => warnings.push(warning)});
  else
    readCsv(text, add, (at, message) => problemAt(text, at, message));
  if (!entries.size)
    throw problem('There are no keys in this file.');
  return {entries, notes: [...warnings, ...[...losses].map(([loss, count]) => `${keysText(count)} ${loss}.`)]};
}
