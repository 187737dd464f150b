/* The nodes: who leads, what is wrong, how many may still fail, and the last 15 minutes. The address is #/cluster; the
 * option `node` says whose plots are shown. */

import {getJson, writes} from '../core/api.js';
import {act} from '../core/dialog.js';
import {fill, h, markOf} from '../core/dom.js';
import {doubting, mainDoubt} from '../core/doubts.js';
import {every} from '../core/live.js';
import {ifAllowed} from '../core/scope.js';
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

/** [mark, text]. Good news may be out of date, so it is not shown while the page doubts it. */
function titleOf(cluster, problems) {
  if (problems.length)
    return [problems[0].kind, problems.length === 1 ? '1 problem needs attention' : `${problems.length} problems need attention`];
  if (mainDoubt())
    return ['bad', 'The current state is unknown; this is the last known one'];
  return ['good', cluster.members.length === 1 ? 'The node is healthy' : `All ${cluster.members.length} nodes are healthy`];
}

function describe(cluster, problems) {
  return [isMember(cluster) && h('p', {}, cluster.leader_id && [h('strong', {}, cluster.leader_id), ' is the leader. '],
            describeMajority(majorityOf(votersOf(cluster)))),
          problems.length > 0 && h('ul', {class: 'problems'},
            problems.map(({kind, text}) => h('li', {class: kind}, markOf(kind), text)))];
}

export function open(place, address) {
  const title = h('h1', {}, 'Cluster'), summary = h('div');
  const nodes = h('div', {class: 'nodes'});
  const history = h('section', {'aria-label': 'The last 15 minutes'}), cards = new Map();
  const store = h('section', {class: 'store', 'aria-label': 'Store size', hidden: true});
  const load = h('section', {class: 'load', 'aria-label': 'Load', hidden: true}), showLoad = openLoad(load);
  let cluster = null, plots = null;
  const add = ifAllowed({cluster: true}, h('button', {type: 'button', onclick: () => cluster && act(() => addNode(cluster))}, 'Add a node'));
  place.append(h('div', {class: 'bar'}, h('div', {role: 'status'}, title), add), summary, nodes, load, store, history);

  function showNodes() {
    for (const id of cards.keys())
      if (!cluster.members.some(member => member.id === id)) {
        cards.get(id).element.remove();
        cards.delete(id);
      }
    for (const member of cluster.members) {
      if (!cards.has(member.id)) {
        cards.set(member.id, makeCard(member.id));
        nodes.append(cards.get(member.id).element);
      }
      cards.get(member.id).show(member, cluster);
    }
  }

  function showTitle() {
    if (!cluster)
      return;
    const [kind, text] = titleOf(cluster, problemsOf(cluster)), mark = markOf(kind);
    if (title.textContent !== text) // a screen reader says it
      fill(title, mark, text);
    else
      title.firstChild.className = mark.className;
  }

  function show() {
    showTitle();
    fill(summary, describe(cluster, problemsOf(cluster)));
    showNodes();
    plots ??= openPlots(history);
    plots.show(cluster, address.options.node);
  }

  async function update() {
    cluster = join(cluster, await fetchCluster({since: cluster?.time_ms ?? 0}));
    show();
  }

  const updateLoad = async () => showLoad((await getJson('/load')).members);

  doubting.addEventListener('change', showTitle);
  const stops = [every(POLL_MS, update, writes), every(POLL_MS, updateLoad), openStore(store),
                 () => doubting.removeEventListener('change', showTitle)];
  return {
    show(next) {
      address = next;
      if (cluster)
        show();
    },
    close: () => stops.forEach(stop => stop()),
  };
}
