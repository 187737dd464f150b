/* All locks: who holds each, for how long, and who waits. The address is #/locks/TEXT, with a part of the name. The option
 * `after` selects a page. */

import {addressOf, replaceAddress} from '../core/address.js';
import {readLease} from '../core/api.js';
import {keyOfText, readable} from '../core/bytes.js';
import {ask, notify} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {listLocks, revoke} from '../core/leases.js';
import {ifAllowed} from '../core/scope.js';
import {secondsText} from '../core/units.js';
import {listOfKeys} from './leases.js';
import {action, cell, countDown, keepShowing, makePageLinks, setText, setTimeLeft, showRows, tableOf, timeLeft} from './rows.js';

const clientText = ({client, lease}) => client || `unnamed client (lease ${lease})`;

/* ---- releasing ---- */

async function askToRelease({name, owner, queue}) {
  const lease = await readLease(owner.lease), title = readable(name), [next] = queue;
  if (!lease) {
    notify(`${clientText(owner)} no longer holds the lock ${title}.`);
    return;
  }
  const answer = await ask(`Release the lock ${title}?`, [
    h('p', {}, 'The owner, ', h('strong', {}, clientText(owner)), ', is not notified. It may keep using the protected resource until ',
      `its next renewal fails or its lease runs out, which takes at most ${secondsText(Math.ceil(lease.remaining_s))}.`),
    h('p', {}, next ? ['The next client in the queue, ', h('strong', {}, clientText(next)), ', acquires the lock immediately.']
      : 'No client is waiting, so the lock will be free.'),
    lease.keys_count > 0 && [h('p', {}, 'These keys are attached to the same lease and will be deleted:'), await listOfKeys(lease)],
  ], [{value: 'release', text: 'Release', kind: 'danger'}]);
  if (!answer)
    return;
  await revoke(lease);
  notify(`${clientText(owner)} no longer holds the lock ${title}.`);
}

/* ---- the table ---- */

function makeRow(lock) {
  const {name, owner, queue} = lock, title = readable(name);
  return h('tr', {}, h('th', {scope: 'row', class: 'mono'}, title),
    cell('Held by', owner.client ? h('strong', {}, owner.client) : h('span', {class: 'faint'}, 'unnamed client'),
      h('div', {class: 'faint'}, `fencing token ${owner.fence}, `,
        h('a', {href: addressOf('leases', owner.lease)}, `lease ${owner.lease}`))),
    cell('Time left', timeLeft()),
    cell('Waiting', queue.length ? h('ol', {}, queue.map(client => h('li', {}, clientText(client))))
      : h('span', {class: 'faint'}, 'nobody')),
    h('td', {}, ifAllowed({write: name}, action('Release …', title, () => askToRelease(lock)))));
}

/* ---- searching ---- */

const lower = name => readable(name).toLowerCase();

/** Searches in all names if one answer contains them all. Otherwise, and with a token that may read only some names, the
 * node finds those that begin with the text. */
function searcher() {
  let isPartial = false;
  return async (text, after) => {
    if (!isPartial)
      try {
        const {items, next} = await listLocks({});
        isPartial = next !== null;
        if (!isPartial)
          return {items: items.filter(({name}) => lower(name).includes(lower(text))), isPartial};
      } catch (error) {
        if (error.status !== 403)
          throw error;
        isPartial = true;
      }
    return {...await listLocks({prefix: text, after}), isPartial};
  };
}

function stateText({items, isPartial}, text) {
  if (items.length)
    return text && isPartial ? 'These are the locks whose name starts with this text.' : '';
  return !text ? 'No client holds a lock.'
    : `No client holds a lock whose name ${isPartial ? 'starts with' : 'contains'} this text.`;
}

export function open(place, address) {
  const search = searcher(), body = h('tbody'), state = h('p', {class: 'hint', role: 'status'}), pages = makePageLinks();
  const input = h('input', {type: 'search', id: 'lock-name', value: readable(address.key)});
  let stop = () => {};

  function show({key: text, options: {after}}) {
    stop();
    stop = keepShowing(() => search(text, after).catch(error => {
      if (error.status === 403)
        fill(body);
      throw error;
    }), found => {
      found.items.sort((a, b) => lower(a.name) < lower(b.name) ? -1 : 1);
      showRows(body, found.items, {
        textOf: ({name, owner, queue}) => JSON.stringify([name, owner.lease, queue]),
        make: makeRow,
        update: (row, {owner}) => setTimeLeft(row, owner),
      });
      setText(state, stateText(found, text));
      pages.show(after && addressOf('locks', text), found.next && addressOf('locks', text, {after: found.next}));
    }, state, !text && 'Your token does not have permission to list all locks. Enter a prefix that it may read, for example app/.');
  }

  input.addEventListener('input', () => replaceAddress('locks', keyOfText(input.value)));
  fill(place, h('h1', {}, 'Locks'),
    h('p', {class: 'hint'}, 'This page lists the locks of the HTTP API. Locks of etcd clients are independent of these, even if ' +
      'the names are the same. An etcd lock appears under Keys, as a folder with the lock’s name.'),
    h('div', {class: 'bar'}, h('label', {for: 'lock-name'}, 'Find a lock'), input), state,
    tableOf(['Lock', 'Held by', 'Time left', 'Waiting'], body), pages.element);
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
