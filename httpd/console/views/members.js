/* Adding, replacing and removing a node, and choosing the leader. Each dialog says what this does to the majority, and
 * refuses nothing that the API allows. `cluster` is an answer of GET /nodes. */

import {access} from '../core/access.js';
import {getJson, postJson, Problem} from '../core/api.js';
import {act, ask, attempt, notify, showProblem} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {every} from '../core/live.js';
import {isSameMachine, raftAddressOf, waysOf} from './command.js';
import {describeMajority, isMember, majorityOf, votersOf} from './health.js';

/* The user has decided on the state that the dialog showed, so the change is not repeated when that state may have passed. */
const changeMembers = (path, body) => postJson(path, body, {once: true});

const warn = text => h('p', {class: 'problem', role: 'alert'}, text);

/* ---- the majority ---- */

/** What is true when only `voters` vote, with a warning if they could not agree to anything. */
function describeAfter(voters) {
  const majority = majorityOf(voters);
  return [h('p', {}, `After this change: ${describeMajority(majority)}`), majority.spare < 0 && warn(
    'The cluster would lose its quorum. It would serve only stale reads, and accept no writes or membership changes.')];
}

/** A warning if there is no majority even now. */
function warnNow(cluster) {
  return majorityOf(votersOf(cluster)).spare < 0 &&
    warn('The cluster has no quorum. This change is not possible until enough nodes are reachable again.');
}

/* ---- remove, transfer ---- */

export async function removeNode(cluster, {id}) {
  const others = cluster.members.filter(member => member.id !== id);
  const answer = await ask(`Remove ${id}?`, [
    describeAfter(votersOf({members: others})), warnNow(cluster),
    h('p', {}, `Stop ${id} after you have removed it. To add the node again later, first move its old data_dir aside.`),
    id === cluster.node_id && h('p', {}, `${id} serves this page. After the removal, use the console of another node: `,
      others.filter(member => member.reachable).map(member =>
        [h('a', {href: `${member.http_url}/#/cluster`}, member.id), ' '])),
  ], [{value: 'remove', text: `Remove ${id}`, kind: 'danger'}]);
  if (!answer)
    return;
  await changeMembers('/remove', {ID: id});
  notify(`${id} was removed.`);
}

export async function makeLeader(cluster, {id}) {
  const answer = await ask(`Make ${id} the leader?`, [
    h('p', {}, `The quorum does not change. ${describeMajority(majorityOf(votersOf(cluster)))}`), warnNow(cluster),
    h('p', {}, 'Writes pause briefly while the new leader takes over.'),
  ], [{value: 'transfer', text: `Make ${id} the leader`, kind: 'primary'}]);
  if (!answer)
    return;
  await changeMembers('/transfer', {ID: id});
  notify(`${id} is now the leader.`);
}

/* ---- add, replace ---- */

/** Calls `tell` with what the node does, until it votes. Returns a function that ends this. */
function waitFor(id, isNew, tell, onend) {
  return every(1000, async () => {
    const cluster = await getJson('/nodes');
    const member = cluster.members.find(each => each.id === id);
    isNew ||= !member?.reachable; // otherwise this is still the old one
    if (!member || !isNew || !member.reachable)
      tell(isNew ? `Waiting for ${id} to join …` : `The old ${id} is still running. Stop it first.`);
    else if (cluster.snapshot?.node_id === id)
      tell(`${cluster.snapshot.message}.`);
    else if (member.suffrage !== 'voter' || member.lag_entries)
      tell(`${id} is copying the data, and becomes a voter once it has caught up.`);
    else
      onend(cluster);
  });
}

function nextId({members}) {
  const [, name, number] = members.findLast(member => member.http_url).id.match(/^(.*?)(\d*)$/);
  for (let next = Number(number || 1) + 1; ; next++)
    if (!members.some(member => member.id === name + next))
      return name + next;
}

function problemOfId({members}, id) {
  if (members.some(member => member.id === id))
    return `${id} is already a member. Choose another ID. If the disk of ${id} is lost, cancel and choose Replace.`;
  return /^[\w.-]{1,64}$/.test(id) ? '' : 'The ID must consist of 1 to 64 ASCII letters, digits, dots, underscores or hyphens.';
}

/** For a node that cannot ask to be added: it has no seeds, or the cluster requires a token and has no cluster key. */
function joinForm(id, address, isNeeded) {
  const answer = h('div');
  const join = () => changeMembers('/join', {ID: id.value.trim(), RaftAddr: address.value.trim()})
    .then(() => fill(answer), error => showProblem(answer, error));
  return h('details', {open: isNeeded},
    h('summary', {}, isNeeded ? 'Then add the node here' : 'Add a node that is already running without seeds'),
    isNeeded && h('p', {class: 'hint'}, 'A cluster that has tokens but no cluster key does not let a node join by itself.'),
    h('label', {for: 'raft-address'}, 'Raft address (raft_addr)'), address, answer,
    h('div', {class: 'actions'}, h('button', {type: 'button', onclick: () => act(join)}, 'Add this node')));
}

function showWay({text, lines}) {
  const block = h('pre', {tabindex: 0}, lines);
  const copy = () => attempt(async () => {
    getSelection().selectAllChildren(block);
    await navigator.clipboard?.writeText(lines); // only with https, or on localhost
  });
  return [h('p', {class: 'hint'}, text), block,
    h('div', {class: 'actions'}, h('button', {type: 'button', onclick: copy}, 'Copy'))];
}

/** Shows how to set up the new machine, and waits until the node votes. `old` is the member to replace, if any. */
async function setUp(cluster, old, title, texts) {
  const known = old ?? cluster.members.find(member => member.http_url);
  const id = h('input', {id: 'new-id', value: old?.id ?? nextId(cluster), readonly: Boolean(old), spellcheck: 'false'});
  const host = h('input', {id: 'new-host', placeholder: '10.0.0.4', spellcheck: 'false',
                           value: old || isSameMachine(known) ? known.address.replace(/:\d+$/, '') : ''});
  const address = h('input', {id: 'raft-address', placeholder: '10.0.0.4:7001', spellcheck: 'false'});
  const {servers: peers} = await getJson('/raft/config');
  const hasKey = peers.some(peer => peer.encrypted); // a member that is down has no encrypted connection
  const needsJoin = Boolean(access.token) && !hasKey;
  const ways = h('div', {id: 'new-command'}), progress = h('p', {role: 'status'});
  const join = h('div', {}, (!old || needsJoin) && joinForm(id, address, needsJoin));
  let stop = () => {};
  const update = () => {
    const node = {id: id.value.trim(), host: host.value.trim() || 'ADDRESS', old}, problem = !old && problemOfId(cluster, node.id);
    stop();
    fill(progress);
    fill(ways, problem ? warn(problem) : waysOf(cluster, node, hasKey).map(showWay));
    join.hidden = Boolean(problem);
    if (problem)
      return;
    address.defaultValue = host.value.trim() && raftAddressOf(cluster, node);
    stop = waitFor(node.id, !old, text => { progress.textContent = text; }, now => {
      progress.closest('dialog').close();
      notify(`${node.id} has joined the cluster. ${describeMajority(majorityOf(votersOf(now)))}`);
    });
  };
  id.addEventListener('input', update);
  host.addEventListener('input', update);
  const answer = ask(title, [texts,
    h('label', {for: 'new-id'}, 'Node ID'), id, h('label', {for: 'new-host'}, 'Host name or IP address'), host, ways, join, progress,
  ], []);
  update();
  await answer;
  stop();
}

export function addNode(cluster) {
  if (!isMember(cluster))
    throw new Problem(409, `${cluster.node_id} is not a member of the cluster. Use the console of another node.`);
  const after = [...votersOf(cluster), {reachable: true}];
  return setUp(cluster, null, 'Add a node', [describeAfter(after), warnNow(cluster),
    after.length % 2 === 0 &&
      h('p', {}, `A cluster of ${after.length} nodes tolerates no more failures than a cluster of ${after.length - 1}. ` +
        `To tolerate one more failure, grow the cluster to ${after.length + 1} nodes.`)]);
}

export function replaceNode(cluster, old) {
  const others = cluster.members.filter(member => member !== old);
  const meanwhile = majorityOf(votersOf({members: [...others, {...old, reachable: false}]}));
  return setUp(cluster, old, `Replace ${old.id}`, [
    h('p', {}, `Replace ${old.id} only if its disk is lost. Otherwise, start it again, or read its log to learn why it has stopped. ` +
      'The new node starts with the same node_id and an empty data_dir.'),
    h('p', {}, `Until the new node has copied the data: ${describeMajority(meanwhile)}`),
    meanwhile.spare < 0 && warn(`${old.id} cannot be replaced, because the other nodes do not form a quorum.`)]);
}
