// Acquires a lock, prints its fencing token, and appends the lines of standard input to a journal in KEY.
// usage: node lock.ts NAME KEY
import {createInterface} from 'node:readline';
import {Client, LockLost} from './conuredb.ts';

const db = new Client();

/** The protected resource. It stores the highest token with its data, and rejects lower ones atomically. */
async function append(key: string, line: string, fence: number): Promise<void> {
  await db.update(key, (old) => {
    const journal: {fence: number; lines: string[]} = old ? JSON.parse(old) : {fence: 0, lines: []};
    if (fence < journal.fence) throw new LockLost('a later owner has written');
    return JSON.stringify({fence, lines: [...journal.lines, line]});
  });
}

await db.lock(process.argv[2], async (lock) => {
  console.log(String(lock.fence));
  for await (const line of createInterface({input: process.stdin})) {
    lock.check();
    await append(process.argv[3], line, lock.fence);
  }
});
