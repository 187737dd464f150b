/* Why the page may be out of date: a request is overdue, a poll has failed, or the node itself is not current. The frame shows
 * this above every view, so no view needs to. */

/** @typedef {{message: string, status?: number}} Doubt The status 0 says that the node does not respond. */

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

/** The doubt that the user should see, or undefined if the page is current. */
export function mainDoubt() {
  const all = [...doubts.values()];
  return all.find(({status}) => status === 0) ?? all[0];
}
