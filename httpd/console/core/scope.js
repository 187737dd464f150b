/* What the token may do. A node refuses a list or watch that reaches beyond one of the token's prefixes, so the page asks for
 * each of them. */

import {access} from './access.js';
import {getJson} from './api.js';
import {keyOfText, orderOf} from './bytes.js';

/** @typedef {{read: string[], write: string[], cluster: boolean, tokens: boolean, id: string}} Rights */
/** @typedef {{write: string} | {writeIn: string} | {cluster: true}} Need `write` is a key, the name of a lock, or a prefix of
 * which all keys are changed. For `writeIn`, one key with the prefix suffices. */

/** The prefixes in the order of their keys, without those that lie inside another.
 * @param {string[]} prefixes */
export function outermost(prefixes) {
  /** @type {string[]} */
  const found = [];
  for (const prefix of [...prefixes].sort((a, b) => orderOf(a) < orderOf(b) ? -1 : 1))
    if (!found.length || !prefix.startsWith(found[found.length - 1]))
      found.push(prefix);
  return found;
}

/** @type {Promise<Rights> | null} */
let known = null; // until checkRights finds that they have changed

access.addEventListener('change', () => { known = null; });

/** The prefixes of the keys that are in both lists.
 * @param {string[]} some
 * @param {string[]} others */
const common = (some, others) =>
  some.flatMap(one => others.flatMap(other => one.startsWith(other) ? [one] : other.startsWith(one) ? [other] : []));

/** All rights if the node does not tell, as for an etcd user. The page changes only keys that it can also read. */
async function fetchRights() {
  const {id, read = [''], write = [''], cluster = true, tokens = true} = await getJson('/whoami');
  return {id, read: outermost(read.map(keyOfText)), write: common(read.map(keyOfText), write.map(keyOfText)), cluster, tokens};
}

function readRights() {
  if (!known) {
    known = fetchRights();
    known.catch(() => { known = null; });
  }
  return known;
}

/** The frame calls this with each poll. If the token has other rights now, `access` gets the event 'rights'. */
export async function checkRights() {
  const asked = readRights(), before = await asked;
  if (before.id === 'none' && !access.token)
    return;
  const rights = await fetchRights();
  if (known !== asked || JSON.stringify(rights) === JSON.stringify(before))
    return;
  known = Promise.resolve(rights);
  access.dispatchEvent(new Event('rights'));
}

export const readablePrefixes = async () => (await readRights()).read;

/** @param {Need} need */
export async function isAllowed(need) {
  const {write, cluster} = await readRights();
  return 'write' in need ? write.some(prefix => need.write.startsWith(prefix))
    : 'writeIn' in need ? common(write, [need.writeIn]).length > 0 : cluster;
}

/** Returns the element, which disappears if the token lacks the right. While the rights cannot be read, the frame shows why, and
 * the element stays.
 * @param {Need} need
 * @param {HTMLElement} element */
export function ifAllowed(need, element) {
  isAllowed(need).then(yes => element.classList.toggle('forbidden', !yes), () => {});
  return element;
}

/** The token's prefixes inside this one. Without any, it is the prefix itself, which the node serves or refuses.
 * @param {string} prefix */
export async function readableParts(prefix) {
  const inside = (await readablePrefixes()).filter(part => part.startsWith(prefix));
  return inside.length ? inside : [prefix];
}

/** The keys in sorted lists, of which each can be read as one range.
 * @param {Iterable<string>} keys */
export async function readableRuns(keys) {
  const prefixes = await readablePrefixes();
  /** @type {Map<string | undefined, string[]>} */
  const runs = new Map();
  for (const [, key] of [...keys].map(each => [orderOf(each), each]).sort(([a], [b]) => a < b ? -1 : 1)) {
    const part = prefixes.find(prefix => key.startsWith(prefix)), run = runs.get(part) ?? [];
    run.push(key);
    runs.set(part, run);
  }
  return [...runs.values()];
}
