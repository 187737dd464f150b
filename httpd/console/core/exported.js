/* Tells which program has written a JSON object of an export, and reads its key. An object has the form of a program only
 * if that program writes each of its members, with a value of that type. repl/commands/import/import_object.c does the same. */

import {Problem} from './api.js';
import {keyOfBytes, keyOfText} from './bytes.js';
import {secondsOf} from './expiry.js';

/** @typedef {Record<string, any>} Members */

const TEXT = 'string', NUMBER = 'number', EITHER = 'number string'; // etcd's HTTP API has numbers in quotes
const ofKeys = {key: TEXT, Key: TEXT, value: TEXT, Value: TEXT, lease: EITHER, ttl: EITHER};
const ofEnds = {count: EITHER, more: 'boolean'};

/** @type {Record<string, Record<string, string>>} */
const forms = {
  conuredb: {...ofKeys, key_base64: TEXT, value_base64: TEXT, revision: NUMBER, create_revision: EITHER, version: EITHER, time: EITHER},
  etcd: {...ofKeys, create_revision: EITHER, mod_revision: EITHER, version: EITHER},
  consul: {...ofKeys, flags: EITHER, Flags: EITHER, Session: TEXT, LockIndex: NUMBER, CreateIndex: NUMBER, ModifyIndex: NUMBER},
  end: {...ofEnds, next: TEXT, next_base64: TEXT, revision: NUMBER},
  etcdEnd: {...ofEnds, header: 'object', kvs: 'object'},
};

const encoder = new TextEncoder();
const problem = (/** @type {string} */ message) => new Problem(400, message);
const isGiven = (/** @type {unknown} */ value) => value !== undefined && value !== null;

/** @param {any} value */
export const isFilled = value => Boolean(value) && value !== '0';

/** The bytes, or null. Like etcd and Consul, this skips line breaks, but no other spaces.
 * @param {string} text */
export function fromBase64(text) {
  try {
    return /[ \t\f]/.test(text) ? null : /** @type {any} */ (Uint8Array).fromBase64(text, {lastChunkHandling: 'strict'});
  } catch {
    return null;
  }
}

/** @param {Members} object */
function formOf(object) {
  if (isGiven(object.key ?? object.Key ?? object.key_base64))
    return isGiven(object.mod_revision) ? 'etcd' : 'flags' in object || 'Flags' in object ? 'consul' : 'conuredb';
  if (isGiven(object.header?.cluster_id))
    return 'etcdEnd';
  if (isGiven(object.count) && isGiven(object.more))
    return 'end';
  const isError = typeof (object.title ? object.status : object.code) === 'number' && isGiven(object.detail ?? object.message);
  return isError ? 'error' : null;
}

/** `unknown` is a member that the form lacks. A plain object has no member by which one could tell a program.
 * @param {Members} object */
export function identify(object) {
  const form = formOf(object);
  if (!form)
    throw problem('the key is missing: expected {"key":"...","value":"..."}');
  const members = forms[form], isKnown = (/** @type {string} */ name) =>
    Object.hasOwn(members, name) && (object[name] === null || members[name].includes(typeof object[name]));
  return {
    form,
    isKey: Boolean(members?.key),
    unknown: members && Object.keys(object).find(name => !isKnown(name)),
    isPlain: (form === 'conuredb' || form === 'end') && !isGiven(object.revision ?? object.key_base64 ?? object.value_base64),
  };
}

/** The text or the decoded bytes of the one member that is given, or undefined.
 * @param {unknown[]} members the last one is always in base64
 * @param {boolean} isBase64 */
function fieldOf(members, isBase64) {
  const [text, other] = members.filter(isGiven);
  if (other !== undefined)
    throw problem('the object has two keys or two values.');
  if (text === undefined)
    return undefined;
  if (typeof text !== 'string' || !/** @type {any} */ (text).isWellFormed())
    throw problem('the key and the value must be strings of valid Unicode.');
  const field = isBase64 || isGiven(members.at(-1)) ? fromBase64(text) : text;
  if (field === null)
    throw problem('the key or the value is not valid base64.');
  return field;
}

/** `expiry` is null for a permanent key. Its `ttl_s` and its lease's `id` are there if the file has them.
 * @param {Members} object
 * @param {string} form */
export function entryOf(object, form) {
  const key = fieldOf([object.key, object.Key, object.key_base64], form === 'etcd');
  const value = fieldOf([object.value, object.Value, object.value_base64], form !== 'conuredb');
  if (value === undefined && form === 'conuredb')
    throw problem('the value is missing.');
  const {ttl, lease, Session: session} = object;
  const seconds = isGiven(ttl) ? secondsOf(typeof ttl === 'object' ? '' : String(ttl)) : undefined;
  if (seconds === null)
    throw problem('"ttl" must be a duration from 1s to 8784h (366 days), such as 30 or "30s".');
  return {
    key: typeof key === 'string' ? keyOfText(key) : keyOfBytes(key),
    bytes: typeof value === 'object' ? value : encoder.encode(value),
    hasValue: value !== undefined || form === 'consul',
    expiry: seconds || isFilled(lease) || isFilled(session) ? {id: lease?.toString(), ttl_s: seconds} : null,
  };
}
