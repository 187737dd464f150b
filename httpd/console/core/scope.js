/* What the token may read. A node refuses a list or watch that reaches beyond one of the token's prefixes, so the page asks for
 * each of them. */

import {access, getJson} from './api.js';
import {keyOfText, orderOf} from './bytes.js';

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

/** @type {{token: string, prefixes: Promise<string[]>} | null} */
let known = null; // the rights of a token never change

/** [''] if the token may read all keys, or if the node does not tell. */
export function readablePrefixes() {
  if (known?.token !== access.token || !known) {
    const prefixes = getJson('/whoami').then(({read = ['']}) => outermost(read.map(keyOfText)));
    prefixes.catch(() => { known = null; });
    known = {token: access.token, prefixes};
  }
  return known.prefixes;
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
