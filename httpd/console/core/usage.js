/* What fills a folder (GET /usage). The node reads all keys of the folder for it. */

import {lines, Problem} from './api.js';
import {keyOf} from './bytes.js';
import {Folder} from './folder.js';
import {readableParts} from './scope.js';

/** @typedef {{keys: number, bytes: number, keys_grown: number, bytes_grown: number, author?: string | null, author_bytes?: number}} Sum */
/** @typedef {Sum & {key: string, isFolder: boolean}} Row */
/** @typedef {{rows: Row[], total: Sum, omitted: number}} Usage */
/** @typedef {{limit: number, at?: string, since?: string, colons?: boolean}} Query */

const FIGURES = /** @type {const} */ (['keys', 'bytes', 'keys_grown', 'bytes_grown']);

/** @returns {Sum} */
const nothing = () => ({keys: 0, bytes: 0, keys_grown: 0, bytes_grown: 0});

/** @param {Sum} sum
 * @param {Sum} part */
function add(sum, part) {
  for (const name of FIGURES)
    sum[name] += part[name] ?? 0;
  if ((part.author_bytes ?? 0) > (sum.author_bytes ?? 0))
    [sum.author, sum.author_bytes] = [part.author, part.author_bytes];
}

/** The folder, or the innermost one that has all its keys at these moments: a single bar for `/` would say nothing.
 * @param {string} folder
 * @param {(string | undefined)[]} moments
 * @returns {Promise<string>} */
export async function branchingOf(folder, moments) {
  const lists = await Promise.all(moments.map(at => new Folder(folder, at).read(/** @type {any} */ ({limit: 2}))));
  const [first, ...others] = lists.flatMap(({items}) => items);
  return first?.isFolder && others.every(({key}) => key === first.key) ? branchingOf(first.key, moments) : folder;
}

/** What the token may read of the folder's keys and subfolders, the largest first; with `since`, those that have grown most.
 * @param {string} folder
 * @param {Query} query
 * @param {{signal: AbortSignal, onProgress?: (keys: number) => void}} options
 * @returns {Promise<Usage>} */
export async function readUsage(folder, query, {signal, onProgress}) {
  /** @type {Map<string, Row>} */
  const rows = new Map();
  const total = nothing();
  let omitted = 0;
  const addRow = (/** @type {string} */ key, /** @type {boolean} */ isFolder, /** @type {Sum} */ part) => {
    const row = rows.get(key) ?? {key, isFolder, ...nothing()};
    add(row, part);
    rows.set(key, row);
  };
  for (const prefix of await readableParts(folder)) {
    const subfolder = prefix.slice(0, prefix.indexOf('/', folder.length) + 1); // that contains all of this prefix
    let end = null;
    for await (const line of lines('/usage', {...query, prefix, depth: 1}, /** @type {any} */ ({signal}))) {
      const isFolder = 'folder' in line || 'folder_base64' in line;
      if ('progress' in line)
        onProgress?.(total.keys + line.progress);
      else if ('total' in line)
        end = line;
      else if (!subfolder)
        addRow(keyOf(line, isFolder ? 'folder' : 'key'), isFolder, line);
    }
    if (!end)
      throw new Problem(0, 'The node’s response ended unexpectedly.');
    add(total, end.total);
    if (!subfolder)
      omitted += end.omitted;
    else if (query.since ? end.total.keys_grown || end.total.bytes_grown : end.total.keys)
      addRow(subfolder, true, end.total);
  }
  const order = query.since ? 'bytes_grown' : 'bytes';
  return {rows: [...rows.values()].sort((a, b) => b[order] - a[order]), total, omitted};
}
