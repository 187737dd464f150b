/* Each change can be undone, as long as nobody else has changed the same key since. */

import {access} from './access.js';
import {lines, list} from './api.js';
import {bytesOf, keyOf} from './bytes.js';
import {notify, withProgress} from './dialog.js';
import {askForLostTtl, leaseOf} from './expiry.js';
import {writeAll} from './write.js';

const KEYS_MAX = 1024, BYTES_MAX = 4 << 20; // that are read before they are written, so that memory is enough
const QUICK = 20; // keys that are restored before anybody could read a dialog

export const keysText = count => count === 1 ? '1 key' : `${count.toLocaleString()} keys`;

/** @param {number} count of the keys that were not written because of a conflict */
const skippedText = count => `Skipped ${keysText(count)} that another client changed in the meantime.`;

/** Like withProgress, but the function gets no argument if it writes few keys. */
export const withProgressIfMany = (title, count, run) => count > QUICK ? withProgress(title, run) : run();

export const locksText = count => `Skipped ${keysText(count)} of etcd’s locks and elections.`;

/* Runs undo(write), where write(changes) is writeAll with a count. It leaves out the keys in `undone`, and adds the others. */
async function undoAll(total, undo, undone) {
  let skipped = 0;
  const run = progress => undo(async changes => {
    const show = () => progress?.show(`${undone.size.toLocaleString()} of ${keysText(total)}`, undone.size / total);
    const open = changes.filter(({key}) => !undone.has(key));
    show();
    skipped += open.length - (await writeAll(open, written => {
      written.forEach(({key}) => undone.add(key));
      show();
    })).length;
    return changes.filter(({key}) => undone.has(key));
  });
  await withProgressIfMany('Undoing', total, run);
  notify(`Undone: ${keysText(undone.size)}.${skipped ? ` ${skippedText(skipped)}` : ''}`);
}

/** Shows the text with the button Undo, which calls both functions: count() says how many keys undo(write) will write.
 * If that is stopped or fails, the button is offered again. */
function offer(text, count, undo, undone = new Set()) {
  const run = async () => {
    try {
      await undoAll(await count(), undo, undone);
    } catch (error) {
      offer(text, count, undo, undone);
      throw error;
    }
  };
  notify(undone.size ? `${text} Undone so far: ${keysText(undone.size)}.` : text,
    access.refusal ? {isError: true} : {action: {text: 'Undo', run}});
}

/** For changes that writeAll has returned: {key, bytes, written}, with `before`, the former value {bytes} or null.
 * A change with `movedFrom` is undone only after that key is back, so that its value is not lost. onUndone is called last. */
export function offerUndo(text, done, onUndone = () => {}) {
  const reverse = ({key, bytes, written, before}) =>
    ({key, bytes: before?.bytes ?? null, revision: bytes ? written : 0, lease: before?.lease});
  offer(text, () => done.length, async write => {
    const back = new Set((await write(done.filter(({movedFrom}) => !movedFrom).map(reverse))).map(({key}) => key));
    await write(done.filter(({movedFrom}) => back.has(movedFrom)).map(reverse));
    onUndone();
  });
}

/** Says how many of `count` changes writeAll has made. If it has ended normally, the others had a conflict. */
export function reportWritten(verb, done, count, isComplete) {
  const text = isComplete ? `${verb}: ${keysText(done.length)}.${count > done.length ? ` ${skippedText(count - done.length)}` : ''}`
    : `${verb}: only ${done.length.toLocaleString()} of ${keysText(count)}.`;
  if (done.length)
    offerUndo(text, done);
  else
    notify(text);
}

async function countDeleted(ranges) {
  let total = 0;
  for (const {revision, ...range} of ranges)
    total += (await list('/kv', {...range, at: revision - 1, count_only: true})).count;
  return total;
}

/** For deleted ranges: {prefix} or {start, end}, with the revision that has deleted them. The history still has the keys. */
export function offerUndoOfRanges(text, ranges) {
  offer(text, () => countDeleted(ranges), async write => {
    const leases = new Map();
    let chosen; // for keys whose lease has ended
    const leaseFor = async id => {
      if (id && !leases.has(id))
        leases.set(id, await leaseOf(id) ?? await (chosen ??= askForLostTtl()));
      return leases.get(id);
    };
    let batch = [], size = 0;
    const flush = async () => {
      await write(batch);
      [batch, size] = [[], 0];
    };
    for (const {revision, ...range} of ranges)
      for await (const line of lines('/kv', {...range, at: revision - 1, leases: true})) {
        if ('count' in line)
          continue;
        const bytes = bytesOf(line, 'value'), lease = await leaseFor(line.lease);
        batch.push({key: keyOf(line), bytes, revision: 0, lease});
        size += bytes.length;
        if (batch.length === KEYS_MAX || size >= BYTES_MAX)
          await flush();
      }
    await flush();
  });
}
