/* Rows with a key and a value, as spreadsheets save them: with commas, semicolons or tabs (RFC 4180). Spaces
 * around a field are data, unless the field is in quotes or the header has them, too: "key, value". The shell does the same. */

import {keyOfText} from './bytes.js';

function skipSpaces(text, at, step = 1) {
  while (text[at] === ' ')
    at += step;
  return at;
}

/** The field that begins at `from`: {value, bare, end}; `bare` lacks the spaces around it. In quotes, it may contain separators,
 * line breaks, and each quote twice. */
function readField(text, from, separator, fail) {
  const at = skipSpaces(text, from);
  const ends = separator ? new RegExp(`[${separator}\r\n]|$`, 'g') : /[,;\t\r\n]|$/g;
  if (text[at] !== '"') {
    ends.lastIndex = at;
    const end = ends.exec(text).index, value = text.slice(from, end);
    if (value.includes('"'))
      throw fail(at, 'a field that contains a quote must be enclosed in quotes, and each quote inside must be doubled.');
    return {value, bare: text.slice(at, skipSpaces(text, end - 1, -1) + 1), end};
  }
  for (let value = '', end = at; ;) {
    const begin = end + 1;
    end = text.indexOf('"', begin);
    if (end < 0)
      throw fail(at, 'the file ends before the closing quote of this field.');
    value += text.slice(begin, end);
    if (text[++end] !== '"') {
      ends.lastIndex = end = skipSpaces(text, end);
      if (ends.exec(text).index !== end)
        throw fail(at, 'a field that contains a quote must be enclosed in quotes, and each quote inside must be doubled.');
      return {value, bare: value, end};
    }
    value += '"';
  }
}

const isFilled = field => /[^ ]/.test(field);

/** The rows that are not empty: {fields, bare, isPadded, at}. The first character that can separate fields does. */
function* rows(text, fail) {
  let separator = '';
  for (let at = 0; at < text.length;) {
    const begin = at, fields = [], bare = [];
    let isPadded = false;
    for (at--; !fields.length || text[at] === separator;) {
      if (fields.length === 1)
        isPadded = text[at + 1] === ' ' || fields[0] !== bare[0] && fields[0].endsWith(' ');
      const field = readField(text, at + 1, separator, fail);
      fields.push(field.value);
      bare.push(field.bare);
      at = field.end;
      separator ||= ',;\t'.includes(text[at] ?? '\n') ? text[at] : '';
    }
    at += text.startsWith('\r\n', at) ? 2 : 1;
    if (fields.some(isFilled))
      yield {fields, bare, isPadded, at: begin};
  }
}

const isNamed = (field, name) => field?.trim().toLowerCase() === name;

/** Calls add({key, bytes}) for each row after the header, which may be key,value or value,key, and note(loss) for what the
 * user may not expect. It calls recognize() as soon as it has found the header. */
export function readCsv(text, {add, note, recognize, fail}) {
  let order = null, isPadded = false;
  for (const row of rows(text, fail)) {
    const {at} = row, fields = isPadded ? row.bare : row.fields, hasThirdColumn = row.fields.slice(2).some(isFilled);
    if (!order && isNamed(fields[0], 'sep=')) // Excel
      continue;
    if (!order) {
      ({isPadded} = row);
      order = ['key', 'value'].map(name => fields.slice(0, 2).findIndex(field => isNamed(field, name)));
      if (order.includes(-1))
        throw fail(at, 'expected the header key,value');
      recognize();
      if (hasThirdColumn)
        throw fail(at, 'there are more than two columns: keep only "key" and "value".');
      continue;
    }
    if (fields.length < 2)
      throw fail(at, 'the value is missing.');
    if (hasThirdColumn)
      throw fail(at, 'there are more than two columns: a value that contains the separator must be in double quotes.');
    if (row.isPadded && !isPadded && fields.some((field, index) => field !== row.bare[index]))
      note('a space beside the separator, which will be stored. With the header “key, value”, such spaces are removed');
    add({key: keyOfText(fields[order[0]]), bytes: new TextEncoder().encode(fields[order[1]])}, at);
  }
}
