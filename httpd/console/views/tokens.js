/* The access tokens: what each of them allows, when it expires, creating and deleting them. */

import {access} from '../core/access.js';
import {change, getJson, postJson, Problem} from '../core/api.js';
import {act, ask, notify} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {secondsText} from '../core/units.js';
import {rightsForm, showRights} from './rights.js';
import {action, cell, keepShowing, setText, tableOf} from './rows.js';

const SECRET_LENGTH = 43;

/** The name in 'conure_NAME_SECRET', where both may contain underscores. */
const usedToken = () => access.token.slice('conure_'.length, -SECRET_LENGTH - 1);

/* ---- the secret ---- */

/* Browsers have a clipboard only for pages with https or of the same machine. */
async function copy(input) {
  input.select();
  try {
    await navigator.clipboard.writeText(input.value);
    notify('Copied the token to the clipboard.');
  } catch {
    notify('The browser denied access to the clipboard. Press Ctrl+C or ⌘C to copy the selected token.');
  }
}

function showSecret(place, {id, token}) {
  const input = h('input', {id: 'secret', readonly: true, class: 'mono', value: token});
  fill(place, h('section', {class: 'secret', 'aria-label': 'The new token'}, h('h2', {}, `Created the token ${id}`),
    h('p', {}, 'Copy the token now, because it is shown only once. Clients send it in the header ',
      h('code', {}, 'Authorization: Bearer TOKEN'), '.'),
    h('label', {for: 'secret'}, 'Token'), h('div', {class: 'bar'}, input,
      h('button', {type: 'button', class: 'primary', onclick: () => copy(input)}, 'Copy'),
      h('button', {type: 'button', onclick: () => fill(place)}, 'I have stored it'))));
  input.select();
  place.scrollIntoView({block: 'nearest'});
}

/* ---- deleting ---- */

function warningOf(token, tokens) {
  if (tokens.length === 1)
    return ['This is the last token. Deleting it can turn authentication off, which gives every client on a node’s machine full access. ',
            'For that reason, you can delete it only by running this command on a node’s machine: ',
            h('code', {}, `conure-repl --data-dir DIRECTORY token delete ${token.id}`)];
  if (token.tokens && !tokens.some(other => other !== token && other.tokens))
    return 'No other token has permission to manage tokens. If you delete this token, you can create and delete tokens only with ' +
      'conure-repl --data-dir on a node’s machine.';
  return null;
}

async function askToDelete(token, tokens) {
  const isLast = tokens.length === 1, warning = warningOf(token, tokens);
  const answer = await ask(`Delete the token ${token.id}?`, [
    !isLast && h('p', {}, 'Clients that use this token will be rejected. You cannot undo this, because a new token with the same ' +
      'name has a different secret. The token has these permissions:'),
    !isLast && showRights(token),
    !isLast && token.id === usedToken() &&
      h('p', {class: 'problem'}, 'You are using this token in this tab. If you delete it, the console will ask for another token.'),
    warning && h('p', {class: 'problem'}, warning),
  ], isLast ? [] : [{value: 'delete', text: 'Delete', kind: 'danger'}]);
  if (!answer)
    return;
  await change('DELETE', `/tokens/${token.id}`);
  notify(`Deleted the token ${token.id}.`);
}

/* ---- the list ---- */

const noTokens = () => [
  h('p', {}, h('strong', {}, 'There are no tokens yet.'),
    ' Clients on a node’s own machine have full access, and clients on other machines are rejected.'),
  h('p', {class: 'problem'}, 'Once you create a token, every client must authenticate.'),
  h('p', {}, 'First create a token with all permissions, which this tab will use. Then create a token for each application.'),
];

function showTokens(place, tokens) {
  const rowOf = token => {
    const isUsed = token.id === usedToken();
    return h('tr', {}, h('th', {scope: 'row'}, token.id, isUsed && h('div', {class: 'faint'}, 'used in this tab')),
      h('td', {}, showRights(token)), cell('Expires'), h('td', {}, action('Delete …', token.id, () => askToDelete(token, tokens))));
  };
  fill(place, tokens.length ? tableOf(['Token', 'Permissions', 'Expires'], h('tbody', {}, tokens.map(rowOf))) : noTokens());
}

/* Only a cluster with a leader knows the remaining time. */
function expiryText({expired, ttl_s: ttl, remaining_s: remaining}) {
  if (expired)
    return 'has expired';
  if (!ttl)
    return 'never';
  return remaining === null ? 'unknown' : `in ${secondsText(Math.ceil(remaining))}`;
}

/* The rows stay while only the time passes, so that they keep the focus. */
const withoutTimes = tokens => JSON.stringify(tokens, (name, value) => name === 'remaining_s' ? undefined : value);

/* A repeated request would fail because the token exists, and nobody would know its secret. */
function create(token) {
  return postJson('/tokens', token, {once: true}).catch(error => {
    throw error.status === 504 ? new Problem(504, `The node did not confirm that it created the token ${token.id}. ` +
      'If the token appears in the list, delete it and create it again, because its secret is lost.') : error;
  });
}

let adopted = null; // a new token that this tab uses from now on, which opens the view again

export function open(place) {
  let tokens = null; // until the list has been read
  const list = h('div'), secret = h('div'), form = h('div');
  const creating = h('details', {hidden: true}, h('summary', {}, 'New token'), form);

  async function submit(token, isUsed) {
    const created = await create(token);
    if (isUsed) {
      adopted = created;
      access.use(created.token);
    } else {
      showSecret(secret, created);
      showForm();
    }
  }

  function showForm() {
    fill(form, rightsForm(() => tokens, (token, isUsed) => act(() => submit(token, isUsed))));
    creating.hidden = false;
    creating.open = !tokens.length;
  }

  function show({tokens: next}) {
    const before = tokens;
    tokens = next;
    if (withoutTimes(next) !== withoutTimes(before))
      showTokens(list, tokens);
    list.querySelectorAll('[data-title=Expires]').forEach((each, index) => setText(each, expiryText(tokens[index])));
    if (!before || !before.length !== !next.length)
      showForm();
  }

  fill(place, h('h1', {}, 'Access tokens'), secret, list, creating);
  if (adopted?.token === access.token)
    showSecret(secret, adopted);
  adopted = null;
  return {close: keepShowing(() => getJson('/tokens'), show, list)};
}
