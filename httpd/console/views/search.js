/* Searching in keys and values. The results stand where the tree was. */

import {addressOf} from '../core/address.js';
import {lines} from '../core/api.js';
import {keyOf, readable} from '../core/bytes.js';
import {showProblem} from '../core/dialog.js';
import {fill, h, keepFocus} from '../core/dom.js';
import {readableParts} from '../core/scope.js';
import {timeText} from '../core/time.js';
import {showName} from './name.js';

const PAGE = 200; // results
const LINE_MAX = 24; // letters of a key that is shown in one line
const TYPING_MS = 300; // after the last letter

/** [folder, name]; a short key is all name. */
function split(key) {
  const end = key.length <= LINE_MAX ? 0 : key.slice(0, -1).lastIndexOf('/') + 1;
  return [key.slice(0, end), key.slice(end)];
}

/** The name of the key below its folder, with a mark where they contain the text. */
function makeResult(key, text, at) {
  const name = h('span', {class: 'name'}), place = h('span', {class: 'name place'}), [folder, last] = split(key);
  const isInKey = readable(key).toLowerCase().includes(text.toLowerCase());
  return {
    folder,
    last,
    element: h('li', {}, h('a', {class: 'result', href: addressOf('keys', key, {at, search: text, key: key.endsWith('/')})},
      folder && place, name, !isInKey && h('span', {class: 'count'}, 'in the value'))),
    show(names, folders) {
      showName(name, last, names, text);
      showName(place, folder, folders, text);
    },
  };
}

function showResults(found) {
  const folders = [...new Set(found.map(({folder}) => folder))];
  found.forEach(({folder, show}, index) => {
    const at = folders.indexOf(folder);
    show([found[index - 1]?.last, found[index + 1]?.last], [folders[at - 1], folders[at + 1]]);
  });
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

  /* Each call of `more` continues after the last result. */
  function find(text, signal) {
    const state = h('p', {class: 'hint', role: 'status'}), list = h('ul', {class: 'rows'}), found = [];
    const more = h('button', {type: 'button', class: 'show-more', onclick: () => readPage().then(() => keepFocus(input))}, 'Show more');
    let prefixes, after;
    async function readMatches() {
      prefixes ??= [...await readableParts('')];
      for (const goal = found.length + PAGE; prefixes.length && found.length < goal;) {
        const query = {prefix: prefixes[0], after, search: text, keys_only: true, limit: goal - found.length, at};
        for await (const line of lines('/kv', query, {signal}))
          if (!('count' in line)) {
            const result = makeResult(after = keyOf(line), text, at);
            result.show([], []);
            found.push(result);
            list.append(result.element);
          } else if (!line.more) {
            [prefixes, after] = [prefixes.slice(1), null];
          }
      }
    }
    async function readPage() {
      more.hidden = true;
      fill(state, 'Searching …');
      try {
        await readMatches();
        showResults(found);
        fill(state, prefixes.length ? `Showing the first ${found.length} matches` : found.length ? `Matches: ${found.length}` : 'No matches',
          !at && ` (searched at ${timeText(Date.now())})`);
        markCurrent();
      } catch (error) {
        showProblem(state, error.name === 'AbortError' ? new Error('The search was stopped.') : error);
      }
      more.hidden = prefixes?.length === 0;
    }
    fill(results, state, list, more);
    readPage();
  }

  function search() {
    const text = searched = input.value;
    running.abort();
    running = new AbortController();
    results.hidden = !text;
    onShow(Boolean(text));
    if (text)
      find(text, running.signal);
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
