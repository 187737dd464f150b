/* The keys as a tree, and beside it the chosen key or folder. The address is #/keys/KEY; a key that ends with '/' is a
 * folder, unless the option `key` says that the key itself is meant. With the option `at`, everything is shown as it was
 * at this revision or time, and with show=deleted, what was deleted lately. */

import {replaceAddress} from '../core/address.js';
import {h} from '../core/dom.js';
import {chosenBy, commonFolder} from '../core/folder.js';
import {readablePrefixes} from '../core/scope.js';
import {openDeleted} from './deleted.js';
import {openFolder} from './folder.js';
import {openMoment} from './moment.js';
import {openPast} from './past.js';
import {openTitle} from './title.js';
import {openTree} from './tree.js';
import {openValue} from './value.js';
import {openVersions} from './versions.js';

/* They are read when they are opened. */
function openVersionsBelow(place, {key}) {
  const content = h('div');
  let versions = null;
  const details = h('details', {ontoggle: () => {
    versions?.close();
    content.replaceChildren();
    versions = details.open && details.isConnected ? openVersions(content, key) : null;
  }}, h('summary', {}, 'Earlier versions of this key'), content);
  place.append(details);
  return {close: () => versions?.close()};
}

/* The parts of the panel, one below the other. */
function partsOf(address) {
  if (address.options.show === 'deleted')
    return [openDeleted];
  const content = chosenBy(address).isFolder ? [openFolder] : [openValue, openVersionsBelow];
  return [openTitle, ...(address.options.at ? [openPast] : []), ...content];
}

/* On a phone, a key stands in place of the tree. The folders in its title lead back. */
const isDetail = address => address.options.show === 'deleted' || !chosenBy(address).isFolder;

/* A token for one folder begins there. */
async function goHome() {
  const {hash} = location, home = commonFolder(await readablePrefixes());
  if (home && hash === location.hash)
    replaceAddress('keys', home);
}

export function open(place, address) {
  const moment = h('section', {class: 'moment', 'aria-label': 'History'});
  const tree = h('section', {class: 'tree', 'aria-label': 'Keys'});
  const panel = h('section', {class: 'panel', 'aria-label': 'Selected key or folder'});
  let shown = null; // what the panel shows
  place.append(moment, tree, panel);

  const above = [openMoment(moment, address), openTree(tree, address)];
  let parts = [];
  const showPanel = next => {
    place.classList.toggle('detail', isDetail(next));
    const name = JSON.stringify([next.key, next.options]);
    if (name === shown)
      return;
    shown = name;
    parts.forEach(part => part.close());
    panel.replaceChildren();
    parts = partsOf(next).map(openPart => openPart(panel.appendChild(h('div')), next));
  };
  showPanel(address);
  if (!address.key && !Object.keys(address.options).length)
    goHome().catch(() => {}); // the tree needs the same response, and shows the problem
  return {
    show(next) {
      above.forEach(part => part.show(next));
      showPanel(next);
    },
    close() {
      [...above, ...parts].forEach(part => part.close());
    },
  };
}
