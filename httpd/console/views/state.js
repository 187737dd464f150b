/* Above every view: the state of the node in the header, and a banner while the page may be out of date (core/doubts.js). */

import {access} from '../core/access.js';
import {Problem} from '../core/api.js';
import {fill, h, markOf} from '../core/dom.js';
import {doubting, mainDoubt} from '../core/doubts.js';
import {every} from '../core/live.js';
import {checkRights} from '../core/scope.js';
import {timeText} from '../core/time.js';
import {plural} from '../core/units.js';
import {fetchCluster, isMember, problemsOf, whyNotCurrent} from './health.js';

const POLL_MS = 2000;

/** @param {any} cluster
 * @returns {[string, string]} */
function describe(cluster) {
  const {node_id: id, leader_id: leader} = cluster, problems = problemsOf(cluster);
  const text = !isMember(cluster) ? `${id} is not a member` : !leader ? `${id} (no leader)`
    : leader === id ? `${id} (leader)` : `${id} (follows ${leader})`;
  return [problems[0]?.kind ?? 'good', text + (problems.length ? `, ${plural(problems.length, 'warning')}` : '')];
}

/** @param {HTMLElement} header
 * @param {HTMLElement} banner */
export function openState(header, banner) {
  const link = header.appendChild(h('a', {href: '#/cluster'}));
  /** @type {any} */
  let cluster = null;
  let confirmed = 0; // when the page was last known to be current
  let clusterId = ''; // the views know revisions, which mean nothing in another cluster
  let stop = () => {};

  function show() {
    const doubt = access.refusal ? undefined : mainDoubt();
    const [mark, text] = access.refusal ? ['bad', access.refusal] : doubt?.status === 0 ? ['bad', 'This node is not responding']
      : cluster ? describe(cluster) : ['bad', doubt ? 'This node reports an error' : ''];
    const since = doubt && Math.min(confirmed, doubt.since), reason = doubt ? `Reason: ${doubt.message}` : '';
    const warning = doubt ? `This page may be out of date${since ? `: it was last current at ${timeText(since)}` : ''}. ` : '';
    fill(link, text && markOf(mark), text);
    if (banner.textContent !== warning + reason) // a screen reader says it
      fill(banner, h('strong', {}, warning), reason);
    banner.hidden = !doubt;
    document.body.classList.toggle('outdated', Boolean(doubt));
  }

  async function poll() {
    const begin = Date.now();
    cluster = await fetchCluster().catch(error => {
      cluster = error.name === 'AbortError' ? cluster : null;
      throw error;
    });
    clusterId ||= cluster.cluster_id;
    const reason = cluster.cluster_id && cluster.cluster_id !== clusterId
      ? `${cluster.node_id} now belongs to another cluster, for example after a restore. Reload the page.` : whyNotCurrent(cluster);
    if (reason) {
      confirmed ||= cluster.applied_ms;
      throw new Problem(503, reason);
    }
    if (!mainDoubt())
      confirmed = begin;
    show();
    await checkRights();
  }

  function restart() {
    stop();
    cluster = null;
    stop = access.refusal ? () => {} : every(POLL_MS, poll);
    show();
  }

  doubting.addEventListener('change', show);
  access.addEventListener('change', restart);
  restart();
}
