/* Searching in keys and values. The results stand where the tree was. */

import {addressOf} from '../core/address.js';
import {lines} from '../core/api.js';
import {keyOf, readable} from '../core/bytes.js';
import {showProblem} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {readableParts} from '../core/scope.js';

const RESULTS_MAX = 200;
const TYPING_MS = 300; // after the last letter

/** The name of the key, with a mark where it contains the text. */
function nameOf(key, text) {
  const name = readable(key), at = name.toLowerCase().indexOf(text.toLowerCase());
  return at < 0 ? [h('span', {class: 'name'}, name), h('span', {class: 'count'}, 'in the value')]
    : h('span', {class: 'name'}, name.slice(0, at), h('mark', {}, name.slice(at, at + text.length)), name.slice(at + text.length));
}

/** Returns {input, results, show(address)}. onShow(yes) is called when there are results instead of the tree, or not. */
export function makeSearch(onShow) {
  const results = h('div', {hidden: true});
  const input = h('input', {type: 'search', placeholder: 'Search keys and values', 'aria-label': 'Search keys and values',
                            spellcheck: 'false', oninput: () => {
    clearTimeout(timer);
    timer = setTimeout(search, TYPING_MS);
  }});
  let timer, at, searched = '', running = new AbortController();

  function markCurrent() {
    for (const link of results.querySelectorAll('a'))
      link.toggleAttribute('aria-current', link.hash === location.hash);
  }

  async function find(text, signal) {
    const state = h('p', {class: 'hint', role: 'status'}, 'Searching …'), list = h('ul', {class: 'rows'});
    fill(results, state, list);
    let count = 0, more = false;
    for (const prefix of await readableParts('')) {
      more ||= count === RESULTS_MAX;
      if (more)
        break;
      for await (const line of lines('/kv', {prefix, search: text, keys_only: true, limit: RESULTS_MAX - count, at}, {signal})) {
        if ('count' in line) {
          [count, more] = [count + line.count, line.more];
          continue;
        }
        const key = keyOf(line), address = addressOf('keys', key, {at, search: text, key: key.endsWith('/')});
        list.append(h('li', {}, h('a', {href: address}, nameOf(key, text))));
      }
    }
    state.textContent = more ? `The first ${count} keys` : count ? `Found: ${count}` : 'Nothing was found.';
    markCurrent();
  }

  function search() {
    const text = searched = input.value;
    running.abort();
    running = new AbortController();
    results.hidden = !text;
    onShow(Boolean(text));
    if (text)
      find(text, running.signal).catch(error => error.name === 'AbortError' || showProblem(results, error));
  }

  return {
    input,
    results,
    /** An address without a search shows the tree again. */
    show({options}) {
      const text = options.search ?? '';
      markCurrent();
      if (text === searched && options.at === at)
        return;
      [input.value, at] = [text, options.at];
      search();
    },
  };
}
