/* One node of the cluster, as a card: its role, its figures, and what can be done with it. */

import {act} from '../core/dialog.js';
import {fill, h, markOf} from '../core/dom.js';
import {ifAllowed} from '../core/scope.js';
import {duration, number, plural, size} from '../core/units.js';
import {conditionsOf, snapshotOf} from './health.js';
import {makeLeader, removeNode, replaceNode} from './members.js';

const sum = values => values.reduce((a, b) => a + b, 0);

function stateOf(member, cluster) {
  if (!member.http_url)
    return ['warn', 'not started yet'];
  if (!member.reachable)
    return ['warn', 'unreachable'];
  if (snapshotOf(cluster, member.id))
    return ['warn', snapshotOf(cluster, member.id)];
  if (member.lag_entries)
    return ['warn', `behind the leader, because ${member.lag_reason}`];
  if (conditionsOf(member).length)
    return ['warn', conditionsOf(member)[0].message];
  return ['good', member.suffrage === 'voter' ? 'healthy' : 'learner (does not vote yet)'];
}

function describeRestarts(daemons) {
  const restarted = Object.entries(daemons).filter(([, daemon]) => daemon.restarts);
  const texts = restarted.map(([name, {restarts, uptime_s: uptime}]) =>
    `${name}: ${restarts}` + (uptime === undefined ? '' : ` (last ${duration(uptime * 1000)} ago)`));
  return texts.join('; ') || 'none';
}

function describeDisk({disk_free_bytes: free, disk_bytes: all}) {
  return all && `${size(free)} free (${Math.floor(100 * free / all)}%)`;
}

/** [name, value]: without a value, nothing is known. */
function factsOf(member) {
  const sample = member.samples.at(-1), running = member.reachable && sample;
  const daemons = Object.values(sample?.daemons ?? {});
  const uptime = Math.max(0, ...daemons.map(daemon => daemon.uptime_s ?? 0)); // 0: not known
  return [
    ['Lag', member.lag_entries === 0 ? 'none'
      : member.lag_entries && `${plural(member.lag_entries, 'entry', 'entries')}, ${duration(member.lag_ms)}`],
    ['Disk', sample && describeDisk(sample)],
    ['Memory', running && size(sum(daemons.map(daemon => daemon.memory_bytes)))],
    ['Uptime', running && uptime && duration(1000 * uptime)],
    ['Restarts', running && describeRestarts(sample.daemons)],
    ['Round trip', member.round_trip_us && `${number(member.round_trip_us / 1000)} ms`],
    ['Version', member.version],
    ['Raft address', member.address],
    ['URL', member.http_url &&
      h('a', {href: `${member.http_url}/#/cluster`}, member.http_url)],
  ].filter(([, value]) => value);
}

/** Returns {element, show(member, cluster)}. The buttons stay the same elements, so that they keep the focus. */
export function makeCard(id) {
  const state = h('p'), facts = h('dl'), role = h('span', {class: 'role'});
  let cluster = null;
  const button = (text, run) => h('button', {type: 'button', 'aria-label': `${text}: ${id}`, onclick: () =>
    act(() => run(cluster, cluster.members.find(member => member.id === id)))}, text);
  const lead = button('Make leader', makeLeader), replace = button('Replace', replaceNode);
  return {
    element: h('article', {class: 'node', 'aria-label': id}, h('h2', {}, id, ' ', role), state, facts,
      ifAllowed({cluster: true}, h('div', {class: 'bar'}, lead, replace, button('Remove', removeNode)))),
    show(member, now) {
      const [kind, text] = stateOf(member, now);
      cluster = now;
      lead.hidden = member.is_leader || !member.reachable || member.suffrage !== 'voter';
      replace.hidden = !member.http_url;
      role.textContent = member.is_leader ? 'leader' : '';
      fill(state, markOf(kind), text);
      fill(facts, factsOf(member).map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value))));
    },
  };
}
