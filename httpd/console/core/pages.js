/* A long list that is shown a page at a time. */

import {h, keepFocus} from './dom.js';

export const PAGE = 100; // items

/** Appends the first page to the list, and returns [list, button]. The button appends the next page.
 * @template Item
 * @param {HTMLElement} list
 * @param {Item[]} items
 * @param {(item: Item, index: number) => Node} lineOf
 * @param {number} first the size of the first page, so that a list that is drawn again can keep its length */
export function paged(list, items, lineOf, first = PAGE) {
  let shown = 0;
  const more = h('button', {type: 'button', class: 'show-more', onclick() {
    const next = shown;
    add(PAGE);
    keepFocus(list.children[next].querySelector('a, summary, input') ?? more);
  }});
  /** @param {number} count */
  function add(count) {
    for (const end = Math.min(shown + count, items.length); shown < end; shown++)
      list.append(lineOf(items[shown], shown));
    more.hidden = shown === items.length;
    more.textContent = `Show more (${shown.toLocaleString('en')} of ${items.length.toLocaleString('en')} shown)`;
  }
  add(Math.max(first, PAGE));
  return [list, more];
}
