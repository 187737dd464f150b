/* Questions to the user, and short messages that disappear. */

import {actionSignal, nextStep, openDialog, openProgress} from './action.js';
import {fill, h, keepFocus} from './dom.js';

/** Shows a dialog, and resolves to the `value` of the button that was pressed, or to null (Escape). The content is a
 * list of elements. `actions`: {value, text, kind}, where the kind may be 'primary' or 'danger'. Enter presses the last one,
 * unless that is dangerous. */
export function ask(title, content, actions) {
  return new Promise(resolve => {
    const cancel = h('button', {value: '', type: 'button', onclick: () => dialog.close('')}, 'Cancel');
    const buttons = actions.map(({value, text, kind = '', isDisabled}) =>
      h('button', {value, class: kind, disabled: isDisabled}, text));
    const dialog = h('dialog', {class: 'question', 'aria-labelledby': 'dialog-title'},
      h('form', {method: 'dialog'}, h('h2', {id: 'dialog-title'}, title), content, h('div', {class: 'actions'}, cancel, buttons)));
    dialog.addEventListener('close', () => {
      dialog.remove();
      nextStep(1);
      resolve(dialog.returnValue || null);
    });
    nextStep(-1);
    document.body.append(dialog);
    dialog.showModal();
    const field = dialog.querySelector('input:not([type=checkbox], [type=radio]), select, textarea');
    if (field?.type === 'text')
      field.setSelectionRange(field.value.length, field.value.length);
    if (!field)
      (dialog.querySelector('.danger, .irreversible') ? cancel : buttons.at(-1) ?? cancel).focus();
  });
}

/** Shows how far a step of an action is, and a button that stops it. The function is called with {signal, show(text, part)}. */
export async function withProgress(title, run) {
  nextStep();
  try {
    return await run(openProgress(title));
  } finally {
    nextStep();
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
    action && h('button', {onclick: () => act(() => { close(); return action.run(); })}, action.text),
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

/** Shows an error as a notice, unless the user has stopped the request, or the frame already asks for a token. */
export function report(error) {
  if (error.name !== 'AbortError' && error.status !== 401)
    notify(error.message, {isError: true});
}

/** Runs a function, and shows the error if it fails. */
export async function attempt(fn) {
  try {
    return await fn();
  } catch (error) {
    report(error);
    if (!('status' in error) && error.name !== 'AbortError')
      console.error(error);
    return undefined;
  }
}

/** The same for a function that asks a question or changes something (action.js). */
export async function act(fn) {
  if (actionSignal())
    return openDialog(); // it says why the click does nothing
  nextStep(1);
  try {
    return await attempt(fn);
  } finally {
    nextStep(-1);
  }
}

/** Shows an error in place of a content that could not be loaded. */
export function showProblem(place, error) {
  fill(place, h('p', {class: 'problem', role: 'alert'}, error.message));
}
