/* Numbers, sizes and durations as people read them. */

/** '1 entry', '3,278 entries' */
export function plural(count, one, many = one + 's') {
  return `${count.toLocaleString('en')} ${count === 1 ? one : many}`;
}

/** 1,234 or 12.3 or 0.28: three digits are enough to compare. */
export function number(value) {
  return value.toLocaleString('en', value >= 100 ? {maximumFractionDigits: 0} : {maximumSignificantDigits: 3});
}

export function size(bytes) {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), 5);
  return `${number(bytes / 1024 ** power)} ${[bytes === 1 ? 'byte' : 'bytes', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][power]}`;
}

/** '40 seconds', '3 minutes': the largest unit that fits. */
export function duration(ms) {
  const units = [[86400000, 'day'], [3600000, 'hour'], [60000, 'minute'], [1000, 'second']];
  const [length, name] = units.find(([each]) => ms >= each) ?? units.at(-1);
  return plural(Math.max(0, Math.floor(ms / length)), name);
}

/** '6 d 23 h', '1 h 40 min' or '8 s'. */
export function secondsText(seconds) {
  const parts = [[Math.floor(seconds / 86400), 'd'], [Math.floor(seconds / 3600) % 24, 'h'], [Math.floor(seconds / 60) % 60, 'min'],
    [seconds % 60, 's']];
  const first = parts.findIndex(([count]) => count);
  const shown = parts.slice(first, first + 2).filter(([count]) => count);
  return first < 0 ? '0 s' : shown.map(part => part.join(' ')).join(' ');
}

/** The same until `end`, a time of Date.now(). */
export const timeLeftText = end => secondsText(Math.max(0, Math.ceil((end - Date.now()) / 1000)));
