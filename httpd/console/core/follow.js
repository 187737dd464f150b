/* Keeps a view current. Each second, a short request asks the node which of the view's keys have changed, so an idle folder
 * is not read again, however large it is and however busy the rest of the store is. */

import {send, textLines, writes} from './api.js';
import {keyOf} from './bytes.js';
import {DONE, every} from './live.js';
import {readableParts} from './scope.js';

const POLL_MS = 1000; // leaves another second for reading and drawing
const CHANGES_MAX = 500; // beyond this, reading the view again is cheaper than reading the changes

/** @typedef {{prefix?: string, key?: string, event?: string}} Where */

/** The keys that have changed after a revision, or null if any may have, and the revision of the node.
 * @param {Where} where
 * @param {number} after 0: unknown
 * @returns {Promise<{keys: string[] | null, revision: number}>} */
async function changedKeys(where, after) {
  const query = {...where, from: after ? after + 1 : null, until: 'now', keys_only: true};
  const response = await send('GET', '/watch', {query});
  const revision = Number(response.headers.get('X-Conure-Applied-Index')), keys = [];
  let isComplete = false;
  for await (const line of textLines(response)) {
    if (revision < after || keys.length > CHANGES_MAX || line === 'event: gone') // a restored node has older revisions
      return {keys: null, revision};
    if (line.startsWith('data: '))
      keys.push(keyOf(JSON.parse(line.slice(6))));
    if (line)
      isComplete = line === `id: ${revision}`;
  }
  return {keys: after && isComplete ? keys : null, revision};
}

/** The same for all that the token may read of them. The revision is the earliest one, so no change is missed.
 * @param {Where} where
 * @param {number} after */
async function changedReadableKeys(where, after) {
  if (where.prefix === undefined)
    return changedKeys(where, after);
  const parts = [];
  for (const prefix of await readableParts(where.prefix))
    parts.push(await changedKeys({...where, prefix}, after));
  return {keys: parts.every(({keys}) => keys) ? parts.flatMap(({keys}) => keys ?? []) : null, revision: parts[0].revision};
}

/** Calls refresh(touches) now, and after the keys of `where` have changed, until the returned function is called.
 * touches(prefix) says whether a key with this prefix may be among them. Calls do not overlap, and one that throws is
 * repeated. A write of this page is noticed at once.
 * @param {Where} where
 * @param {(touches: (prefix: string) => boolean) => unknown} refresh */
export function follow(where, refresh) {
  let reached = 0, isShown = false, isEnded = false;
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
    reached = changed.revision;
  }, writes);
  return () => {
    isEnded = true;
    stop();
  };
}
