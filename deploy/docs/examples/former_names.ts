// What programs import from the examples of release 0.7. A new program needs only conuredb.ts.
import {call, db} from './cluster.ts';
import {type Lock as HeldLock, LockLost, type Renewable} from './conuredb.ts';

const TTL_MS = 30_000;

export const locked = db.lock.bind(db);
export type Lock = HeldLock & Renewable;

/** For a lock that the program has acquired with `call`. */
export const Lock = class {
  readonly fence: number;
  readonly lease: number;
  #validUntil = 0;

  constructor({fence, lease}: {fence: number; lease: number}) {
    this.fence = fence;
    this.lease = lease;
  }

  async renew(): Promise<boolean> {
    const sent = performance.now(), {response} = await call('POST', `/leases/${this.lease}`);
    this.#validUntil = response.ok ? sent + TTL_MS : 0;
    return response.ok;
  }

  check(): void {
    if (performance.now() >= this.#validUntil) throw new LockLost('the lease may have expired');
  }
};
