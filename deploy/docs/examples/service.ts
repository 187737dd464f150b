// One instance of a service. All instances follow the keys under shop/, and elect one of them to do the work.
// usage: node service.ts NAME
import {setTimeout as sleep} from 'node:timers/promises';
import {Client, LockLost, Unavailable} from './conuredb.ts';

const db = new Client(), name = process.argv[2];
let isLeader = false, isStopping = false;
process.on('SIGTERM', () => isLeader ? isStopping = true : process.exit()); // a leader first releases the lock

let config = new Map<string, string>(); // the last valid configuration
const shown = (key: string) => config.get(key) ?? 'None';
await db.cache('shop/', (cache) => {
  const discount = cache.get('shop/discount') ?? '0';
  if (Number.isNaN(Number(discount.replace(/%$/, '')))) throw new Error(`${discount} is not a number`);
  config = cache.snapshot();
  console.log(`${name}: discount ${shown('shop/discount')}, leader ${shown('shop/leader')}`);
}, {onError: (error) => console.log(`${name}: ignoring an invalid configuration\n  ${error}`)});
while (!isStopping) {
  await db.lock('shop/election', async (lock) => {
    isLeader = true;
    await db.put('shop/leader', name, {lease: lock.lease});
    while (!isStopping) {
      lock.check();
      await sleep(1000); // do one piece of the leader's work here, and pass lock.fence along
    }
  }, {ttlMs: 30_000, owner: name}).catch((error) => {
    if (!(error instanceof LockLost || error instanceof Unavailable)) throw error;
  });
  isLeader = false;
}
db.close();
