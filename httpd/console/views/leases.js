/* All leases, with their keys. The address is #/leases/ID, where the list begins with this lease. */

import {addressOf, go} from '../core/address.js';
import {readLease} from '../core/api.js';
import {keyOf, readable} from '../core/bytes.js';
import {ask, attempt, notify, showProblem} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {listLeases, renew, revoke} from '../core/leases.js';
import {every} from '../core/live.js';
import {keysText} from '../core/undo.js';
import {action, cell, countDown, setText, setTimeLeft, showRows, tableOf, timeLeft} from './rows.js';

const REFRESH_MS = 1000;
const PAGE = 100; // there may be ten million

/** The keys of a lease, of which the API names only the first ones. */
export const listOfKeys = ({keys, keys_count: count}) => h('ul', {class: 'keys-of-lease'}, keys.map(record => keyOf(record)).map(key =>
  h('li', {}, h('a', {href: addressOf('keys', key, {key: key.endsWith('/')}), class: 'mono'}, readable(key)))),
count > keys.length && h('li', {}, `and ${keysText(count - keys.length)} more`));

async function askToRevoke(id) {
  const lease = await readLease(id);
  if (!lease) {
    notify(`Lease ${id} has already expired or been revoked.`);
    return;
  }
  const {keys_count: count} = lease;
  const answer = await ask(`Revoke lease ${id}?`, [
    h('p', {}, count ? `Revoking the lease immediately deletes ${keysText(count)}:` : 'No keys are attached to this lease.'),
    listOfKeys(lease),
    h('p', {}, 'If a client uses this lease to hold or wait for a lock, the client loses the lock or its place in the queue.'),
  ], [{value: 'revoke', text: count ? `Revoke and delete ${keysText(count)}` : 'Revoke', kind: 'danger'}]);
  if (!answer)
    return;
  await revoke(id);
  notify(`Revoked lease ${id}.`);
}

function makeRow({id, keys_count: count}, update) {
  const details = h('details', {}, h('summary', {}, keysText(count)));
  details.addEventListener('toggle', () => attempt(async () =>
    details.append(listOfKeys(await readLease(id) ?? {keys: [], keys_count: 0}))), {once: true});
  const run = fn => async () => {
    await fn(id);
    await update();
  };
  return h('tr', {}, h('th', {scope: 'row', class: 'mono'}, id),
    cell('Keys', count ? details : h('span', {class: 'faint'}, 'none')), cell('Time left', timeLeft()),
    h('td', {}, h('div', {class: 'bar'}, action('Renew', id, run(renew)), action('Revoke …', id, run(askToRevoke)))));
}

/** The id before this one, after which the list begins with it. */
const before = id => /^[1-9]\d*$/.test(id) ? String(BigInt(id) - 1n) : '';

export function open(place, address) {
  let first = address.key;
  const body = h('tbody'), state = h('p', {class: 'hint', role: 'status'});
  const toFirst = h('a', {href: addressOf('leases'), hidden: true}, 'First page'), toNext = h('a', {hidden: true}, 'Next page');
  const input = h('input', {type: 'search', id: 'lease-id', inputmode: 'numeric', value: first});

  async function update() {
    const shown = first;
    if (shown && !before(shown)) {
      body.replaceChildren();
      setText(state, 'A lease ID is a positive integer.');
      return;
    }
    try {
      const {items, next} = await listLeases({limit: PAGE, after: before(shown)});
      if (shown !== first)
        return;
      showRows(body, items, {textOf: ({id, keys_count: count}) => `${id} ${count}`, make: item => makeRow(item, update),
                             update: setTimeLeft});
      setText(state, items.length ? '' : first ? 'There are no leases with this ID or a higher one.' : 'There are no leases.');
      [toFirst.hidden, toNext.hidden] = [!first, !next];
      toNext.href = addressOf('leases', next && String(BigInt(next) + 1n));
    } catch (error) {
      showProblem(state, error);
    }
  }

  input.addEventListener('change', () => go('leases', input.value.trim()));
  fill(place, h('h1', {}, 'Leases'),
    h('p', {class: 'hint'}, 'A lease expires unless its client renews it, and the keys attached to the lease are then deleted. ' +
      'Locks and keys with a TTL also use leases.'),
    h('div', {class: 'bar'}, h('label', {for: 'lease-id'}, 'Start at ID'), input), state,
    tableOf(['Lease', 'Keys', 'Time left'], body), h('div', {class: 'bar'}, toFirst, toNext));
  const ends = [every(REFRESH_MS, update), countDown(body)];
  return {
    show(next) {
      first = input.value = next.key;
      update();
    },
    close: () => ends.forEach(end => end()),
  };
}
