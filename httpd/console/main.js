/* The frame of the console: which view is shown, the token, and the theme.
 *
 * A view is a module in views/ with the function open(place, address). It fills the element, and returns
 * {show(address), close()}: the address has changed, but the view stays; another view follows. */

import {access} from './core/access.js';
import {addressOf, parseAddress} from './core/address.js';
import {act, ask, notify, report, showProblem} from './core/dialog.js';
import {fill, h} from './core/dom.js';
import {openState} from './views/state.js';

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

function closeView() {
  current?.view.then(view => view?.close?.(), () => {}); // showView has shown the error
  current = null;
  place.className = '';
  fill(place);
}

async function showView() {
  const {view: wanted} = parseAddress(location.hash), name = Object.hasOwn(views, wanted) ? wanted : 'keys';
  if (current?.name === name) {
    const mine = current, view = await mine.view;
    if (mine === current)
      view?.show?.(parseAddress(location.hash)); // it may have changed again
    return;
  }
  closeView();
  document.title = `${views[name].title} – ConureDB`;
  for (const link of document.querySelectorAll('#views a'))
    link.toggleAttribute('aria-current', link.dataset.view === name);
  if (access.refusal) {
    fill(place, h('p', {class: 'problem'}, access.refusal), h('button', {type: 'button', onclick: askForToken}, 'Enter a token'));
    askForToken();
    return;
  }
  const mine = current = {name, view: null};
  mine.view = views[name].load().then(module => {
    if (mine !== current)
      return null;
    place.className = name;
    return module.open(place, parseAddress(location.hash));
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

/* ---- the token ---- */

const INVALID = 'This token is invalid: it contains a space, a curly quote, an invisible character or another character that no ' +
  'token has. Copy only the token itself.';

/* It is not an action, because it may interrupt one. */
async function askForToken() {
  if (document.getElementById('token-text'))
    return;
  const input = h('input', {type: 'password', id: 'token-text', autocomplete: 'off', spellcheck: 'false', placeholder: 'conure_…'});
  const problem = h('p', {class: 'problem', role: 'alert'});
  input.addEventListener('input', () => {
    problem.textContent = /[^!-~]/.test(input.value.trim()) ? INVALID : '';
    input.setCustomValidity(problem.textContent);
  });
  const answer = await ask('Access token', [
    h('p', {}, access.refusal || 'Enter another token, or leave the field empty to use none. Unsaved changes will be discarded.'),
    h('label', {for: 'token-text'}, 'Token'), input, problem,
    h('p', {class: 'hint'}, 'The token is stored only in this browser tab. To create a token, run ',
      h('code', {}, 'conure-repl token create'), '.'),
  ], [{value: 'use', text: 'Use this token', kind: 'primary'}]);
  if (!answer)
    return;
  access.use(input.value.trim());
  notify(access.token ? 'This tab now uses the token that you entered.' : 'This tab now uses no token.');
}

/* Nothing stays that was read with the former token. */
access.addEventListener('change', () => {
  for (const dialog of document.querySelectorAll('dialog.question')) {
    dialog.close('');
    dialog.remove();
  }
  fill(document.getElementById('notices'));
  closeView();
  showView();
});

/* Unsaved edits stay, because they belong to the same client. */
access.addEventListener('rights', () => {
  closeView();
  showView();
  notify('The permissions of your token have changed.');
});

document.getElementById('token').addEventListener('click', () => act(askForToken));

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
addEventListener('hashchange', showView);
addEventListener('error', ({error}) => error && report(error));
addEventListener('unhandledrejection', ({reason}) => report(reason));
if (!location.hash)
  history.replaceState(null, '', addressOf('keys'));
showView();
setTimeout(openState, 0, document.getElementById('state'), document.getElementById('outdated')); // the view is requested first
