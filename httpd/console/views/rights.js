/* The rights of a token, in words, and the form in which they are chosen. */

import {keyOfText, readable} from '../core/bytes.js';
import {h} from '../core/dom.js';

const ID = /^(?!\.+$)[A-Za-z0-9._-]{1,64}$/; // no browser sends '..' as a part of a path
const PREFIXES_MAX = 64, KEY_MAX = 1024; // of a token; bytes

const keysText = prefix => prefix ? ['keys that start with ', h('code', {}, readable(keyOfText(prefix)))] : 'all keys';

/** A list of what the token allows. */
export function showRights({read, write, cluster, tokens}) {
  const both = read.filter(prefix => write.includes(prefix));
  const only = (verb, prefixes) => prefixes.filter(prefix => !both.includes(prefix)).map(prefix => [verb, keysText(prefix)]);
  const lines = [
    ...both.map(prefix => ['read and write ', keysText(prefix)]), ...only('read ', read), ...only('write ', write),
    cluster && 'add and remove nodes', tokens && 'create, change and delete tokens, including tokens with all permissions',
  ].filter(Boolean);
  return h('ul', {class: 'allowed'}, lines.length ? lines.map(line => h('li', {}, line)) : h('li', {}, 'none'));
}

/* Which keys the token may read, or write. */
function prefixesField(id, verb, isAll) {
  const all = h('input', {type: 'checkbox', id: `${id}-all`, checked: isAll});
  const some = h('textarea', {id, spellcheck: 'false', class: 'mono', placeholder: 'app/'});
  const these = h('div', {hidden: isAll}, h('label', {for: id}, 'Prefixes, one per line'), some);
  all.addEventListener('change', () => { these.hidden = all.checked; });
  return {
    element: h('fieldset', {}, h('legend', {}, `May ${verb} keys and locks`),
      h('label', {class: 'choice'}, all, ' All'), these),
    get value() { return all.checked ? [''] : [...new Set(some.value.split('\n').map(line => line.trim()).filter(Boolean))]; },
  };
}

function problemOf({id, read, write, cluster, tokens}, known) {
  const long = [...read, ...write].find(prefix => new TextEncoder().encode(prefix).length > KEY_MAX);
  return !ID.test(id) ? 'The name must consist of 1 to 64 ASCII letters, digits, dots, underscores or hyphens.'
    : known.some(token => token.id === id && !token.expired) ? `There is already a token with the name ${id}.`
    : !read.length && !write.length && !cluster && !tokens ? 'Choose at least one permission.'
    : read.length + write.length > PREFIXES_MAX ? `A token can have at most ${PREFIXES_MAX} read and write prefixes in total.`
    : long ? `This prefix exceeds the key size limit of ${KEY_MAX} bytes: ${long.slice(0, 40)}…` : '';
}

/* What is allowed, but may not be meant. */
function hintOf({read, write, tokens}, known) {
  const open = [...read, ...write].find(prefix => prefix && !prefix.endsWith('/'));
  return !known.length && !tokens ? 'This first token will not have permission to create tokens. You will be able to create ' +
      'more tokens only with conure-repl --data-dir on a node’s machine.'
    : open ? `The prefix ${open} also matches ${open}2 and ${open}-old/. To match only the folder, enter ${open}/` : '';
}

/** The form for a further token, which calls submit(token, isUsed). known() returns the present tokens. The first one should have
 * all permissions, and this tab has to use it, because it needs a token from then on. */
export function rightsForm(known, submit) {
  const isFirst = !known().length;
  const id = h('input', {id: 'token-id', autocomplete: 'off', placeholder: 'ci', value: isFirst && 'admin'});
  const read = prefixesField('token-read', 'read', isFirst), write = prefixesField('token-write', 'write', isFirst);
  const box = (name, options) => h('input', {type: 'checkbox', id: name, checked: isFirst, ...options});
  const choice = (input, text) => h('label', {class: 'choice'}, input, ` ${text}`);
  const cluster = box('token-cluster'), tokens = box('token-tokens'), isUsed = box('token-use', {disabled: isFirst});
  const hint = h('p', {class: 'hint', role: 'status'}), problem = h('p', {class: 'problem', role: 'alert'});
  const valueOf = () => ({id: id.value.trim(), read: read.value, write: write.value, cluster: cluster.checked,
                          tokens: tokens.checked});
  const form = h('form', {class: 'rights', oninput: () => { hint.textContent = hintOf(valueOf(), known()); }},
    h('label', {for: 'token-id'}, 'Name'), id, read.element, write.element, choice(cluster, 'May add and remove nodes'),
    choice(tokens, 'May create, change and delete tokens, including tokens with all permissions'),
    choice(isUsed, 'Use the new token in this tab'), hint, problem, h('button', {class: 'primary'}, 'Create the token'));
  form.addEventListener('submit', event => {
    event.preventDefault();
    problem.textContent = problemOf(valueOf(), known());
    if (!problem.textContent)
      submit(valueOf(), isUsed.checked);
  });
  return form;
}
