/* The nodes: who leads, what is wrong, how many may still fail, and the last 15 minutes. The address is #/cluster; the
 * option `node` says whose plots are shown. */

import {getJson} from '../core/api.js';
import {fill, h, markOf} from '../core/dom.js';
import {every} from '../core/live.js';
import {timeText} from '../core/time.js';
import {describeMajority, fetchCluster, isMember, majorityOf, problemsOf, votersOf} from './health.js';
import {openLoad} from './load.js';
import {addNode} from './members.js';
import {makeCard} from './node.js';
import {openPlots} from './plots.js';
import {openStore} from './store.js';

const HISTORY_MS = 900000, POLL_MS = 2000;

/** The newest answer, with the samples of the answers before. */
function join(before, answer) {
  for (const member of answer.members) {
    const known = before?.members.find(each => each.id === member.id)?.samples ?? [];
    const samples = new Map([...known, ...member.samples].map(sample => [sample.time_ms, sample]));
    member.samples = [...samples.values()].sort((a, b) => a.time_ms - b.time_ms)
      .filter((sample, at, {length}) => at === length - 1 || sample.time_ms > answer.time_ms - HISTORY_MS);
  }
  return answer;
}

function titleOf(cluster, problems) {
  if (problems.length)
    return problems.length === 1 ? '1 problem needs attention' : `${problems.length} problems need attention`;
  return cluster.members.length === 1 ? 'The node is healthy' : `All ${cluster.members.length} nodes are healthy`;
}

function describe(cluster, problems) {
  return [isMember(cluster) && h('p', {}, cluster.leader_id && [h('strong', {}, cluster.leader_id), ' is the leader. '],
            describeMajority(majorityOf(votersOf(cluster)))),
          problems.length > 0 && h('ul', {class: 'problems'},
            problems.map(({kind, text}) => h('li', {class: kind}, markOf(kind), text)))];
}

export function open(place, address) {
  const title = h('h1', {}, 'Cluster'), summary = h('div'), age = h('p', {class: 'problem'});
  const nodes = h('div', {class: 'nodes'});
  const history = h('section', {'aria-label': 'The last 15 minutes'}), cards = new Map();
  const store = h('section', {class: 'store', 'aria-label': 'Store size', hidden: true});
  const load = h('section', {class: 'load', 'aria-label': 'Load', hidden: true}), showLoad = openLoad(load);
  let cluster = null, plots = null;
  const add = h('button', {type: 'button', onclick: () => cluster && addNode(cluster).then(update)}, 'Add a node');
  place.append(h('div', {class: 'bar'}, h('div', {role: 'status'}, title), add), age, summary, nodes, load, store, history);

  function showNodes() {
    for (const id of cards.keys())
      if (!cluster.members.some(member => member.id === id)) {
        cards.get(id).element.remove();
        cards.delete(id);
      }
    for (const member of cluster.members) {
      if (!cards.has(member.id)) {
        cards.set(member.id, makeCard(member.id, update));
        nodes.append(cards.get(member.id).element);
      }
      cards.get(member.id).show(member, cluster);
    }
  }

  function show() {
    const problems = problemsOf(cluster), text = titleOf(cluster, problems);
    const mark = markOf(problems[0]?.kind ?? 'good');
    if (title.textContent !== text) // a screen reader says it
      fill(title, mark, text);
    else
      title.firstChild.className = mark.className;
    fill(summary, describe(cluster, problems));
    showNodes();
    plots ??= openPlots(history);
    plots.show(cluster, address.options.node);
  }

  async function update() {
    try {
      cluster = join(cluster, await fetchCluster({since: cluster?.time_ms ?? 0}));
      age.textContent = '';
    } catch (error) {
      age.textContent = error.message + (cluster ? ` This page was last updated at ${timeText(cluster.time_ms)}.` : '');
      return;
    }
    show();
  }

  const updateLoad = async () => showLoad((await getJson('/load')).members);

  const stops = [every(POLL_MS, update), every(POLL_MS, updateLoad), openStore(store)];
  return {
    show(next) {
      address = next;
      if (cluster)
        show();
    },
    close: () => stops.forEach(stop => stop()),
  };
}
