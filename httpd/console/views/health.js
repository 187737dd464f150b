/* What people must know about the nodes, in words. `cluster` is an answer of GET /nodes. */

import {getJson} from '../core/api.js';
import {timeText} from '../core/time.js';
import {duration, plural, size} from '../core/units.js';

/* The same limits as in the alerts (deploy/monitoring/alerts.yml). */
const DISK_FREE_BYTES = 2 * 1024 ** 3, DISK_FREE_PART = 0.1, RESTARTS = 2;
const CRASHED_S = 900; // a daemon that has run for longer has recovered
const LAG_MS = 3000; // a node that lags less counts as current

/** The answer of GET /nodes, with `cluster_id`, and with the time of the node's last change in `applied_ms`. A removed node may
 * never receive the new membership, and then still lists itself. */
export async function fetchCluster(parameters) {
  const cluster = await getJson('/nodes', parameters), status = await getJson('/status');
  if (status.membership === 'removed')
    cluster.members = cluster.members.filter(member => member.id !== cluster.node_id);
  return {...cluster, cluster_id: status.cluster_id, applied_ms: Date.parse(status.applied_time) || 0};
}

/* ---- the majority ---- */

export function votersOf(cluster) {
  return cluster.members.filter(member => member.suffrage === 'voter');
}

/** How many nodes vote, and how many of them answer; `needed` of them must agree to a change. */
export function majorityOf(voters) {
  const needed = Math.floor(voters.length / 2) + 1;
  const answering = voters.filter(member => member.reachable).length;
  return {count: voters.length, needed, answering, spare: answering - needed};
}

/** 'Writes require 2 of the 3 nodes, so the cluster tolerates 1 failure.' */
export function describeMajority({count, needed, answering, spare}) {
  const nodes = count === 1 ? 'one voting node' : count === 2 ? 'both nodes' : `${needed} of the ${count} nodes`;
  const failure = answering === count ? 'failure' : 'further failure', tolerated = spare ? plural(spare, failure) : `no ${failure}`;
  if (!count)
    return 'No voting node is left to accept writes.';
  if (spare < 0)
    return `Writes require ${nodes}, but ${answering ? `only ${answering}` : 'no node'} ${answering > 1 ? 'are' : 'is'} reachable.`;
  if (count === 1)
    return 'A single node tolerates no failure.';
  return `Writes require ${nodes}${answering === count ? '' : `, and ${answering} are reachable`}, so the cluster tolerates ${tolerated}.`;
}

/* ---- problems ---- */

/** Whether the node that has answered knows the state of the cluster. */
export function isMember(cluster) {
  return cluster.members.some(member => member.id === cluster.node_id);
}

/** Why the node that has answered may lack recent changes, or ''. */
export function whyNotCurrent(cluster) {
  const {node_id: id} = cluster, self = cluster.members.find(member => member.id === id);
  return !self ? `${id} is not a member of the cluster.` : !cluster.leader_id ? `${id} has no leader, so it learns of no changes.`
    : self.lag_ms > LAG_MS ? `${id} is ${entriesOf(self)} behind the leader.` : '';
}

function findLeader(cluster) {
  if (cluster.leader_id)
    return [];
  return [`${cluster.node_id} has no leader, so it serves only stale reads, and no writes. ` +
    (majorityOf(votersOf(cluster)).spare < 0 ? 'Start the unreachable nodes, or repair the network.' :
      `If no leader is elected soon, check that the other nodes can reach the Raft port of ${cluster.node_id}.`)];
}

const entriesOf = member => plural(member.lag_entries, 'log entry', 'log entries');

function findSilent(cluster) {
  return cluster.members.filter(member => !member.reachable).map(member => {
    if (!member.http_url)
      return `A member was added at ${member.address}, but has not started yet.`;
    const since = member.unreachable_since_ms;
    const last = since ? ` It was last seen ${duration(cluster.time_ms - since)} ago, at ${timeText(since)}.` : '';
    return `${member.id} is unreachable.${last}` + (member.lag_entries ? ` It is ${entriesOf(member)} behind.` : '') +
      ' Start it, or read its log to learn why it has stopped. Replace it only if its disk is lost.';
  });
}

/** 'is receiving a snapshot: 40% of the keys, 80.0 MiB in 12s', or '' if this node does not. */
export function snapshotOf({snapshot}, id) {
  return snapshot?.node_id === id ? `is receiving a snapshot: ${snapshot.progress}` : '';
}

function findSnapshot(cluster) {
  const {message, is_stalled: isStalled} = cluster.snapshot ?? {};
  const advice = isStalled ? 'Check the network and the disk of the receiving node.' : 'Keep the receiving node and the leader running.';
  return message ? [`${message}. ${advice}`] : [];
}

function findLate(cluster) {
  const isLate = member => member.reachable && member.lag_entries && !snapshotOf(cluster, member.id);
  return cluster.members.filter(isLate).map(member =>
    `${member.id} is ${entriesOf(member)} behind, because ${member.lag_reason}.`);
}

/* The lack of a leader has its own text. */
export const conditionsOf = member => (member.conditions ?? []).filter(({name}) => name !== 'no_leader');

function findConditions(cluster) {
  const all = cluster.members.flatMap(member => conditionsOf(member).map(({message}) => ({id: member.id, message})));
  return [...Map.groupBy(all, ({message}) => message)].map(([message, each]) =>
    `${each.map(({id}) => id).join(', ')}: ${message}.`);
}

function findFullDisks(cluster) {
  return cluster.members.flatMap(({id, samples}) => {
    const {disk_free_bytes: free, disk_bytes: all} = samples.at(-1) ?? {};
    return all && (free < DISK_FREE_BYTES || free / all < DISK_FREE_PART)
      ? [`The disk of ${id} is nearly full: ${size(free)} of ${size(all)} are free.`] : [];
  });
}

/* Only the newest sample counts: the header has no others, and a raftd that crashes loses them. */
function findRestarts(cluster) {
  return cluster.members.filter(member => member.reachable).flatMap(({id, samples}) => Object.entries(samples.at(-1)?.daemons ?? {})
    .filter(([, {restarts, uptime_s: uptime}]) => restarts > RESTARTS && uptime < CRASHED_S)
    .map(([name, {restarts, uptime_s: uptime}]) =>
      `${name} on ${id} has crashed ${restarts} times, most recently ${duration(1000 * uptime)} ago. See the node’s log for the cause.`));
}

function findVersions(cluster) {
  const nodes = Map.groupBy(cluster.members.filter(member => member.version), member => member.version);
  const parts = [...nodes].map(([version, members]) => `${members.map(member => member.id).join(', ')}: ${version}`);
  return parts.length > 1 ? [`The nodes run different versions (${parts.join('; ')}). Upgrade the older nodes.`] : [];
}

function findEvenNumber(cluster) {
  const count = votersOf(cluster).length;
  return count % 2 || !count ? [] : [`A cluster of ${count} voting nodes tolerates no more failures than a cluster of ${count - 1}. ` +
    `${count === 2 ? 'Add' : 'Add or remove'} a node to make the number odd.`];
}

/** All problems, the worst first: [{kind: 'bad' or 'warn', text}]. */
export function problemsOf(cluster) {
  if (!isMember(cluster) && snapshotOf(cluster, cluster.node_id)) // it learns the members from the snapshot
    return findSnapshot(cluster).map(text => ({kind: 'warn', text}));
  if (!isMember(cluster))
    return [{kind: 'bad', text: `${cluster.node_id}, which serves this page, is not a member of the cluster. ` +
      'Use the console of another node.'}];
  const warnings = [findSilent, findSnapshot, findConditions, findFullDisks, findRestarts, findLate, findVersions,
                    findEvenNumber];
  return [...findLeader(cluster).map(text => ({kind: 'bad', text})),
          ...warnings.flatMap(find => find(cluster)).map(text => ({kind: 'warn', text}))];
}
