/* Times as people read them, in the time zone of the browser. */

/* The first format of a page costs some 30 ms, so none is made before it is needed. */
const formats = {};
const relative = () => formats.relative ??= new Intl.RelativeTimeFormat('en', {numeric: 'auto'});
const clock = () => formats.clock ??= new Intl.DateTimeFormat([], {timeStyle: 'medium'});
const calendar = () => formats.calendar ??= new Intl.DateTimeFormat([], {dateStyle: 'medium', timeStyle: 'medium'});
const units = [['second', 1000], ['minute', 60e3], ['hour', 3600e3], ['day', 86400e3], ['week', 7 * 86400e3]];

/** For example '5 minutes ago'. */
export function ago(time) {
  const ms = Date.now() - time;
  if (ms < 5000)
    return 'just now';
  const [unit, length] = units.findLast(([, length]) => ms >= length) ?? units[0];
  return relative().format(-Math.floor(ms / length), unit);
}

/** For example '10:42:07', with the date if it is not today. `time` is a Date, or in ms since 1970. */
export function timeText(time) {
  time = new Date(time);
  return (time.toDateString() === new Date().toDateString() ? clock() : calendar()).format(time);
}

/** A time in ms since 1970 as the API and addresses take it. */
export const atOf = ms => new Date(Math.ceil(ms / 1000) * 1000).toISOString().replace('.000', '');

/** For <input type="datetime-local">, which has the time zone of the user. */
export const localText = time => new Date(time - time.getTimezoneOffset() * 60e3).toISOString().slice(0, 19);
