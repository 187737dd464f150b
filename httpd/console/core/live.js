/* What is repeated while the page is visible. Nothing keeps a connection open: a browser has only six of them for all
 * tabs of a node, and hidden tabs cost the node nothing. */

const DUE_MS = 250; // the pause during a series of events, such as the writes of an import

/** Calls the function now, and then `ms` after its end, until the returned function is called. The event 'change' of `source`
 * ends the pause early.
 * @param {number} ms
 * @param {() => unknown} fn
 * @param {EventTarget} [source] */
export function every(ms, fn, source) {
  let timer = null, isEnded = false, isRunning = false, isDue = false;
  const run = async () => {
    clearTimeout(timer);
    if (isRunning || isEnded || document.hidden)
      return;
    [isRunning, isDue] = [true, false];
    try {
      await fn();
    } catch (error) {
      if (!('status' in error))
        console.error(error);
    }
    isRunning = false;
    if (!isEnded)
      timer = setTimeout(run, isDue ? DUE_MS : ms);
  };
  const hurry = () => {
    isDue = true;
    run();
  };
  source?.addEventListener('change', hurry);
  document.addEventListener('visibilitychange', run);
  run();
  return () => {
    isEnded = true;
    clearTimeout(timer);
    source?.removeEventListener('change', hurry);
    document.removeEventListener('visibilitychange', run);
  };
}
