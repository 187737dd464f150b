/* The author of a change, such as token:deploy. */

import {keyOfText, readable} from '../core/bytes.js';
import {h} from '../core/dom.js';

/** @param {{author?: string | null}} change */
export function authorOf({author}) {
  return author ? h('span', {class: 'author'}, h('span', {class: 'faint'}, 'by '), h('bdi', {}, readable(keyOfText(author))))
    : h('span', {class: 'author faint', title: 'Authors are recorded once all nodes run release 0.5 or later.'}, 'no author recorded');
}
