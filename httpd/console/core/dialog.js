/* Questions to the user, and short messages that disappear. */

import {fill, h, keepFocus} from './dom.js';

/** Shows a dialog, and resolves to the `value` of the button that was pressed, or to null (Escape). The content is a
 * list of elements. `actions`: {value, text, kind}, where the kind may be 'primary' or 'danger'; the last one is the
 * default. */
export function ask(title, content, actions) {
  return new Promise(resolve => {
    const buttons = actions.map(({value, text, kind = '', isDisabled}) =>
      h('button', {value, class: kind, disabled: isDisabled}, text));
    const dialog = h('dialog', {'aria-labelledby': 'dialog-title'},
      h('form', {method: 'dialog'},
        h('h2', {id: 'dialog-title'}, title),
        content,
        h('div', {class: 'actions'}, h('button', {value: '', type: 'button', onclick: () => dialog.close('')}, 'Cancel'),
          buttons)));
    dialog.addEventListener('close', () => {
      dialog.remove();
      resolve(dialog.returnValue || null);
    });
    document.body.append(dialog);
    dialog.showModal();
    if (!dialog.querySelector('input, select, textarea'))
      (dialog.querySelector('.irreversible ~ .actions button') ?? buttons.at(-1))?.focus(); // Enter confirms, unless there is a warning
  });
}

/** Shows how far the function is, and a button that stops it. It is called with {signal, show(text, part)}, where the part is
 * between 0 and 1 if it is known. The page asks before it is closed. */
export async function withProgress(title, run) {
  const stop = new AbortController(), text = h('p', {role: 'status'}), bar = h('progress', {'aria-labelledby': 'progress-title'});
  const dialog = h('dialog', {'aria-labelledby': 'progress-title'}, h('h2', {id: 'progress-title'}, title), bar, text,
    h('div', {class: 'actions'}, h('button', {type: 'button', onclick: () => stop.abort()}, 'Stop')));
  const keep = event => event.preventDefault();
  dialog.addEventListener('cancel', event => {
    event.preventDefault();
    stop.abort();
  });
  addEventListener('beforeunload', keep);
  document.body.append(dialog);
  dialog.showModal();
  try {
    return await run({signal: stop.signal, show(words, part) {
      text.textContent = words;
      if (part !== undefined)
        bar.value = part;
    }});
  } finally {
    removeEventListener('beforeunload', keep);
    dialog.remove();
  }
}

const NOTICE_MS = 12000;

/** A message at the edge of the page, perhaps with an action such as {text: 'Undo', run}. */
export function notify(text, {action, isError = false} = {}) {
  const place = document.getElementById('notices');
  let before = null; // what had the focus
  const close = () => {
    notice.remove();
    if (before)
      keepFocus(before);
  };
  const notice = h('div', {class: isError ? 'notice error' : 'notice', role: isError ? 'alert' : 'status'}, h('span', {}, text),
    action && h('button', {onclick: () => { close(); action.run(); }}, action.text),
    h('button', {class: 'quiet', 'aria-label': 'Close', onclick: close}, '×'));
  while (place.children.length >= 4)
    place.firstChild.remove();
  place.append(notice);
  let timer = 0;
  const wait = () => { timer = setTimeout(() => notice.remove(), NOTICE_MS); };
  notice.addEventListener('pointerenter', () => clearTimeout(timer));
  notice.addEventListener('focusin', ({relatedTarget: from}) => {
    clearTimeout(timer);
    before = notice.contains(from) ? before : from;
  });
  notice.addEventListener('pointerleave', wait);
  if (!isError)
    wait();
}

/** Runs a function, and shows the error if it fails. */
export async function attempt(fn) {
  try {
    return await fn();
  } catch (error) {
    if (error.name !== 'AbortError')
      notify(error.message, {isError: true});
    if (!('status' in error) && error.name !== 'AbortError')
      console.error(error);
    return undefined;
  }
}

/** Shows an error in place of a content that could not be loaded. */
export function showProblem(place, error) {
  fill(place, h('p', {class: 'problem', role: 'alert'}, error.message));
}
