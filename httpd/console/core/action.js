/* What the user has asked for with a button. Only one action runs at a time, so a second click does nothing. An action that
 * takes a while shows a dialog. Its button stops the action, but awaits a change that has been sent, so that the report is right.
 * A second click gives that up. While an action waits for the answer to a question, it does not count as running, so a button
 * in that question can begin another one. */

import {fill, h} from './dom.js';

const PATIENCE_MS = 700; // until the dialog appears

let running = 0, timer = 0, stop = new AbortController(), giveUp = new AbortController();
let isSending = false; // a change has been sent, and has no response yet
let hasActed = false; // since the first click of a double click

const title = h('h2', {id: 'progress-title'}), bar = h('progress', {'aria-labelledby': 'progress-title'});
const text = h('p', {role: 'status'}), reason = h('p', {class: 'problem', role: 'alert'});
const button = h('button', {type: 'button', onclick: cancel});
const dialog = h('dialog', {class: 'progress', 'aria-labelledby': 'progress-title'},
  title, bar, text, reason, h('div', {class: 'actions'}, button));

function cancel() {
  (stop.signal.aborted ? giveUp : stop).abort();
  hasActed = true;
  if (!isSending)
    return;
  fill(reason, 'A change has already been sent and cannot be cancelled. The console is waiting for its result.');
  fill(button, 'Stop waiting');
}

dialog.addEventListener('cancel', (/** @type {Event} */ event) => {
  event.preventDefault();
  cancel();
});

addEventListener('beforeunload', event => {
  if (dialog.open)
    event.preventDefault();
});

/* An action may end between the two clicks, and the second click would then hit whatever has taken the button's place. */
for (const type of /** @type {const} */ (['mousedown', 'click']))
  addEventListener(type, event => {
    hasActed &&= event.detail > 1;
    if (hasActed) {
      event.preventDefault();
      event.stopPropagation();
    }
  }, {capture: true});

/* A key that is held down presses a button again and again. */
addEventListener('keydown', event => {
  if (event.repeat && event.key === 'Enter' && event.target instanceof HTMLButtonElement)
    event.preventDefault();
}, {capture: true});

/** A dialog that appears by itself leaves the focus alone, because the user may be typing.
 * @param {string} [heading] of a step that is known to take long */
export function openDialog(heading) {
  if (dialog.open)
    return;
  fill(title, heading ?? 'Waiting for the node');
  fill(button, heading ? 'Stop' : 'Cancel');
  document.body.append(dialog);
  if (heading || document.querySelector('dialog:modal'))
    dialog.showModal();
  else
    dialog.open = true;
}

/** Begins the next step of the action, with a new signal and without the dialog.
 * @param {number} change 1: the action begins or continues; -1: it ends, or waits for an answer */
export function nextStep(change = 0) {
  running += change;
  hasActed = true;
  [stop, giveUp] = [new AbortController(), new AbortController()];
  dialog.close();
  dialog.remove();
  bar.removeAttribute('value');
  [text, reason].forEach(part => fill(part));
  clearTimeout(timer);
  if (running > 0)
    timer = setTimeout(() => openDialog(), PATIENCE_MS);
}

/** Is aborted when the user cancels the running action. It is undefined if no action is running. */
export const actionSignal = () => running > 0 ? stop.signal : undefined;

/** Runs the function that sends a change. Its signal is aborted only if the user also gives up waiting for the response.
 * @param {(signal: AbortSignal) => Promise<Response>} send */
export function whileSending(send) {
  isSending = true;
  return send(giveUp.signal).finally(() => { isSending = false; });
}

/** Says why the action cannot continue yet, or with '' that it can.
 * @param {string} message */
export function showWait(message) {
  fill(reason, message);
  if (message && running > 0)
    openDialog();
}

/** Shows the dialog at once, until the next step. In show(text, part), the part is between 0 and 1 if it is known.
 * @param {string} heading */
export function openProgress(heading) {
  openDialog(heading);
  return {signal: stop.signal, show(/** @type {string} */ words, /** @type {number | undefined} */ part) {
    fill(text, words);
    if (part !== undefined)
      bar.value = part;
  }};
}
