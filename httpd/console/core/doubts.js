/* Why the page may be out of date: the node is silent, a poll has failed or is stuck, or the node itself is not current. The frame shows
 * this above every view, so no view needs to. */

/** @typedef {{message: string, status?: number, since?: number}} Doubt The status 0 says that the node does not respond.
 * `since` is the time at which the data in doubt were read. */

/** @type {Map<unknown, Doubt>} */
const doubts = new Map();

/** Has the event 'change' when a doubt begins or ends. */
export const doubting = new EventTarget();

/** Each owner has at most one doubt, and ends it with null.
 * @param {unknown} owner
 * @param {Doubt | null} doubt */
export function setDoubt(owner, doubt) {
  if (doubt)
    doubts.set(owner, doubt);
  else if (!doubts.delete(owner))
    return;
  doubting.dispatchEvent(new Event('change'));
}

/** The doubt that the user should see, with the earliest `since`. It is undefined if the page is current. */
export function mainDoubt() {
  const all = [...doubts.values()], main = all.find(({status}) => status === 0) ?? all[0];
  return main && {message: main.message, status: main.status, since: Math.min(...all.map(({since}) => since ?? Infinity))};
}
