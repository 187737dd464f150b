/* What is directly in a folder: keys and further folders. */

import {list} from './api.js';
import {keyOf, orderOf} from './bytes.js';
import {readableParts} from './scope.js';

const PAGE = 200; // lines that are read at once
const BEFORE = 30; // lines before the one that was looked for

const itemOf = line => 'folder' in line || 'folder_base64' in line ? {key: keyOf(line, 'folder'), isFolder: true}
  : {key: keyOf(line), isFolder: false, revision: line.revision};

/** A part of the list, which grows in both directions. A folder of 100,000 keys costs as little as one of ten. */
export class Folder {
  constructor(prefix, at) {
    this.prefix = prefix;
    this.at = at;
    this.items = []; // {key, isFolder, revision}
    this.after = ''; // the last key before this part; empty: there is none
    this.hasMore = false;
    this.last = Promise.resolve();
  }

  /* The items that begin with `prefix`. If it lies in a subfolder, the token may know only the name of that. */
  async readBelow(prefix, {after, reverse = false, limit}) {
    const end = prefix.indexOf('/', this.prefix.length) + 1, first = end ? prefix.slice(0, end) : prefix;
    const isInside = after?.startsWith(first);
    if (after && (isInside ? end : orderOf(after) > orderOf(first) !== reverse))
      return {items: [], more: false};
    if (end)
      return {items: [{key: first, isFolder: true}], more: false};
    const {items, more} = await list('/kv',
      {prefix, delimiter: '/', keys_only: true, limit, at: this.at, after: isInside ? after : null, reverse});
    return {items: items.map(itemOf), more};
  }

  async read({after, reverse = false, limit = PAGE}) {
    const parts = await readableParts(this.prefix);
    let items = [];
    for (const prefix of reverse ? parts.reverse() : parts) {
      const part = await this.readBelow(prefix, {after, reverse, limit});
      items = items.concat(part.items.filter(({key}) => key !== items.at(-1)?.key));
      if (part.more || items.length > limit)
        return {items: items.slice(0, limit), more: true};
    }
    return {items, more: false};
  }

  /* One read at a time, because each begins with the result of the one before. */
  inTurn(read) {
    const result = this.last.then(read);
    this.last = result.catch(() => {});
    return result;
  }

  async readPart(limit) {
    const {items, more} = await this.read({after: this.after || null, limit});
    [this.items, this.hasMore] = [items, more];
  }

  /** Reads the first page, or the one with the key `near`. */
  open(near) {
    return this.inTurn(async () => {
      this.after = '';
      await this.readPart(Math.max(PAGE, this.items.length));
      if (!near || !this.hasMore || this.items.some(item => item.key === near))
        return;
      const {items} = await this.read({after: near, reverse: true, limit: BEFORE});
      this.after = items.length === BEFORE ? items.at(-1).key : '';
      await this.readPart(PAGE);
    });
  }

  /** Reads the same part again. If it reaches the end of the folder, it has room for new keys. */
  refresh() {
    return this.inTurn(() => this.readPart(Math.max(PAGE, this.items.length + (this.hasMore ? 0 : PAGE))));
  }

  readMore() {
    return this.inTurn(async () => {
      const {items, more} = await this.read({after: this.items.at(-1)?.key});
      this.items.push(...items);
      this.hasMore = more;
    });
  }

  readEarlier() {
    return this.inTurn(async () => {
      const {items, more} = await this.read({after: this.items[0]?.key ?? this.after, reverse: true});
      this.after = more ? items.pop().key : '';
      this.items.unshift(...items.reverse());
    });
  }
}

/** {count, more}: how many keys begin with the prefix, but not more than `limit`. */
export function countKeys(prefix, {at, limit, signal} = {}) {
  return list('/kv', {prefix, count_only: true, at, limit}, {signal});
}

/** The same for those of them that the token may read. */
export async function countReadable(prefix, options) {
  const sum = {count: 0, more: false};
  for (const part of await readableParts(prefix)) {
    const {count, more} = await countKeys(part, options);
    sum.count += count;
    sum.more ||= more;
  }
  return sum;
}

/** The innermost folder that contains all these keys. */
export function commonFolder([first = '', ...others]) {
  let length = first.length;
  for (const key of others) {
    let same = 0;
    while (same < length && key[same] === first[same])
      same++;
    length = same;
  }
  return first.slice(0, first.slice(0, length).lastIndexOf('/') + 1);
}

/** The folders that contain the key, the outermost first: 'a/b/c' is in '', 'a/' and 'a/b/'. The key 'a/' is in the folder
 * 'a/', and the folder 'a/' is in ''. */
export function foldersOf(key, isFolder) {
  const ends = [...key.matchAll(/\//g)].map(match => match.index + 1);
  return [0, ...ends].filter(end => !isFolder || end < key.length).map(end => key.slice(0, end));
}

/** What an address names: {key, isFolder}. The option `key` says that a key that ends with '/' is meant itself. */
export function chosenBy({key, options}) {
  const isMeasured = Boolean(options.order || options.since && !options.at); // then a colon also ends a folder
  return {key, isFolder: !options.key && (!key || key.endsWith('/') || isMeasured && key.endsWith('%3A'))};
}
