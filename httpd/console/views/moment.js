/* Above the tree: the moment that is shown, now or an earlier one. It is the option `at` of the address. */

import {addressOf, go} from '../core/address.js';
import {getJson, Problem} from '../core/api.js';
import {showProblem} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {firstChange} from '../core/events.js';
import {DONE, every} from '../core/live.js';
import {ago, atOf, localText, timeText} from '../core/time.js';

const choices = [['10 minutes ago', 600e3], ['1 hour ago', 3600e3], ['Yesterday', 86400e3]];
const STEPS = 1000; // of the slider

/* The time of the first change from this revision on. It is null if there is none, or if the token may not read it. */
async function timeOf(revision) {
  try {
    return (await firstChange(revision))?.time ?? null;
  } catch (error) {
    if (error.status === 403)
      return null;
    throw error;
  }
}

/* The first second that can be shown; null if the node does not know it. */
async function beginOfHistory() {
  const {oldest_time: time, undo_reach: reach} = await getJson('/status');
  return reach ? new Date(time ?? Date.now()) : null;
}

/* Recent moments are needed more often, so they get more space: the right half covers an eighth of the time. */
const timeOfStep = (begin, step) => new Date(Date.now() - (Date.now() - begin) * (1 - step / STEPS) ** 3);
const stepOfTime = (begin, time) => Math.round(STEPS * (1 - Math.cbrt((Date.now() - time) / (Date.now() - begin))));

export function openMoment(place, address) {
  let current = address, begin = null, stop = () => {};
  let typed = null; // the moment that the field has chosen; setting the field would discard a half-typed number
  const choose = at => go('keys', current.key, {...current.options, show: null, at});

  const now = h('button', {onclick: () => choose(null)}, 'Now');
  const deleted = h('a', {class: 'right', href: addressOf('keys', '', {show: 'deleted'})}, 'Restore deleted keys');
  const field = h('input', {type: 'datetime-local', step: 1, 'aria-label': 'Time', required: true, onchange: chooseTyped,
                            min: '1000-01-01T00:00', max: '9999-12-31T23:59'}); // a year is complete with four digits
  const slider = h('input', {type: 'range', min: 0, max: STEPS, 'aria-label': 'Time'});
  const title = h('span', {role: 'status'});
  const oldest = h('button', {hidden: true, onclick: () => choose(atOf(begin))}, 'Show the oldest state');
  const from = h('span', {class: 'faint'});
  const past = h('div', {class: 'past bar'}, title, oldest, from, slider, h('span', {class: 'faint'}, 'now'), field,
    h('button', {class: 'primary', onclick: () => choose(null)}, 'Back to now'));
  place.append(h('div', {class: 'bar', role: 'group', 'aria-label': 'Point in time'},
    h('span', {class: 'faint label'}, 'Show keys as of'), now,
    choices.map(([text, ms]) => h('button', {onclick: () => choose(atOf(Date.now() - ms))}, text)),
    h('button', {onclick: chooseOther}, 'Other time …'), deleted), past);

  function chooseTyped() {
    if (!field.validity.valid)
      return;
    typed = atOf(new Date(field.value));
    choose(typed);
  }

  function chooseOther() {
    choose(atOf(Date.now()));
    past.hidden = false;
    slider.focus();
  }

  slider.addEventListener('input', () => {
    const time = timeOfStep(begin, slider.value);
    field.value = localText(time);
    slider.setAttribute('aria-valuetext', timeText(time));
  });
  slider.addEventListener('change', () => choose(atOf(timeOfStep(begin, slider.value))));

  async function showPast(at) {
    const isRevision = /^\d+$/.test(at), time = isRevision ? await timeOf(Number(at)) : new Date(at);
    if (isNaN(time))
      throw new Problem(400, 'The URL contains an invalid time.');
    if (at === current.options.at && at !== typed) {
      field.value = time ? localText(time) : '';
      typed = null;
    }
    begin = await beginOfHistory();
    if (at !== current.options.at) // the responses for two moments may arrive in any order
      return;
    oldest.hidden = isRevision || !begin || time >= begin;
    slider.hidden = !begin;
    fill(from, begin ? timeText(begin) : '');
    slider.value = stepOfTime(begin, Math.max(time, begin));
    slider.setAttribute('aria-valuetext', time ? timeText(time) : '');
    fill(title, oldest.hidden
      ? [h('strong', {}, `Showing keys as of ${isRevision ? `revision ${at}` : timeText(time)}`), time && ` (${ago(time)})`]
      : [h('strong', {}, `This node’s history only goes back to ${timeText(begin)}`), ` (${ago(begin)})`]);
  }

  function show(next) {
    current = next;
    const {at, show: shown} = next.options;
    now.setAttribute('aria-pressed', String(!at && !shown));
    deleted.toggleAttribute('aria-current', shown === 'deleted');
    past.hidden = !at;
    stop();
    if (at)
      stop = every(1000, () => showPast(at).catch(error => {
        if (![400, 410].includes(error.status))
          throw error;
        showProblem(title, error);
      }).then(() => DONE));
  }

  show(address);
  return {show, close: () => stop()};
}
