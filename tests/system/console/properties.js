/* Properties of the console's parsers and path functions, for test_properties.py. Each is called many times with random(n), which
 * returns a number below n, and throws if it does not hold. */

import {addressOf, parseAddress} from '/core/address.js';
import {brief} from '/core/brief.js';
import {bytesOf, bytesOfKey, endAfter, keyOf, keyOfBytes, keyOfText, orderOf, readable} from '/core/bytes.js';
import {regions, showDifference} from '/core/diff.js';
import {readEntries} from '/core/entries.js';
import {commonFolder, foldersOf} from '/core/folder.js';
import {formats, guessFormat} from '/core/formats.js';
import {layOut, readJson} from '/core/json.js';
import {merge} from '/core/merge.js';
import {outermost} from '/core/scope.js';

const encode = text => new TextEncoder().encode(text);
let random;

const some = (choices, max) => Array.from({length: random(max + 1)}, () => choices[random(choices.length)]);
const someText = () => some([...'/ab,;"\'\\ \t\n\r#:-{}[]%?&+=!1é値😀', '\r\n', 'key', 'value', 'null', '---'], 20).join('');
const someBytes = () => Uint8Array.from(some([0, 10, 37, 47, 47, 65, 97, 0x80, 0xc3, 0xa9, 0xff], 8));
const somePath = () => some(['/', '/', 'a', 'b', '%20'], 5).join('');
const someLines = () => some(['a', 'b', 'c', ''], 10);

function someJson(depth = 3) {
  const list = () => Array.from({length: random(4)}, () => someJson(depth - 1));
  return [someText, () => random(2000) / 8 - 100, () => null, () => true, list,
    () => Object.fromEntries(list().map(value => [someText(), value]))][random(depth ? 6 : 4)]();
}

function damaged(text) {
  const at = random(text.length + 1);
  return text.slice(0, at) + someText().slice(0, random(3)) + text.slice(at + random(3));
}

function same(found, expected, input) {
  const [a, b] = [found, expected].map(value => JSON.stringify(value));
  if (a !== b)
    throw new Error(`${a} instead of ${b} for ${JSON.stringify(input)}`);
}

/* A file is read, or refused with a message for the user. */
function importOrRefuse(text) {
  try {
    readEntries(encode(text));
  } catch (error) {
    same(error.status, 400, [text.slice(0, 200), error.message]);
  }
}

export const properties = {
  keysRoundTrip() {
    const bytes = someBytes(), key = keyOfBytes(bytes), text = someText();
    same(bytesOfKey(key), bytes, key);
    same(keyOf({key_base64: bytes.toBase64()}), key, key);
    same(bytesOf({value_base64: bytes.toBase64()}, 'value'), bytes, key);
    same(keyOf({key: text.toWellFormed()}), keyOfText(text), text);
    same(keyOfText(text), keyOfBytes(encode(text)), text);
    same(orderOf(key), String.fromCharCode(...bytes), key);
    same(orderOf(endAfter(key)) > orderOf(key), true, key);
    same(/[\x00-\x1f]/.test(readable(key)), false, key);
  },
  addressesRoundTrip() {
    const key = keyOfBytes(someBytes()), options = {search: 'x' + someText()};
    same(parseAddress(addressOf('keys', key, options)), {view: 'keys', key, options}, key);
  },
  commonFolderIsTheInnermost() {
    const keys = [somePath(), somePath(), somePath()].slice(random(3));
    same(commonFolder(keys), foldersOf(keys[0]).findLast(folder => keys.every(key => key.startsWith(folder))), keys);
  },
  outermostPrefixesCoverEachKeyOnce() {
    const prefixes = [somePath(), somePath(), somePath()], key = somePath();
    const covers = prefix => key.startsWith(prefix);
    same(outermost(prefixes).filter(covers).length, Number(prefixes.some(covers)), [prefixes, key]);
  },
  jsonAgreesWithTheBrowser() {
    const value = someJson(), text = JSON.stringify(value), other = damaged(text);
    same(JSON.parse(layOut(text)), value, text);
    let isValid = true;
    try {
      JSON.parse(other);
    } catch {
      isValid = false;
    }
    same(readJson(other) === null, isValid, other);
  },
  untouchedValuesKeepTheirBytes() {
    const bytes = random(2) ? someBytes() : encode(someText()), format = formats[guessFormat(somePath(), bytes)];
    same(format.parse(format.show(bytes).replace(/\r\n?/g, '\n'), bytes), bytes, bytes);
  },
  regionsTurnOldIntoNew() {
    const old = someLines(), now = someLines(), result = [...old];
    for (const {from, until, newFrom, newUntil} of regions(old, now).reverse())
      result.splice(from, until - from, ...now.slice(newFrom, newUntil));
    same(result, now, old);
  },
  oneChangeMergesWithoutConflict() {
    const base = someLines(), now = someLines();
    for (const [mine, theirs] of [[now, base], [base, now], [now, now]])
      same(merge(base, mine, theirs).flat(), now, [base, mine, theirs]);
  },
  hexHasTwoDigitsForEachByte() {
    const bytes = someBytes();
    same(formats.hex.show(bytes), [...bytes].map(byte => (256 + byte).toString(16).slice(1)).join(' '), bytes);
  },
  invalidBase64IsRefusedWithItsLine() {
    const text = JSON.stringify([{key: 'k', value_base64: '!' + someText()}]);
    let message;
    try {
      readEntries(encode(text));
    } catch (error) {
      message = error.message;
    }
    same(message, 'Line 1: the key or the value is not valid base64.', text);
  },
  filesRoundTrip() {
    const key = 'k' + someText(), value = someText(), quote = text => `"${text.replaceAll('"', '""')}"`;
    const json = JSON.stringify({key, value}), listed = JSON.stringify([{key, value, revision: 1}]);
    for (const text of [json + '\n', listed, `key,value\n${quote(key)},${quote(value)}\n`]) {
      const found = [...readEntries(encode(text)).entries].map(([name, {bytes}]) => [name, bytes]);
      same(found, [[keyOfText(key), encode(value)]], text);
      importOrRefuse(damaged(text));
    }
    importOrRefuse(JSON.stringify({[['kvs', 'key', 'key_base64'][random(3)]]: someJson(), value: someJson()}));
  },
};

/** Returns the failures. */
export function check(seed, rounds) {
  let state = seed;
  random = below => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor(state / 2 ** 32 * below);
  };
  return Object.entries(properties).flatMap(([name, property]) => {
    try {
      for (let round = 0; round < rounds; round++)
        property();
      return [];
    } catch (error) {
      return [`${name}: ${error.message}`];
    }
  });
}

/** Gives each parser long repetitions. Linear work takes a moment, and quadratic work would not end within the timeout. */
export function checkLongInputs(count) {
  for (const unit of ['# c\n\n', ' ', '/', '\\', '"', '!', '1', '[']) {
    const text = unit.repeat(count / unit.length), bytes = encode(text);
    guessFormat('x.conf', bytes);
    brief(bytes, bytes);
    parseAddress(`#/keys/a?search=${text}`);
    commonFolder([text + 'a', text + 'b', 'c']);
    formats.hex.check(text + 'x');
    formats.json.check(text + 'x');
    showDifference(bytes, encode(`a\n${text}b`));
    importOrRefuse(`{"key":"${text}`);
    importOrRefuse(`key,value\n"${text}`);
  }
  same(layOut('['.repeat(30000) + ']'.repeat(30000)).length < 30000 * 1000, true, 'deep JSON');
  same(readJson(`"${'a'.repeat(16 << 20)}"`), null, 'the longest string');
  same(readable('%FF'.repeat(200000)).length, 800000, 'a long key');
  return [];
}
