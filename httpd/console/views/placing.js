/* Where keys go: the names that the user edits for a copy, a rename or an import. */

import {keyOfText, readable} from '../core/bytes.js';
import {ask} from '../core/dialog.js';
import {fill, h} from '../core/dom.js';
import {commonFolder, foldersOf} from '../core/folder.js';

/** @param {string} id
 * @param {string} key
 * @param {object} [more] attributes */
export const nameInput = (id, key, more) =>
  h('input', {id, class: 'mono', value: readable(key), autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...more});

/** The key for a name that was edited. The parts that the user has left of the old name keep their bytes, even if they are
 * not text. The other parts lose the spaces around them, and a folder gets its final slash.
 * @param {string} text
 * @param {string} old
 * @param {boolean} isFolder */
export function keyOfName(text, old, isFolder) {
  const parts = new Map(old.split('/').map(part => [readable(part), part]));
  const key = text.split('/').map(part => parts.get(part) ?? parts.get(part.trim()) ?? keyOfText(part.trim())).join('/');
  return isFolder && key && !key.endsWith('/') ? `${key}/` : key;
}

/** The name of a folder's export, without the extension.
 * @param {string} folder */
export const fileNameOf = folder =>
  (readable(folder) || 'all keys').replace(/[^\p{L}\p{N}.-]+/gu, '_').replace(/^[._]+|_+$/g, '') || 'keys';

/** The prefixes that are proposed. Keys that are in the folder already keep their names. An export does not say which folder
 * it contains, so only a folder that has given the file its name is removed. Otherwise, no part of the keys is lost.
 * @param {string} folder into which the user imports
 * @param {string} common the innermost folder with all keys of the file
 * @param {string} fileName */
function propose(folder, common, fileName) {
  const name = fileName.match(/^(.*?)( ?\(\d+\))?\.ndjson$/)?.[1]; // browsers number repeated downloads
  const exported = foldersOf(common, false).find(each => fileNameOf(each) === name) ?? '';
  const kept = exported.length > folder.length ? exported : folder;
  return common.startsWith(folder) ? {from: kept, to: kept} : {from: exported, to: folder};
}

/** Asks which folder of the file's keys is replaced by which other folder. Resolves to the function that gives each key its
 * new name, or to null.
 * @param {string} folder
 * @param {string[]} keys
 * @param {string} fileName */
export async function askForPlace(folder, keys, fileName) {
  const common = commonFolder(keys), proposed = propose(folder, common, fileName);
  const fromInput = nameInput('import-from', proposed.from, {list: 'import-folders'}), toInput = nameInput('import-to', proposed.to);
  const example = h('div', {role: 'status'});
  let {from, to} = proposed;
  const placed = (/** @type {string} */ key) => to + key.slice(from.length);
  const mono = (/** @type {string} */ key) => h('strong', {class: 'mono'}, readable(key));
  const answer = ask('Where do these keys belong?', [
    h('label', {for: 'import-from'}, 'Remove this folder from the keys in the file'), fromInput,
    h('datalist', {id: 'import-folders'}, foldersOf(common, false).slice(1).map(each => h('option', {value: readable(each)}))),
    h('label', {for: 'import-to'}, 'Put them into this folder'), toInput,
    h('p', {class: 'hint'}, 'Both may be empty. The folder need not exist yet.'), example,
  ], [{value: 'place', text: 'Continue', kind: 'primary'}]);
  const update = () => {
    from = keyOfName(fromInput.value, common, true);
    to = keyOfName(toInput.value, `${common}/${folder}`, true);
    const wrong = keys.find(key => !key.startsWith(from) || !to && key === from);
    toInput.form.querySelector('.primary').disabled = wrong !== undefined;
    fill(example, wrong === undefined
      ? [...new Set([keys[0], keys[keys.length - 1]])].map(key => h('p', {}, mono(key), ' becomes ', mono(placed(key))))
      : h('p', {class: 'problem'}, 'The key ', mono(wrong), wrong === from ? ' would have no name.' : [' is not in ', mono(from), '.']));
  };
  toInput.form.addEventListener('input', update);
  update();
  toInput.focus();
  toInput.setSelectionRange(toInput.value.length, toInput.value.length);
  return await answer ? placed : null;
}
