/* JSON as a list of its parts. So an error has a place, which not every browser tells, and the text can be laid out again
 * without changing numbers that JavaScript cannot represent, or removing keys that appear twice. */

const piece = /[^"\\\x00-\x1f]+|\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y; // of a string
const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?(?![\w.])/;
const part = new RegExp(`[{}[\\],:]|${number.source}|(?:true|false|null)(?!\\w)|[ \\t\\r\\n]+`, 'y');

const INDENT_MAX = 100; // levels; without a limit, the size of the result is the square of the depth

/* What may follow in each state, and the next state. After 'done', this depends on the brackets around the place. */
const value = {string: 'done', literal: 'done', '{': 'firstName', '[': 'firstValue'};
const states = {
  value: {says: 'a value', next: value},
  firstValue: {says: 'a value or ]', next: {...value, ']': 'done'}},
  name: {says: 'a name in double quotes', next: {string: 'colon'}},
  firstName: {says: 'a name in double quotes, or }', next: {string: 'colon', '}': 'done'}},
  colon: {says: 'a colon', next: {':': 'value'}},
  afterValue: {says: 'a comma or ]', next: {',': 'value', ']': 'done'}},
  afterMember: {says: 'a comma or }', next: {',': 'name', '}': 'done'}},
  end: {says: 'the end of the value', next: {}},
};

const kindOf = text => '{}[],:'.includes(text) ? text : text[0] === '"' ? 'string' : 'literal';

/* The part that begins here, or undefined. One expression for a whole string would exhaust the stack if that is long. */
function partAt(text, at) {
  part.lastIndex = at;
  if (text[at] !== '"')
    return part.exec(text)?.[0];
  let end = piece.lastIndex = at + 1;
  while (piece.test(text))
    end = piece.lastIndex;
  return text[end] === '"' ? text.slice(at, end + 1) : undefined;
}

/** Calls take(part, depth) for each part, where depth is the number of brackets around it. Returns null, or the first
 * error: {at, message}. */
export function readJson(text, take = () => {}) {
  const open = []; // the brackets around the place
  let state = 'value', at = 0;
  const problem = () => ({at, message: `${states[state].says} is expected here`});
  for (let found; at < text.length; at += found.length) {
    found = partAt(text, at);
    const kind = found && kindOf(found);
    if (!found)
      return problem();
    if (!found.trim())
      continue;
    const next = states[state].next[kind];
    if (!next)
      return problem();
    if ('{['.includes(kind))
      open.push(kind);
    else if ('}]'.includes(kind))
      open.pop();
    state = next !== 'done' ? next : {'{': 'afterMember', '[': 'afterValue'}[open.at(-1)] ?? 'end';
    take(found, open.length - ('{['.includes(kind) ? 1 : 0));
  }
  return state === 'end' ? null : problem();
}

/** The same JSON with a line for each value, or null if it has an error. */
export function layOut(text) {
  const parts = [];
  let last = '';
  const problem = readJson(text, (found, depth) => {
    const ends = '}]'.includes(found);
    if (last && (ends ? !'{['.includes(last) : '{[,'.includes(last)))
      parts.push('\n' + '  '.repeat(Math.min(depth, INDENT_MAX)));
    parts.push(found === ':' ? ': ' : found);
    last = found;
  });
  return problem ? null : parts.join('') + (text.endsWith('\n') ? '\n' : '');
}
