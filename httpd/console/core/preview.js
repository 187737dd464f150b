/* What a restore, an import or a copy would do: a summary, and a list of the keys. */

import {readable} from './bytes.js';
import {showDifference} from './diff.js';
import {fill, h} from './dom.js';
import {paged} from './pages.js';
import {keysText} from './undo.js';

/** @typedef {{bytes: Uint8Array, lease?: object | null} | null} Version */
/** @typedef {{key: string, old: Version, now: Version, note?: string}} Difference `old` will replace `now`. */

/** What loses data comes first, so that it is not on a later page.
 * @type {{name: string, sign: string, includes: (difference: Difference) => unknown}[]} */
const kinds = [
  {name: 'deleted (created after that time)', sign: '−', includes: ({old, now}) => !old && now},
  {name: 'overwritten', sign: '~', includes: ({old, now}) => old && now},
  {name: 'restored', sign: '+', includes: ({old, now}) => old && !now},
];

/** Each key can be opened to see what changes.
 * @param {Difference} difference
 * @param {{name: string, sign: string}} kind */
function detailsOf({key, old, now, note}, {name, sign}) {
  const remark = note ?? (old?.lease && 'expires');
  const details = h('details', {}, h('summary', {}, h('span', {title: name}, sign), ` ${readable(key)}`,
    remark && h('span', {class: 'faint'}, ` (${remark})`)));
  details.addEventListener('toggle', () => details.append(showDifference(now?.bytes, old?.bytes)), {once: true});
  return details;
}

/** Returns the content for a dialog.
 * @param {Difference[]} differences
 * @param {{restored?: string, same?: number, leftOut?: Set<Difference>}} options `restored` is the word for what happens to
 *   a missing key, and `same` the number of further keys that do not differ. With `leftOut`, the user can leave keys out. */
export function describe(differences, {restored = 'restored', same = 0, leftOut}) {
  const groups = kinds.map(({name, sign, includes}) =>
    ({name: name === 'restored' ? restored : name, sign, members: differences.filter(includes)}));
  const items = groups.flatMap(kind => kind.members.map(difference => ({difference, kind})));
  const summary = h('ul', {class: 'summary', 'aria-live': 'polite'}), list = h('div');
  const all = h('input', {type: 'checkbox', onchange: () => choose(differences, all.checked)});

  function show() {
    const counts = groups.map(({name, members}) => ({name, count: members.filter(member => !leftOut?.has(member)).length}));
    fill(summary, [...counts, {name: 'left out', count: leftOut?.size ?? 0}].map(({name, count}) =>
      count > 0 && h('li', {}, h('strong', {}, keysText(count)), ` will be ${name}`)));
    all.checked = !leftOut?.size;
    all.indeterminate = !all.checked && leftOut?.size !== differences.length;
    list.querySelectorAll('input').forEach((/** @type {HTMLInputElement} */ box, /** @type {number} */ index) => {
      box.checked = !leftOut?.has(items[index].difference);
    });
  }

  /** @param {Difference[]} chosen
   * @param {boolean} isIncluded */
  function choose(chosen, isIncluded) {
    chosen.forEach(difference => isIncluded ? leftOut?.delete(difference) : leftOut?.add(difference));
    show();
  }

  const lineOf = (/** @type {typeof items[0]} */ {difference, kind}) => {
    const box = leftOut && h('input', {type: 'checkbox', checked: !leftOut.has(difference),
      'aria-label': `Include ${readable(difference.key)}`, onchange: () => choose([difference], box.checked)});
    return h('div', {class: 'line'}, box, detailsOf(difference, kind));
  };
  show();
  return [summary, same > 0 && h('p', {}, `${keysText(same)} ${same === 1 ? 'is' : 'are'} identical already.`),
    h('div', {class: 'differences'}, leftOut && h('label', {class: 'line'}, all, 'All keys'), paged(list, items, lineOf))];
}
