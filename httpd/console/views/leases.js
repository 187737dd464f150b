/* All leases, with their keys. The address is #/leases, where the option `after` selects a page, or #/leases/ID for one lease. */

import {addressOf, go} from '../core/address.js';
import {readLease} from '../core/api.js';
import {readable} from '../core/bytes.js';
import {ask, attempt, notify} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {keysOfLease, listLeases, locksOfLease, renew, revoke} from '../core/leases.js';
import {PAGE, paged} from '../core/pages.js';
import {ifAllowed} from '../core/scope.js';
import {timeText} from '../core/time.js';
import {keysText} from '../core/undo.js';
import {action, cell, countDown, keepShowing, makePageLinks, setText, setTimeLeft, showRows, tableOf, timeLeft} from './rows.js';

export const listOfKeys = async lease => paged(h('ul', {class: 'keys-of-lease'}), await keysOfLease(lease), key =>
  h('li', {}, h('a', {href: addressOf('keys', key, {key: key.endsWith('/')}), class: 'mono'}, readable(key))));

const lossOf = ({name, client, isOwner}) => h('p', {}, h('strong', {}, client || 'An unnamed client'),
  isOwner ? ' loses the lock ' : ' loses its place in the queue of the lock ', h('strong', {}, readable(name)), '.');

async function askToRevoke(id) {
  const lease = await readLease(id), ended = `Lease ${id} has already expired or been revoked.`;
  if (!lease) {
    notify(ended);
    return;
  }
  const {keys_count: count} = lease;
  const answer = await ask(`Revoke lease ${id}?`, [
    h('p', {}, count ? `Revoking the lease immediately deletes ${keysText(count)}:` : 'No keys are attached to this lease.'),
    await listOfKeys(lease),
    (await locksOfLease(id)).map(lossOf),
  ], [{value: 'revoke', text: count ? `Revoke and delete ${keysText(count)}` : 'Revoke', kind: 'danger'}]);
  if (!answer)
    return;
  notify(await revoke(lease) ? `Revoked lease ${id}.` : ended);
}

function makeRow(lease) {
  const {id, keys_count: count} = lease, keys = h('div');
  const showKeys = async () => fill(keys, await listOfKeys(lease), h('p', {class: 'hint'}, `Listed at ${timeText(Date.now())}.`));
  const details = h('details', {ontoggle: () => details.open && attempt(showKeys)}, h('summary', {}, keysText(count)), keys);
  return h('tr', {}, h('th', {scope: 'row', class: 'mono'}, id),
    cell('Keys', count ? details : h('span', {class: 'faint'}, 'none')), cell('Time left', timeLeft()),
    h('td', {}, ifAllowed({writeIn: ''},
      h('div', {class: 'bar'}, action('Renew', id, () => renew(id)), action('Revoke …', id, () => askToRevoke(id))))));
}

/** {items, next}: the lease with this id, or else a page. */
async function readLeases(id, after) {
  if (!id)
    return listLeases({limit: PAGE, after});
  const {items} = await listLeases({limit: 1, after: id === '1' ? null : BigInt(id) - 1n});
  return {items: items.filter(item => item.id === id), next: null};
}

export function open(place, address) {
  const body = h('tbody'), state = h('p', {class: 'hint', role: 'status'}), pages = makePageLinks();
  const input = h('input', {type: 'search', id: 'lease-id', inputmode: 'numeric', onchange: () => go('leases', input.value.trim())});
  let stop = () => {};

  function show({key: id, options: {after}}) {
    stop();
    input.value = readable(id);
    fill(body);
    pages.show((id || after) && addressOf('leases'));
    if (id && !(/^[1-9]\d*$/.test(id) && BigInt(id) < 1n << 63n)) {
      setText(state, 'A lease ID is a positive integer with at most 19 digits.');
      return;
    }
    stop = keepShowing(() => readLeases(id, after), ({items, next}) => {
      showRows(body, items, {textOf: item => `${item.id} ${item.keys_count}`, make: makeRow, update: setTimeLeft});
      setText(state, items.length ? '' : id ? `Lease ${id} has ended, or has never existed.` : `There are no ${after ? 'further ' : ''}leases.`);
      pages.show((id || after) && addressOf('leases'), next && addressOf('leases', '', {after: next}));
    }, state);
  }

  fill(place, h('h1', {}, 'Leases'),
    h('p', {class: 'hint'}, 'A lease expires unless its client renews it, and the keys attached to the lease are then deleted. ' +
      'Locks and keys with a TTL also use leases.'),
    h('div', {class: 'bar'}, h('label', {for: 'lease-id'}, 'Find a lease by ID'), input), state,
    tableOf(['Lease', 'Keys', 'Time left'], body), pages.element);
  show(address);
  const stopCounting = countDown(body);
  return {
    show,
    close() {
      stop();
      stopCounting();
    },
  };
}
