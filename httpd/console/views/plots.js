/* What the nodes did in the last 15 minutes. The nodes keep the samples, so the plots continue after a change of leader
 * and a restart of httpd. */

import {go} from '../core/address.js';
import {fill, h} from '../core/dom.js';
import {timeText} from '../core/time.js';
import {number} from '../core/units.js';
import {makePlot} from './plot.js';

const STEP_MS = 5000, MINUTES = 15; // all nodes take their samples at the same times
const ARRIVAL_MS = 1000; // the newest samples need some time until this node has them

const rate = name => sample => sample.interval_ms && sample[name] * 1000 / sample.interval_ms;
const sum = values => values.reduce((a, b) => a + b, 0);
const memoryOf = sample => sum(Object.values(sample.daemons).map(daemon => daemon.memory_bytes)) / 1024 ** 2;

/* A plot with `parts` has a line for each of them, and `merge` makes one value of those of several nodes. A plot with
 * `value` has a line for each node. */
const kinds = [
  {title: 'Requests per second', merge: sum,
   parts: ['reads', 'writes', 'lists', 'watches', 'others', 'errors'].map(name => [name, rate(name)])},
  {title: 'Request latency (ms, slowest node)', merge: values => Math.max(...values),
   parts: ['read', 'write'].flatMap(name => ['p50', 'p99'].map(part =>
     [`${name}s ${part}`, sample => sample[`${name}_${part}_ms`]]))},
  {title: 'Log syncs per second', value: rate('log_syncs')},
  {title: 'Log sync latency (ms)', value: sample => sample.log_sync_ms},
  {title: 'Replication lag (entries)', value: sample => sample.lag_entries},
  {title: 'Memory (MiB)', value: memoryOf},
];

/* ---- samples ---- */

function timesUntil(ms) {
  const last = Math.floor((ms - ARRIVAL_MS) / STEP_MS) * STEP_MS;
  return Array.from({length: MINUTES * 60000 / STEP_MS + 1}, (_, at, count = MINUTES * 60000 / STEP_MS) =>
    last - (count - at) * STEP_MS);
}

/** The sample of each time, or undefined. If a single one is missing, the next one describes its time, too. */
function samplesAt(times, {samples}) {
  const found = Array(times.length);
  for (const sample of samples) {
    const at = Math.round((sample.time_ms - times[0]) / STEP_MS);
    if (sample.interval_ms > 1.5 * STEP_MS && at > 0)
      found[at - 1] ??= sample;
    if (at >= 0 && at < times.length)
      found[at] = sample;
  }
  return found;
}

/** [{name, style, values}]: a value that is not known is undefined or null. */
function linesOf(kind, times, members) {
  if (kind.value)
    return members.map(({id, style, samples}) =>
      ({name: id, style, values: samples.map(sample => sample && kind.value(sample))}));
  return kind.parts.map(([name, value], style) => ({name, style, values: times.map((_, at) => {
    const known = members.map(({samples}) => samples[at] && value(samples[at])).filter(Number.isFinite);
    return known.length ? kind.merge(known) : undefined;
  })}));
}

/** The moments at which another node began to lead. */
function leadersOf(times, members) {
  let leader = null;
  return times.flatMap((_, at) => {
    const next = members.find(({id, samples}) => samples[at]?.is_leader && id !== leader)?.id;
    const marks = next && leader ? [{at, text: `new leader: ${next}`}] : [];
    leader = next ?? leader;
    return marks;
  });
}

/* ---- the page ---- */

/** One line for each minute, the newest first. */
function tableOf(title, {times, lines}) {
  const rows = times.map((_, at) => at).filter(at => (times.length - 1 - at) % (60000 / STEP_MS) === 0).reverse();
  return h('table', {}, h('caption', {}, title),
    h('thead', {}, h('tr', {}, h('th', {scope: 'col'}, 'Time'),
      lines.map(line => h('th', {scope: 'col', class: 'number'}, line.name)))),
    h('tbody', {}, rows.map(at => h('tr', {}, h('th', {scope: 'row'}, timeText(times[at])), lines.map(({values}) =>
      h('td', {class: 'number'}, Number.isFinite(values[at]) ? number(values[at]) : 'unknown'))))));
}

/** Returns {show(cluster, id)}: draws the plots of this node, or of all nodes. */
export function openPlots(place) {
  let times = [], chosen = null, shown = [], drawn = null;
  const choose = at => {
    chosen = at === null ? null : times[at];
    for (const plot of plots)
      plot.choose(at);
  };
  const plots = kinds.map(({title}) => makePlot({title, format: number, onchoose: choose}));
  const select = h('select', {id: 'plots-node', onchange: () => go('cluster', '', {node: select.value})});
  const tables = h('div', {class: 'tables', tabindex: 0, role: 'group', 'aria-label': 'Plot data'});
  const showTables = () => fill(tables, details.open && shown.map((data, at) => tableOf(kinds[at].title, data)));
  const details = h('details', {ontoggle: showTables}, h('summary', {}, 'Show the plots as tables'), tables);
  place.append(
    h('div', {class: 'bar'}, h('h2', {}, `The last ${MINUTES} minutes`),
      h('label', {for: 'plots-node'}, 'Node'), select),
    h('div', {class: 'plots'}, plots.map(plot => plot.element)), details);

  function showChoice(members, id) {
    const names = ['', ...members.map(member => member.id)];
    if (names.join() !== [...select.options].map(option => option.value).join())
      fill(select, names.map(name => h('option', {value: name}, name || 'All nodes')));
    select.value = id ?? '';
  }

  return {
    show(cluster, id) {
      const next = timesUntil(cluster.time_ms), name = [next[0], id, cluster.members.length].join();
      if (name === drawn)
        return;
      drawn = name;
      times = next;
      showChoice(cluster.members, id);
      const members = cluster.members.map((member, style) =>
        ({id: member.id, style, samples: samplesAt(times, member)}));
      const marks = leadersOf(times, members);
      const picked = members.filter(member => !id || member.id === id);
      shown = kinds.map(kind => ({times, marks, lines: linesOf(kind, times, picked)}));
      plots.forEach((plot, at) => plot.show(shown[at]));
      if (chosen)
        choose(Math.max(0, times.indexOf(chosen)));
    },
  };
}
