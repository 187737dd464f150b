/* The address of a view: #/VIEW/KEY?OPTION=VALUE&... It contains all that is needed to show the same again, so it can
 * be sent to a colleague. */

import {keyOfBytes, keyOfText} from './bytes.js';

/* People and browsers write a key in many ways, such as user:42 or user%3a42. */
const keyOfPath = path => path.replace(/%([\da-f]{2})|./gisu,
  (letter, digits) => digits ? keyOfBytes([parseInt(digits, 16)]) : keyOfText(letter));

/** {view, key, options}: the key may be empty. */
export function parseAddress(hash) {
  const [path, query = ''] = hash.replace(/^#?\/?/, '').split(/\?(.*)/s);
  const [view, key = ''] = path.split(/\/(.*)/s);
  return {view, key: keyOfPath(key), options: Object.fromEntries(new URLSearchParams(query))};
}

/** For href. Options that are empty are left out. */
export function addressOf(view, key = '', options = {}) {
  const query = new URLSearchParams(Object.entries(options).filter(([, value]) => value)).toString();
  return `#/${view}${key ? '/' + key : ''}${query ? '?' + query : ''}`;
}

export function go(view, key, options) {
  location.hash = addressOf(view, key, options);
}

/** Changes the address without a new entry in the browser's history. */
export function replaceAddress(view, key, options) {
  history.replaceState(null, '', addressOf(view, key, options));
  dispatchEvent(new HashChangeEvent('hashchange'));
}
