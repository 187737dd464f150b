/* The frame of the console: which view is shown, the state of the node, the token, and the theme.
 *
 * A view is a module in views/ with the function open(place, address). It fills the element, and returns
 * {show(address), close()}: the address has changed, but the view stays; another view follows. */

import {addressOf, parseAddress} from './core/address.js';
import {access, Problem} from './core/api.js';
import {ask, notify, showProblem} from './core/dialog.js';
import {fill, h, markOf} from './core/dom.js';
import {every} from './core/live.js';
import {plural} from './core/units.js';
import {fetchCluster, isMember, problemsOf} from './views/health.js';

const views = {
  keys: {title: 'Keys', load: () => import('./views/keys.js')},
  changes: {title: 'Changes', load: () => import('./views/changes.js')},
  cluster: {title: 'Cluster', load: () => import('./views/cluster.js')},
  locks: {title: 'Locks', load: () => import('./views/locks.js')},
  leases: {title: 'Leases', load: () => import('./views/leases.js')},
  tokens: {title: 'Tokens', load: () => import('./views/tokens.js')},
};

const place = document.getElementById('view');
let current = null; // {name, view}

/* ---- views ---- */

async function showView() {
  const address = parseAddress(location.hash);
  const name = Object.hasOwn(views, address.view) ? address.view : 'keys';
  if (current?.name === name) {
    (await current.view)?.show?.(address);
    return;
  }
  (await current?.view)?.close?.();
  const mine = current = {name, view: null};
  document.title = `${views[name].title} – ConureDB`;
  for (const link of document.querySelectorAll('#views a'))
    link.toggleAttribute('aria-current', link.dataset.view === name);
  mine.view = views[name].load().then(module => {
    place.replaceChildren();
    place.className = name;
    return mine === current ? module.open(place, parseAddress(location.hash)) : null;
  });
  mine.view.catch(error => {
    showProblem(place, error);
    console.error(error);
  });
}

function showNavigation() {
  fill(document.getElementById('views'), Object.entries(views).map(([name, view]) =>
    h('a', {href: `#/${name}`, 'data-view': name}, view.title)));
}

/* ---- the state of the node ---- */

function describe(cluster) {
  const {node_id: id, leader_id: leader} = cluster, problems = problemsOf(cluster);
  const text = !isMember(cluster) ? `${id} is not a member` : !leader ? `${id} (no leader)`
    : leader === id ? `${id} (leader)` : `${id} (follows ${leader})`;
  return [problems[0]?.kind ?? 'good', text + (problems.length ? `, ${plural(problems.length, 'warning')}` : '')];
}

async function showState() {
  let mark, text;
  try {
    [mark, text] = describe(await fetchCluster());
  } catch (error) {
    if (!(error instanceof Problem))
      throw error;
    [mark, text] = ['bad', error.status ? error.message : 'This node is not responding'];
  }
  fill(document.getElementById('state'), h('a', {href: '#/cluster'}, markOf(mark), text));
}

/* ---- the token ---- */

async function changeToken(reason) {
  const input = h('input', {type: 'password', id: 'token-text', autocomplete: 'off', spellcheck: 'false',
                            placeholder: 'conure_…'});
  const answer = await ask('Access token', [
    h('p', {}, reason),
    h('label', {for: 'token-text'}, 'Token'), input,
    h('p', {class: 'hint'}, 'The token is stored only in this browser tab. To create a token, run ',
      h('code', {}, 'conure-repl token create'), '.'),
  ], [{value: 'use', text: 'Use this token', kind: 'primary'}]);
  if (answer !== 'use')
    return false;
  access.token = input.value.trim();
  return true;
}

/* Several requests may need a token at once. After Cancel, only another view or the button asks again. */
let asking = null;

access.request = () => {
  asking ??= changeToken(access.token ? 'The cluster rejected your token.' : 'This cluster requires an access token.')
    .then(isChanged => {
      asking = isChanged ? null : asking;
      return isChanged;
    });
  return asking;
};

document.getElementById('token').addEventListener('click', async () => {
  if (await changeToken('Enter the token for this browser tab, or leave the field empty to continue without a token.')) {
    notify(access.token ? 'This tab now uses the token that you entered.' : 'This tab now uses no token.');
    (await current?.view)?.close?.();
    asking = current = null;
    showView();
  }
});

/* ---- the theme ---- */

function setTheme(theme) {
  document.documentElement.style.colorScheme = theme || 'light dark';
  localStorage.setItem('theme', theme);
}

document.getElementById('theme').addEventListener('click', () => {
  const isDark = localStorage.getItem('theme') ? localStorage.getItem('theme') === 'dark'
    : matchMedia('(prefers-color-scheme: dark)').matches;
  setTheme(isDark ? 'light' : 'dark');
});

setTheme(localStorage.getItem('theme') ?? '');
showNavigation();
document.querySelector('.skip').addEventListener('click', event => {
  event.preventDefault(); // the address is that of the view
  place.focus();
});
addEventListener('hashchange', () => {
  if (!document.querySelector('dialog'))
    asking = null;
  showView();
});
if (!location.hash)
  history.replaceState(null, '', addressOf('keys'));
showView();
setTimeout(every, 0, 5000, showState); // the view is requested first
