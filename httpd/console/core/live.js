/* What is repeated while the page is visible. Nothing keeps a connection open: a browser has only six of them for all
 * tabs of a node, and hidden tabs cost the node nothing. */

import {setDoubt} from './doubts.js';

const DUE_MS = 250; // the pause during a series of events, such as the writes of an import
const STUCK_MS = 10000; // a call that takes longer may have lost its connection

/** A repeated function returns this if it need not be called again. */
export const DONE = Symbol('done');

/** Calls the function now, and then `ms` after its end, until the returned function is called. The event 'change' of `source`
 * ends the pause early. If the function throws, the frame shows the error until a later call succeeds.
 * @param {number} ms
 * @param {() => unknown} fn
 * @param {EventTarget} [source] */
export function every(ms, fn, source) {
  let timer = null, isEnded = false, isRunning = false, isDue = false;
  let since; // when the last call that has succeeded began
  const doubt = ({message, status}) => isEnded || setDoubt(run, {message, status, since});
  const run = async () => {
    clearTimeout(timer);
    if (isRunning || isEnded || document.hidden)
      return;
    [isRunning, isDue] = [true, false];
    const begin = Date.now(), stuck = setTimeout(doubt, STUCK_MS, {message: 'A request is taking unusually long.'});
    try {
      if (await fn() === DONE)
        end();
      since = begin;
      setDoubt(run, null);
    } catch (error) {
      if (error.name !== 'AbortError')
        doubt(error);
      if (!('status' in error) && error.name !== 'AbortError')
        console.error(error);
    }
    clearTimeout(stuck);
    isRunning = false;
    if (!isEnded)
      timer = setTimeout(run, isDue ? DUE_MS : ms);
  };
  const hurry = () => {
    isDue = true;
    run();
  };
  const end = () => {
    isEnded = true;
    clearTimeout(timer);
    setDoubt(run, null);
    source?.removeEventListener('change', hurry);
    document.removeEventListener('visibilitychange', run);
  };
  source?.addEventListener('change', hurry);
  document.addEventListener('visibilitychange', run);
  run();
  return end;
}
