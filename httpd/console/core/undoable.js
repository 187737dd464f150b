/* Whether the history can keep what a change replaces or deletes. repl/client/undoable.c explains the estimate. */

import {getJson, Problem} from './api.js';
import {h} from './dom.js';
import {size} from './units.js';
import {readUsage} from './usage.js';

const CHANGE_BYTES = 32, PAGE_BYTES = 4096, USABLE_SHARE = 0.9;

const warning = (/** @type {string} */ text) =>
  h('p', {class: 'problem irreversible', role: 'alert'}, `${text} To be safe, export the keys first.`);

/** A paragraph for the dialog, or null if the change can be undone.
 * @param {{keys: number, bytes: number}} replaced the length of the keys and their present values */
export async function undoWarning({keys, bytes}) {
  const {history_kept_bytes: limit} = await getJson('/status');
  const needed = bytes + Math.min(1.5 * bytes, keys * PAGE_BYTES) + keys * CHANGE_BYTES;
  return needed > limit * USABLE_SHARE ? warning(`You ${bytes > limit ? 'will probably' : 'may'} not be able to undo this change. ` +
    `The old values need up to ${size(needed)} in the history, and the node keeps ${size(limit)} of history.`) : null;
}

/** The same for the deletion of a folder.
 * @param {string} prefix */
export async function undoWarningOfFolder(prefix) {
  try {
    return await undoWarning((await readUsage(prefix, {limit: 1}, {signal: new AbortController().signal})).total);
  } catch (error) {
    if (!(error instanceof Problem))
      throw error;
    return warning('You may not be able to undo this change: the console could not check whether the old values fit in the history.');
  }
}
