/* The versions of a key: when and by whom it was changed, the difference between any two, and restoring one. */

import {versions} from '../core/api.js';
import {brief} from '../core/brief.js';
import {act, showProblem} from '../core/dialog.js';
import {showDifference} from '../core/diff.js';
import {fill, h, headOf, keepFocus} from '../core/dom.js';
import {follow} from '../core/follow.js';
import {paged} from '../core/pages.js';
import {restore} from '../core/restore.js';
import {ifAllowed} from '../core/scope.js';
import {ago, timeText} from '../core/time.js';
import {authorOf} from './author.js';

const textOf = ({deleted, expired, bytes}, before) =>
  deleted ? expired ? 'expired' : 'deleted' : brief(bytes, before?.bytes);

export function openVersions(place, key) {
  const difference = h('div', {'aria-live': 'polite'});
  const table = h('tbody'), more = h('div');
  let found = [], old = 1, now = 0; // positions of the two versions that are compared

  function compare() {
    const [a, b] = [found[old], found[now]];
    const title = a ? `Changes from revision ${a.revision} to revision ${b.revision}`
      : b ? `Oldest known version (revision ${b.revision})` : 'The history contains no versions of this key.';
    fill(difference, h('h2', {}, title), b && showDifference(a?.bytes, b.bytes));
  }

  const radio = (name, label, index, isChecked, choose) => h('td', {}, h('input', {
    type: 'radio', name, checked: isChecked, 'aria-label': `${label} revision ${found[index].revision}`,
    onchange: () => { choose(index); compare(); },
  }));

  function rowOf(version, index) {
    const {time, revision, deleted, bytes} = version;
    const current = found[0];
    const restoreIt = () => act(() => restore({key, old: {revision, bytes}, now: current.deleted ? null : current}));
    return h('tr', {}, radio('old', 'From', index, index === old, chosen => { old = chosen; }),
      radio('now', 'To', index, index === now, chosen => { now = chosen; }),
      h('td', {}, revision),
      h('td', {}, time ? [timeText(time), ' ', h('div', {class: 'faint'}, ago(new Date(time)))] : 'unknown'),
      h('td', {}, authorOf(version)),
      h('td', {class: deleted ? 'faint' : 'mono'}, textOf(version, found[index + 1] ?? found[index - 1])),
      h('td', {}, index === 0 ? 'current' : !deleted && ifAllowed({write: key}, h('button', {onclick: restoreIt}, 'Restore'))));
  }

  /* A pair that the user has chosen stays chosen, and the focus stays in the table. */
  function show(next) {
    const pair = [old, now].map(index => next.findIndex(({revision}) => revision === found[index]?.revision));
    const isKept = (old !== 1 || now !== 0) && pair.every(index => index >= 0);
    const focused = [table, more].some(part => part.contains(document.activeElement)) && document.activeElement;
    [old, now] = isKept ? pair : [1, 0];
    found = next;
    const length = Math.max(table.rows.length, old + 1, now + 1);
    fill(more, paged(fill(table), found, rowOf, length)[1]);
    compare();
    if (focused && found.length)
      keepFocus(focused.matches('.show-more') ? more.firstChild : table.querySelector(`[name=${focused.name || 'now'}]:checked`) ?? table.querySelector('input'));
  }

  async function refresh() {
    try {
      show(await versions(key));
    } catch (error) {
      if (error.status !== 403)
        throw error;
      showProblem(difference, error);
    }
  }

  fill(place, h('table', {class: 'versions'}, headOf(['From', 'To', 'Revision', 'Time', 'Author', 'Value']), table), more, difference);
  return {close: follow({key}, refresh)};
}
