/* The access tokens: what each of them allows, creating and deleting them. */

import {access, getJson, Problem, send} from '../core/api.js';
import {ask, attempt, notify, showProblem} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {rightsForm, showRights} from './rights.js';
import {action, tableOf} from './rows.js';

const SECRET_LENGTH = 43;

/** The name in 'conure_NAME_SECRET', where both may contain underscores. */
const usedToken = () => access.token.slice('conure_'.length, -SECRET_LENGTH - 1);

/* ---- the secret ---- */

/* Browsers have a clipboard only for pages with https or of the same machine. */
async function copy(input) {
  input.select();
  try {
    await navigator.clipboard.writeText(input.value);
    notify('The token is copied.');
  } catch {
    notify('This browser does not let the page copy. The token is selected: press Ctrl-C, or ⌘C.');
  }
}

function showSecret(place, {id, token}) {
  const input = h('input', {id: 'secret', readonly: true, class: 'mono', value: token});
  fill(place, h('section', {class: 'secret', 'aria-label': 'The new token'}, h('h2', {}, `The token ${id} is created`),
    h('p', {}, 'Copy it now: it is shown only once. Programs send it as ', h('code', {}, 'Authorization: Bearer …')),
    h('label', {for: 'secret'}, 'Token'), h('div', {class: 'bar'}, input,
      h('button', {type: 'button', class: 'primary', onclick: () => copy(input)}, 'Copy'),
      h('button', {type: 'button', onclick: () => fill(place)}, 'I have stored it'))));
  input.select();
  place.scrollIntoView({block: 'nearest'});
}

/* ---- deleting ---- */

function warningOf(token, tokens) {
  if (tokens.length === 1)
    return ['This is the last token. Without it, everybody on the machines of the nodes may do everything, ',
            'so it can be deleted only there: ',
            h('code', {}, `conure-repl --data-dir DIRECTORY token delete ${token.id}`)];
  if (token.tokens && !tokens.some(other => other !== token && other.tokens))
    return 'No other token can create and delete tokens. Afterwards, this is possible only on the machine of a node.';
  return null;
}

async function askToDelete(token, tokens) {
  const isLast = tokens.length === 1, warning = warningOf(token, tokens);
  const answer = await ask(`Delete the token ${token.id}?`, [
    !isLast && h('p', {}, 'Programs that use it are refused from then on. This cannot be undone: a new token has another ' +
      'secret. It allows:'),
    !isLast && showRights(token),
    token.id === usedToken() && h('p', {class: 'problem'}, 'This tab uses this token. It will ask you for another one.'),
    warning && h('p', {class: 'problem'}, warning),
  ], isLast ? [] : [{value: 'delete', text: 'Delete', kind: 'danger'}]);
  if (!answer)
    return;
  await send('DELETE', `/tokens/${token.id}`);
  notify(`The token ${token.id} is deleted.`);
}

/* ---- the list ---- */

const noTokens = () => [
  h('p', {}, h('strong', {}, 'There is no token yet.'),
    ' Everybody on the machines of the nodes may do everything, and clients on other machines are refused.'),
  h('p', {class: 'problem'}, 'From the first token on, every client needs one, also those that work now without.'),
  h('p', {}, 'So create a token with all permissions first, use it in this tab, and then create one for each program.'),
];

function showTokens(place, tokens, update) {
  const rowOf = token => {
    const erase = async () => {
      await askToDelete(token, tokens);
      await update();
    };
    const isUsed = token.id === usedToken();
    return h('tr', {}, h('th', {scope: 'row'}, token.id, isUsed && h('div', {class: 'faint'}, 'used in this tab')),
      h('td', {}, showRights(token)), h('td', {}, action('Delete …', token.id, erase)));
  };
  fill(place, tokens.length ? tableOf(['Token', 'Permissions'], h('tbody', {}, tokens.map(rowOf))) : noTokens());
}

export function open(place) {
  let tokens = null; // until the list has been read
  const list = h('div'), secret = h('div'), form = h('div');
  const creating = h('details', {hidden: true}, h('summary', {}, 'New token'), form);

  async function update() {
    try {
      const isFirst = !tokens;
      ({tokens} = await getJson('/tokens'));
      showTokens(list, tokens, update);
      if (isFirst)
        showForm();
    } catch (error) {
      showProblem(list, error);
    }
  }

  /* A repeated request would fail because the token exists, and nobody would know its secret. So it is sent once. */
  async function create(token, isUsed) {
    try {
      const created = await (await send('POST', '/tokens', {body: JSON.stringify(token)})).json();
      if (isUsed)
        access.token = created.token;
      showSecret(secret, created);
      tokens = null;
    } catch (error) {
      throw [0, 504].includes(error.status) ? new Problem(504, `It is unknown whether the token ${token.id} was created. ` +
        'If it appears in the list, delete it and create another one.') : error;
    } finally {
      await update();
    }
  }

  function showForm() {
    fill(form, rightsForm(tokens, (token, isUsed) => attempt(() => create(token, isUsed))));
    creating.hidden = false;
    creating.open = !tokens.length;
  }

  fill(place, h('h1', {}, 'Access tokens'), secret, list, creating);
  update();
  return {};
}
