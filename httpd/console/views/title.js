/* The name of a key or a folder. Each folder in it is a link. */

import {addressOf} from '../core/address.js';
import {readable} from '../core/bytes.js';
import {h} from '../core/dom.js';
import {chosenBy, foldersOf} from '../core/folder.js';

export function openTitle(place, address) {
  const {key, isFolder} = chosenBy(address), {at, order, since} = address.options, folders = foldersOf(key, isFolder);
  const link = (folder, index) => h('a', {href: addressOf('keys', folder, {at, order, since})},
    index ? readable(folder.slice(folders[index - 1].length)) : 'All keys');
  place.append(h('h1', {class: 'path'}, folders.map((folder, index) => [link(folder, index), index ? '' : ' / ']),
    key ? readable(key.slice(folders.at(-1).length)) || '(the key itself)' : 'All keys'));
  return {close() {}};
}
