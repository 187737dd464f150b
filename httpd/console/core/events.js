/* The history of all keys: which changes were made, and what is different since a moment (GET /watch). */

import {getJson, list, Problem, send, textLines} from './api.js';
import {bytesOf, isEqual, keyOf} from './bytes.js';
import {readableParts} from './scope.js';

const UNAVAILABLE = ': unavailable: '; // the last line if the node no longer learns of changes
const FIRST_PART = 16; // revisions; each of them may have a thousand changes

/** The id of an event may begin with the tag of its cluster (proto/contracts/event_id.h). */
export const revisionOf = id => Number(id.length > 20 ? id.slice(12) : id);

/* The key and the values are decoded when they are needed: of thousands of changes, people see the last ones. */
function changeOf(kind, data) {
  const hasValue = record => 'value' in record || 'value_base64' in record;
  const valueOf = record => hasValue(record) ? bytesOf(record, 'value') : null;
  return {
    get key() { return keyOf(data); },
    revision: data.revision,
    time: data.time ? new Date(data.time) : null,
    author: data.author,
    isDeleted: kind === 'delete',
    isExpired: Boolean(data.expired),
    get bytes() { return valueOf(data); },
    previous: data.previous && {revision: data.previous.revision, get bytes() { return valueOf(data.previous); }},
  };
}

/* Calls the function for each change, the oldest first: {key, revision, time, author, isDeleted, isExpired, bytes, previous}.
 * `previous` is {revision, bytes}, or null if the key did not exist. `query` may have prefix, from, until, event,
 * authors and keys_only. Returns the revision up to which there are no further changes. */
async function readWatch(query, fn, {signal} = {}) {
  const response = await send('GET', '/watch', {signal, query: {until: 'now', times: true, previous: true, ...query}});
  let id = '', kind = '', reached = 0;
  for await (const line of textLines(response)) {
    if (line.startsWith('id: ')) {
      id = line.slice(4);
    } else if (line.startsWith('event: ')) {
      kind = line.slice(7);
    } else if (line.startsWith('data: ')) {
      const data = JSON.parse(line.slice(6));
      if (kind === 'gone')
        throw new Problem(410, 'The requested changes are no longer in this node’s history.', data);
      fn(changeOf(kind, data));
      id = '';
    } else if (line.startsWith(UNAVAILABLE)) {
      throw new Problem(503, line.slice(UNAVAILABLE.length));
    } else if (!line && id) {
      reached = revisionOf(id); // an id without an event
    }
  }
  if (!reached)
    throw new Problem(0, 'The node’s response ended unexpectedly.');
  return reached;
}

/** The same for all that the token may read of the prefix. */
export async function readChanges(query, fn, options) {
  const parts = query.key ? [undefined] : await readableParts(query.prefix ?? ''), changes = [];
  if (parts.length === 1)
    return readWatch({...query, prefix: parts[0]}, fn, options);
  let until = query.until ?? 'now';
  for (const prefix of parts)
    if (until === 'now' || until >= query.from) // otherwise, the first part has shown that there is no new revision
      until = await readWatch({...query, prefix, until}, change => changes.push(change), options);
  changes.sort((a, b) => a.revision - b.revision).forEach(change => fn(change));
  return until;
}

/** The same back from the present, or from query.until, in parts that become larger: {changes, until}, where `until` is the last revision of
 * the part. So the latest changes are found at once, however long the history is. */
export async function* readBackwards(query, options) {
  const {oldest_revision: oldest, applied_index: applied} = await getJson('/status');
  let until = query.until ?? applied, size = FIRST_PART, first = oldest + 1; // the state of the oldest revision is known, not its changes
  do {
    const changes = [], from = Math.max(first, until - size + 1);
    try {
      if (from <= until)
        await readChanges({...query, from, until}, change => changes.push(change), options);
    } catch (error) {
      if (error.status !== 410)
        throw error;
      first = Math.max(error.fields.oldest_revision, from + 1); // the node has deleted the others meanwhile
      continue;
    }
    yield {changes, until};
    [until, size] = [from - 1, 4 * size];
  } while (until >= first);
}

/** The first change from a revision on, or null. */
export async function firstChange(from, prefix = '') {
  const enough = new AbortController();
  let first = null;
  const take = change => {
    first ??= change;
    enough.abort();
  };
  try {
    await readWatch({from, prefix, keys_only: true}, take, {signal: enough.signal});
  } catch (error) {
    if (error.name !== 'AbortError')
      throw error;
  }
  return first;
}

/** The revision of a moment, which is a revision or a time. */
export async function revisionAt(at, prefix = '') {
  if (/^\d+$/.test(at)) {
    if (Number(at) > (await getJson('/status')).applied_index)
      throw new Problem(503, `This node has not reached revision ${at}.`);
    return Number(at);
  }
  const [part] = await readableParts(prefix);
  return (await list('/kv', {prefix: part, count_only: true, limit: 1, at})).revision;
}

const isSame = (a, b) => a && b && (a.revision === b.revision || (a.bytes && b.bytes && isEqual(a.bytes, b.bytes)));

/** Returns {revision, read()}. Each read returns the keys that are different now, of {prefix} or {key}: {key, old, now, isExpired,
 * time, firstTime}. `old` and `now` are {revision, bytes}, or null if there was or is no such key. The times are those of its last
 * and first change. */
export function differencesSince(revision, where, options) {
  const found = new Map();
  let reached = revision;
  return {revision, async read() {
    reached = await readChanges({...where, from: reached + 1}, change => {
      const {key, isExpired, time} = change;
      const {old, firstTime} = found.get(key) ?? {old: change.previous, firstTime: time};
      found.set(key, {key, old, now: change.isDeleted ? null : change, isExpired, time, firstTime});
    }, options);
    return [...found.values()].filter(({old, now}) => (old || now) && !isSame(old, now));
  }};
}
