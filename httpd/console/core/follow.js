/* Keeps a view current. Each second, a short request asks the node which of the view's keys have changed, so an idle folder
 * is not read again, however large it is and however busy the rest of the store is. */

import {send, textLines, writes} from './api.js';
import {keyOf} from './bytes.js';
import {revisionOf} from './events.js';
import {DONE, every} from './live.js';
import {readableParts} from './scope.js';

const POLL_MS = 1000; // leaves another second for reading and drawing
const CHANGES_MAX = 500; // beyond this, reading the view again is cheaper than reading the changes

/** @typedef {{prefix?: string, key?: string, event?: string}} Where */

/** The keys that have changed after the id of an event, or null if any may have, and the id to continue with.
 * @param {Where} where
 * @param {string} after empty: unknown
 * @returns {Promise<{keys: string[] | null, id: string}>} */
async function changedKeys(where, after) {
  const query = {...where, until: 'now', keys_only: true}, keys = [];
  const response = await send('GET', '/watch', {query, headers: after ? {'Last-Event-ID': after} : {}}).catch(error => {
    if (!after || error.status !== 410) // the history was trimmed, or the node belongs to another cluster
      throw error;
  });
  if (!response)
    return changedKeys(where, '');
  const isBehind = Number(response.headers.get('X-Conure-Applied-Index')) < revisionOf(after);
  let id = '';
  for await (const line of textLines(response)) {
    if (isBehind || keys.length > CHANGES_MAX || line === 'event: gone')
      return changedKeys(where, '');
    if (line.startsWith('data: '))
      keys.push(keyOf(JSON.parse(line.slice(6))));
    if (line)
      id = line.startsWith('id: ') ? line.slice(4) : ''; // only a complete response ends with an id
  }
  return {keys: after && id ? keys : null, id};
}

/** The same for all that the token may read of them. The id is the earliest one, so no change is missed.
 * @param {Where} where
 * @param {string} after */
async function changedReadableKeys(where, after) {
  if (where.prefix === undefined)
    return changedKeys(where, after);
  const parts = [];
  for (const prefix of await readableParts(where.prefix))
    parts.push(await changedKeys({...where, prefix}, after));
  return {keys: parts.every(({keys}) => keys) ? parts.flatMap(({keys}) => keys ?? []) : null, id: parts[0].id};
}

/** Calls refresh(touches) now, and after the keys of `where` have changed, until the returned function is called.
 * touches(prefix) says whether a key with this prefix may be among them. Calls do not overlap, and one that throws is
 * repeated. A write of this page is noticed at once.
 * @param {Where} where
 * @param {(touches: (prefix: string) => boolean) => unknown} refresh */
export function follow(where, refresh) {
  let reached = '', isShown = false, isEnded = false;
  /** @param {string[] | null} keys */
  const show = async keys => {
    if (!isEnded)
      await refresh(prefix => keys?.some(key => key.startsWith(prefix)) ?? true);
    isShown = true;
  };
  const stop = every(POLL_MS, async () => {
    const changed = await changedReadableKeys(where, reached).catch(async error => {
      if (!isShown) // a node without a leader refuses watches, but still serves its keys
        await show(null);
      if (error.status !== 403) // a token that may not watch the keys may not read them either, which the view has said
        throw error;
    });
    if (!changed)
      return DONE;
    if (changed.keys?.length !== 0)
      await show(changed.keys);
    reached = changed.id;
  }, writes);
  return () => {
    isEnded = true;
    stop();
  };
}
