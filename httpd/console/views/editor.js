/* Edits the bytes of a value as text (area.js), and marks the first error.
 *
 * Browsers need seconds to show a line of some MiB. So a large value is shown in parts, of which only the current one is
 * in the area, and bytes that nobody has touched are never converted. */

import {textOfBytes} from '../core/bytes.js';
import {fill, h} from '../core/dom.js';
import {formats} from '../core/formats.js';
import {STRINGS_MAX, stringsOf} from '../core/strings.js';
import {openArea} from './area.js';

const TEXT_PART = 64 << 10, HEX_PART = 8 << 10; // bytes
const LINES_PART = 2000; // a text area needs seconds for 16,000 lines, however short they are
const CHECK_MAX = 1 << 20; // bytes; checking more would take so long that typing stops
const CHECK_MS = 250; // after the last key was pressed

/* The colours of a text, by the name of its key. meson.build lists the modes of CodeMirror. */
const modes = [[/\.toml$/i, 'toml'], [/\.(xml|html|svg)$/i, 'xml'], [/\.sh$/i, 'shell'], [/nginx.*\.conf$/i, 'nginx'],
  [/\.(ini|properties|env|conf|cfg)$/i, 'properties']];

const modeOf = (key, name) =>
  ({json: 'application/json', yaml: 'yaml', text: modes.find(([pattern]) => pattern.test(key))?.[1]})[name] ?? null;

/** A part ends with a line, if there is one, and never within a character. */
function endOfPart(bytes, from, isHex) {
  const limit = from + (isHex ? HEX_PART : TEXT_PART);
  if (isHex)
    return Math.min(limit, bytes.length);
  let end = from;
  for (let at = from, lines = 0; at < limit && lines < LINES_PART; at++) {
    if (at === bytes.length)
      return at;
    if (bytes[at] === 0x0a) {
      end = at + 1;
      lines++;
    }
  }
  return end > from ? end : endOfCharacter(bytes, limit);
}

function endOfCharacter(bytes, end) {
  while ((bytes[end] & 0xc0) === 0x80)
    end--;
  return end;
}

function countLines(bytes) {
  let count = 0;
  for (let at = 0; at < bytes.length; at++)
    if (bytes[at] === 0x0a || (bytes[at] === 0x0d && bytes[at + 1] !== 0x0a))
      count++;
  return count;
}

/** {bytes, size, edited}: how many lines (for hex: bytes) it has, and its text if somebody has changed it, or null. */
function partsOf(bytes, isHex) {
  const parts = [];
  for (let from = 0; from < bytes.length || !parts.length; from += parts.at(-1).bytes.length) {
    const part = bytes.subarray(from, endOfPart(bytes, from, isHex));
    parts.push({bytes: part, size: isHex ? part.length : countLines(part), edited: null});
  }
  return parts;
}

function join(pieces) {
  const whole = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}

/** What the user has typed into a value: the editor shows it, and can continue with it later. Bytes that are
 * not text are always shown as hex. */
export function makeDraft(bytes, wanted) {
  const name = textOfBytes(bytes) === null ? 'hex' : wanted;
  return {name, bytes, parts: partsOf(bytes, name === 'hex'), current: 0};
}

/** `onCheck` is called with the first error in the text, or null, whenever it was checked, and at its first change. */
export function openEditor(place, {key, isReadOnly, onCheck}) {
  const bar = h('div', {class: 'bar parts'}), frame = h('div', {class: 'editor'});
  const strings = h('pre', {tabindex: 0, role: 'region', 'aria-label': 'Readable text'});
  const beside = h('div', {class: 'strings', hidden: true}, h('h2', {}, 'Readable text'), strings);
  let draft, format, parts, current;
  let shown; // the text before it was edited
  let timer, lastProblem;
  place.append(bar, h('div', {class: 'panes'}, frame, beside));
  const area = openArea(frame, {isReadOnly, onInput() {
    clearTimeout(timer);
    timer = setTimeout(checkIfOpen, CHECK_MS);
    if (parts[current].edited === null) // the first change can be saved at once
      onCheck(lastProblem);
  }});

  const positionOf = index => parts.slice(0, index).reduce((sum, part) => sum + part.size, 0);
  const textOf = part => part.edited ?? format.show(part.bytes);
  const bytesOf = part => part.edited === null ? part.bytes : format.parse(part.edited, part.bytes);

  /* Keeps what the user has typed into the current part. */
  function keep() {
    const part = parts[current], text = area.text();
    part.edited = text === shown ? null : text;
    if (part.edited !== null)
      part.size = text.split('\n').reduce((sum, line) => sum + format.lineSize(line), 0) - (format.isStrict ? 0 : 1);
  }

  /** {index, text}: the first error, and the line in the current part. */
  function problem() {
    keep();
    const size = parts.reduce((sum, part) => sum + part.bytes.length, 0);
    if (!format.isStrict && size > CHECK_MAX)
      return null;
    const found = format.check(format.isStrict ? area.text() : parts.map(textOf).join(''));
    const first = format.isStrict ? 0 : positionOf(current);
    return found && {index: found.line - 1 - first, text: `Line ${found.line}: ${found.message}`};
  }

  /* ---- drawing ---- */

  function showPart(index) {
    current = draft.current = index;
    shown = format.show(parts[index].bytes).replace(/\r\n?/g, '\n');
    area.show(parts[index].edited ?? shown, {mode: modeOf(key, draft.name), explain: format.explain});
    drawBar();
    check();
  }

  function turnTo(index) {
    if (format.isStrict && problem())
      return;
    keep();
    showPart(index);
  }

  function drawBar() {
    const choice = h('select', {'aria-label': 'Part of the value', onchange: () => turnTo(Number(choice.value))},
      parts.map((_, index) =>
        h('option', {value: index, selected: index === current}, `Part ${index + 1} of ${parts.length}`)));
    const button = (text, label, index) =>
      h('button', {type: 'button', 'aria-label': label, disabled: !parts[index], onclick: () => turnTo(index)}, text);
    bar.hidden = parts.length < 2;
    fill(bar, button('‹', 'Previous part', current - 1), choice, button('›', 'Next part', current + 1));
  }

  function showStrings() {
    const shown = parts.length * HEX_PART > STRINGS_MAX ? [parts[current]] : parts;
    const found = draft.name === 'hex' ? stringsOf(join(shown.map(bytesOf))) : [];
    beside.hidden = !found.length;
    fill(strings, found.join('\n'));
  }

  function check() {
    const found = problem(), positions = [positionOf(current)];
    for (const line of area.text().split('\n'))
      positions.push(positions.at(-1) + format.lineSize(line));
    /* Lines that are typed before the next check continue the numbers. */
    const last = positions.length - 1;
    area.number(index => format.label(positions[index] ?? positions[last] + index - last), found?.index);
    if (!found || !format.isStrict)
      showStrings();
    lastProblem = found;
    onCheck(found);
  }

  function checkIfOpen() {
    if (frame.isConnected)
      check();
  }

  return {
    type: area.type,
    problem,
    show(next) {
      draft = next;
      format = formats[draft.name];
      parts = draft.parts;
      showPart(draft.current);
      format.load?.().then(checkIfOpen);
    },
    /** The value as it is now, and accept(), which says that it was saved: what is typed later counts as changed. */
    take() {
      keep();
      const taken = parts.map(part => ({part, edited: part.edited, bytes: bytesOf(part)}));
      return {
        bytes: join(taken.map(({bytes}) => bytes)),
        accept() {
          keep();
          for (const {part, edited, bytes} of taken) {
            [part.bytes, part.edited] = [bytes, part.edited === edited ? null : part.edited];
            if (part === parts[current])
              shown = edited ?? shown;
          }
        },
      };
    },
    isChanged() {
      keep();
      return parts.some(part => part.edited !== null);
    },
  };
}
