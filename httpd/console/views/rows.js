/* Rows of a table that is read again and again, with times that count down between. */

import {attempt} from '../core/dialog.js';
import {h, headOf} from '../core/dom.js';
import {every} from '../core/live.js';
import {secondsText} from '../core/units.js';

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
  'aria-label': `${text.replace(' …', '')} ${name}`, onclick: () => attempt(run)}, text);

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
