/* Keys and values may contain any bytes.
 *
 * Everywhere in the console, a key is a text in which each byte is written as %XX, except letters, digits
 * and - _ . ~ and /. It fits into an address as it is, and two keys are equal if their texts are equal. */

const plain = /[A-Za-z0-9\-_.~/]/;
const allPlain = new RegExp(`^${plain.source}*$`);
const strict = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true});

export function keyOfBytes(bytes) {
  return Array.from(bytes, byte => {
    const letter = String.fromCharCode(byte);
    return plain.test(letter) ? letter : '%' + byte.toString(16).toUpperCase().padStart(2, '0');
  }).join('');
}

/** The key that somebody has typed. */
export function keyOfText(text) {
  return encodeURIComponent(text.toWellFormed()).replace(/%2F/g, '/')
    .replace(/[!'()*]/g, letter => '%' + letter.charCodeAt(0).toString(16).toUpperCase());
}

export function bytesOfKey(key) {
  return Uint8Array.from(key.match(/%..|./gs) ?? [], part =>
    part.length === 3 ? parseInt(part.slice(1), 16) : part.charCodeAt(0));
}

/** The end of a range whose last key is this one. */
export function endAfter(key) {
  return key + '%00';
}

/** The text of the bytes, or null if they are not valid UTF-8. */
export function textOfBytes(bytes) {
  try {
    return strict.decode(bytes);
  } catch {
    return null;
  }
}

/** The key as people read it. Characters that cannot be seen, and bytes that are not text, appear as \xNN. */
export function readable(key) {
  if (allPlain.test(key))
    return key;
  const bytes = bytesOfKey(key);
  const text = textOfBytes(bytes) ?? orderOf(key).replace(/[\x80-\xff]/g, escapeByte);
  return text.replace(/[\x00-\x1f\x7f]/g, escapeByte)
    .replace(/[\u0080-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g,
      letter => '\\u' + letter.charCodeAt(0).toString(16).padStart(4, '0'));
}

function escapeByte(letter) {
  return '\\x' + letter.charCodeAt(0).toString(16).padStart(2, '0');
}

/** A member of an answer of the API, which is called NAME_base64 if it is not text. */
export function bytesOf(record, name) {
  if (record[name] !== undefined)
    return new TextEncoder().encode(record[name]);
  return Uint8Array.fromBase64(record[name + '_base64'] ?? '');
}

export function keyOf(record, name = 'key') {
  return record[name] === undefined ? keyOfBytes(bytesOf(record, name)) : keyOfText(record[name]);
}

/** Two hexadecimal digits for each byte, with blanks between the bytes. */
export function hexOf(bytes) {
  return bytes.toHex().replace(/..(?!$)/g, '$& ');
}

export function isEqual(a, b) {
  return a.length === b.length && a.every((byte, index) => byte === b[index]);
}

/** A text that sorts like the key: the order of keys is that of their bytes. */
export function orderOf(key) {
  return key.replace(/%(..)/g, (_, digits) => String.fromCharCode(parseInt(digits, 16)));
}
