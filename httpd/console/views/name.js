/* The name of a key in a list that may be too narrow for it. Long names often begin alike, so the browser shortens what a
 * name shares with its neighbours first, and the part that differs stays visible. */

import {readable} from '../core/bytes.js';
import {fill, h} from '../core/dom.js';

const SHORT = 16; // letters that fit everywhere
const SHARED_MIN = 6; // letters; an ellipsis would not make fewer much shorter
const WORD = /[\p{L}\p{M}\p{N}\\]{0,12}[\ud800-\udbff]?$/u; // in which the difference begins; half a character is not left behind

/** Where the name begins to differ from the most similar of these parts of keys, or 0.
 * @param {string} name
 * @param {(string | undefined)[]} neighbours */
function startOfDifference(name, neighbours) {
  let same = 0;
  for (const neighbour of name.length > SHORT ? neighbours : []) {
    const other = readable(neighbour ?? '');
    let at = 0;
    while (at < name.length && name[at] === other[at])
      at++;
    if (other !== name)
      same = Math.max(same, at);
  }
  const start = name.slice(0, same).search(WORD);
  return start < SHARED_MIN ? 0 : start;
}

/** Fills an element of the class `name`, unless it shows this already.
 * @param {HTMLElement} element
 * @param {string} part of a key
 * @param {(string | undefined)[]} neighbours the same part of the keys before and after it
 * @param {string} [searched] is marked */
export function showName(element, part, neighbours, searched = '') {
  const name = readable(part) || '(the key itself)', start = startOfDifference(name, neighbours);
  if (element.title === name && element.dataset.start === String(start))
    return element;
  const found = searched ? name.toLowerCase().indexOf(searched.toLowerCase()) : -1;
  const piece = (/** @type {number} */ from, /** @type {number} */ until) => {
    const [begin, end] = [found, found + searched.length].map(at => Math.min(Math.max(at, from), until));
    return found < 0 || begin === end ? name.slice(from, until)
      : [name.slice(from, begin), h('mark', {}, name.slice(begin, end)), name.slice(end, until)];
  };
  element.title = name;
  element.classList.toggle('short', name.length <= SHORT);
  element.dataset.start = String(start);
  return fill(element, start ? [h('span', {}, piece(0, start)), h('span', {}, piece(start, name.length))] : piece(0, name.length));
}
