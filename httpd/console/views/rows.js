/* Rows of a table that is read again and again, with times that count down between. */

import {writes} from '../core/api.js';
import {act, showProblem} from '../core/dialog.js';
import {h, headOf} from '../core/dom.js';
import {DONE, every} from '../core/live.js';
import {secondsText} from '../core/units.js';

const REFRESH_MS = 1000;

/** Calls read() and show(result) again and again, until the returned function is called. If the token lacks the right, `state` says
 * so, with `refusal` instead of the node's words if it is given. */
export function keepShowing(read, show, state, refusal) {
  let isEnded = false;
  const stop = every(REFRESH_MS, async () => {
    try {
      const result = await read();
      if (!isEnded)
        show(result);
    } catch (error) {
      if (error.status !== 403)
        throw error;
      if (!isEnded)
        showProblem(state, refusal ? new Error(refusal) : error);
      return DONE;
    }
  }, writes);
  return () => {
    isEnded = true;
    stop();
  };
}

/** Returns {element, show(first, next)}: links to the first and the next page, of which those with an address are visible. */
export function makePageLinks() {
  const links = ['First page', 'Next page'].map(text => h('a', {hidden: true}, text));
  return {element: h('div', {class: 'bar'}, links), show(...addresses) {
    links.forEach((link, index) => Object.assign(link, {hidden: !addresses[index], href: addresses[index] || ''}));
  }};
}

/** A table with these columns, and one for buttons. */
export function tableOf(names, body) {
  return h('table', {class: 'owners'}, headOf(names), body);
}

/** A screen reader says a text again whenever it is set. */
export function setText(element, text) {
  if (element.textContent !== text)
    element.textContent = text;
}

export const cell = (title, ...content) => h('td', {'data-title': title}, content);

/** A button in a row. The name says to a screen reader what it belongs to. */
export const action = (text, name, run) => h('button', {type: 'button', class: text.endsWith('…') ? 'danger' : '',
  'aria-label': `${text.replace(' …', '')} ${name}`, onclick: () => act(run)}, text);

/** Shows a row for each item. Rows stay as they are, with their focus, as long as textOf(item) is the same. `update` is
 * called for all of them. */
export function showRows(body, items, {textOf, make, update}) {
  const old = new Map([...body.children].map(row => [row.dataset.text, row]));
  const rows = items.map(item => {
    const text = textOf(item), row = old.get(text) ?? make(item);
    row.dataset.text = text;
    update(row, item);
    return row;
  });
  if (rows.length === body.children.length && rows.every((row, index) => row === body.children[index]))
    return;
  const focused = document.activeElement;
  body.replaceChildren(...rows);
  if (focused.isConnected)
    focused.focus({preventScroll: true});
}

function showTime(element) {
  const left = Math.max(0, Math.ceil((element.dataset.end - performance.now()) / 1000));
  element.textContent = `${secondsText(left)} of ${secondsText(Number(element.dataset.ttl))}`;
}

/** The remaining time of a lease. */
export const timeLeft = () => h('span', {class: 'left'});

export function setTimeLeft(row, {ttl_s: ttl, remaining_s: remaining}) {
  const element = row.querySelector('.left');
  Object.assign(element.dataset, {ttl: Math.round(ttl), end: performance.now() + 1000 * remaining});
  showTime(element);
}

/** Counts down until the returned function is called. */
export const countDown = place => every(1000, () => place.querySelectorAll('.left').forEach(showTime));
