/* The area in which a text is edited: CodeMirror, or a plain text area if the node was built without it. */

import {h} from '../core/dom.js';

/** @typedef {{isReadOnly: boolean, onInput: () => void}} Options */
/** @typedef {{mode: string | null, explain?: (line: string) => string}} Look */
/** @typedef {object} Area
 * @property {() => string} text All line breaks are LF.
 * @property {(text: string, look: Look) => void} show Begins with another text.
 * @property {(text: string) => void} type Replaces the text as the user would.
 * @property {(label: (index: number) => string, wrong?: number) => void} number Labels the lines, and marks one. */

/* CodeMirror's own list, and the no-break space, which the browser would turn into a space when its line is edited. */
const INVISIBLE = /[\u0000-\u001f\u007f-\u00a0\u00ad\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff\ufff9-\ufffc]/g;

/** @param {HTMLElement} place
 * @param {Options} options
 * @returns {Area} */
function openPlain(place, {isReadOnly, onInput}) {
  const area = h('textarea', {'aria-label': 'Value', wrap: 'off', spellcheck: 'false', autocapitalize: 'off',
                              readonly: isReadOnly, rows: 16, oninput: onInput});
  place.append(area);
  return {
    text: () => area.value,
    show(text) {
      area.value = text;
      area.setSelectionRange(0, 0);
    },
    type(text) {
      area.value = text;
      onInput();
    },
    number() {},
  };
}

/** CodeMirror handles keys itself. It leaves other input, such as a dead key or an emoji picker, to the browser, and
 * reads the DOM 80 ms after the input has ended. That loses text if a key or a redraw comes first, or if the text follows
 * a tab. So this function takes the text from the events instead. It needs `display.input`, an internal of CodeMirror 5.
 * @param {any} mirror
 * @param {Options} options
 * @returns {() => string} Returns the text on the screen, without ending a composition. */
function followInput(mirror, {isReadOnly, onInput}) {
  const {input} = mirror.display;
  /** @type {HTMLElement} */
  const field = mirror.getInputField();
  /** @type {string | null} */
  let composed = null; // what the screen shows instead of the selection, until the composition ends

  /* An input method selects the text that it replaces, and CodeMirror ignores the selection during a composition. */
  function readSelection() {
    const {composing} = input;
    input.composing = null;
    input.pollSelection();
    input.composing = composing;
  }

  /** @param {string | null} text */
  function commit(text) {
    composed = input.composing = null;
    if (isReadOnly)
      mirror.refresh();
    else if (text !== null)
      mirror.replaceSelection(text, 'end', '+input');
    onInput();
  }

  field.addEventListener('beforeinput', event => {
    if (composed === null)
      readSelection();
    if (event.inputType === 'insertCompositionText') {
      composed = event.data ?? '';
    } else if (event.inputType === 'insertText' && event.data) {
      event.preventDefault();
      commit(event.data);
    }
  });
  field.addEventListener('input', event => {
    event.stopImmediatePropagation();
    if (composed !== null)
      onInput();
    else if (/** @type {InputEvent} */ (event).inputType !== 'insertCompositionText')
      input.updateFromDOM();
  }, {capture: true});
  field.addEventListener('compositionend', event => {
    event.stopImmediatePropagation();
    commit(composed === null ? null : event.data);
  }, {capture: true});
  input.forceCompositionEnd = () => { // CodeMirror calls it before a click or a command
    if (!input.composing)
      return;
    field.blur();
    commit(composed);
    field.focus();
  };
  mirror.on('beforeChange', () => { composed = null; }); // the redraw removes it from the screen

  return () => {
    if (composed === null)
      return mirror.getValue();
    const doc = mirror.getDoc().copy();
    doc.replaceSelection(composed);
    return doc.getValue();
  };
}

/** @param {any} CodeMirror
 * @param {HTMLElement} place
 * @param {Options} options
 * @returns {Area} */
function openMirror(CodeMirror, place, {isReadOnly, onInput}) {
  const mirror = CodeMirror(place, {
    readOnly: isReadOnly, lineNumbers: true, specialChars: INVISIBLE, screenReaderLabel: 'Value',
    inputStyle: 'contenteditable', // screen readers cannot read the other style
    smartIndent: false, electricChars: false, // they would change bytes that nobody has touched
    extraKeys: {Tab: false, 'Shift-Tab': false, Enter: () => isReadOnly || mirror.replaceSelection('\n')},
  });
  /** @type {Look['explain']} */
  let explain;
  /** @type {unknown} */
  let marked;
  mirror.getInputField().setAttribute('role', 'textbox');
  mirror.getInputField().setAttribute('aria-multiline', 'true');
  mirror.on('change', (/** @type {unknown} */ _, /** @type {{origin: string}} */ {origin}) => origin === 'setValue' || onInput());
  mirror.on('renderLine', (/** @type {unknown} */ _, /** @type {{text: string}} */ line, /** @type {HTMLElement} */ element) => {
    if (explain)
      element.dataset.note = explain(line.text);
  });
  return {
    text: followInput(mirror, {isReadOnly, onInput}),
    show(text, look) {
      explain = look.explain;
      mirror.setOption('mode', look.mode);
      mirror.setValue(text);
      mirror.clearHistory();
      mirror.refresh();
    },
    type(text) {
      mirror.focus();
      mirror.replaceRange(text, {line: 0, ch: 0}, {line: mirror.lineCount()});
    },
    number(label, wrong = -1) {
      if (mirror.display.input.composing) // a redraw would interrupt the composition, whose end causes another call
        return;
      mirror.operation(() => {
        mirror.setOption('lineNumberFormatter', (/** @type {number} */ line) => (line - 1 === wrong ? '✗ ' : '') + label(line - 1));
        if (marked)
          mirror.removeLineClass(marked, 'wrap', 'wrong');
        marked = mirror.getLineHandle(wrong) && mirror.addLineClass(wrong, 'wrap', 'wrong');
      });
    },
  };
}

/** Loads CodeMirror. Call it before openArea. */
// @ts-ignore: the build adds this file
export const loadArea = () => import('../codemirror.js').catch(() => {});

/** @param {HTMLElement} place
 * @param {Options} options */
export function openArea(place, options) {
  const {CodeMirror} = /** @type {any} */ (window);
  return CodeMirror ? openMirror(CodeMirror, place, options) : openPlain(place, options);
}
