// Acquires a lock, prints its fencing token, and appends the lines of standard input to a journal in KEY.
// usage: node lock.ts NAME KEY
import {createInterface} from 'node:readline';
import {setTimeout as sleep} from 'node:timers/promises';
import {fileURLToPath} from 'node:url';
import {call, failure, ignoreUnavailable} from './cluster.ts';
import {update} from './compare_and_swap.ts';

const TTL_MS = 30_000, RENEW_MS = 2_000, WAIT_MS = 60_000;

export class LockLost extends Error {}

export class Lock {
  readonly fence: number;
  readonly lease: number;
  private validUntil = 0;

  constructor({fence, lease}: {fence: number; lease: number}) {
    this.fence = fence;
    this.lease = lease;
  }

  /** The TTL counts from before the request, because the response may be late. */
  async renew(): Promise<boolean> {
    const sent = performance.now();
    const {response} = await call('POST', `/leases/${this.lease}`, {timeoutMs: TTL_MS / 5});
    this.validUntil = response.ok ? sent + TTL_MS : 0;
    return response.ok;
  }

  /** The process may still be paused after this check. Only the fencing token protects against that. */
  check(): void {
    if (performance.now() >= this.validUntil) throw new LockLost('the lease may have expired');
  }
}

async function acquire(path: string): Promise<Lock> {
  const query = {ttl: `${TTL_MS}ms`, wait: `${WAIT_MS}ms`};
  for (;;) {
    const result = await call('POST', path, {query, timeoutMs: WAIT_MS + 10_000});
    if ([409, 410].includes(result.response.status)) continue; // the wait is over, or its lease has expired
    if (!result.response.ok) throw failure(result);
    const lock = new Lock(JSON.parse(result.text));
    if (await lock.renew()) return lock; // an unknown part of the TTL has passed while waiting
  }
}

export async function locked<T>(name: string, work: (lock: Lock) => Promise<T>): Promise<T> {
  const path = `/locks/${encodeURIComponent(name)}`, lock = await acquire(path);
  let isReleased = false;
  const keepAlive = async () => {
    do await sleep(RENEW_MS, undefined, {ref: false});
    while (!isReleased && await lock.renew());
  };
  keepAlive().catch(ignoreUnavailable);
  try {
    return await work(lock);
  } finally {
    isReleased = true;
    await call('DELETE', path, {query: {lease: String(lock.lease)}}).catch(ignoreUnavailable);
  }
}

/** The protected resource. It stores the highest token with its data, and rejects lower ones atomically. */
async function append(key: string, line: string, fence: number): Promise<void> {
  await update(key, (old) => {
    const journal: {fence: number; lines: string[]} = old ? JSON.parse(old) : {fence: 0, lines: []};
    if (fence < journal.fence) throw new LockLost('a later owner has written');
    return JSON.stringify({fence, lines: [...journal.lines, line]});
  });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  await locked(process.argv[2], async (lock) => {
    console.log(String(lock.fence));
    for await (const line of createInterface({input: process.stdin})) {
      lock.check();
      await append(process.argv[3], line, lock.fence);
    }
  });
}
