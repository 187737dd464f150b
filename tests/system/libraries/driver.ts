// As driver.py, for conuredb.ts. It translates the names and units of the options.
import {readFileSync} from 'node:fs';
import {createInterface} from 'node:readline';
import {type Cache, Client, type Lock} from './conuredb.ts';

type Options = Record<string, any>;
const CHANGES: Record<string, (old?: string) => string | undefined> = {
  increment: (old) => String(Number(old ?? 0) + 1), keep: (old) => old, remove: () => undefined,
  increment_existing: (old) => old && String(Number(old) + 1)};
const file = (name: string) => (path: string) => [name, readFileSync(path)];
const time = (name: string) => (seconds: number) => [name, 1000 * seconds];
const OPTIONS: Options = {
  ca: file('ca'), cert: file('cert'), key: file('key'), if_revision: (revision: number) => ['ifRevision', revision],
  ttl: time('ttlMs'), wait: time('waitMs'), timeout: time('timeoutMs'), retry_for: time('retryForMs')};

const plain = (_: string, value: unknown) => value instanceof Map ? Object.fromEntries(value) : value ?? null;
const report = (line: object) => console.log(JSON.stringify(line, plain));
const failure = (error: any) => ({kind: error.name, detail: error.message, status: error.status ?? 0});
let db: Client | undefined, copy: Cache, held: Lock, endWork: () => void, released: Promise<void>;

const calls: Options = {
  connect: (options: Options) => void (db = new Client(options)),
  request: async (method: string, path: string) => (await db!.request(method, path)).response.status,
  txn: (compares: any[], then: any[], otherwise: any[]) => db!.txn(compares, then, otherwise),
  update: (key: string, change: string, options: Options) => db!.update(key, CHANGES[change], options),
  async count(key: string, workers: number, times: number) {
    const values: unknown[] = [];
    await Promise.all(Array.from({length: workers}, async () => {
      for (let i = 0; i < times; i++) values.push(await db!.update(key, CHANGES.increment));
    }));
    return values;
  },
  watch(prefix: string) {
    (async () => {
      for await (const change of db!.watch(prefix)) report({change});
    })().catch((error) => report({change: failure(error)}));
  },
  cache: async (prefix: string) =>
    (copy = await db!.cache(prefix, (now) => report({change: now.snapshot()}))).snapshot(),
  failing_cache: async (prefix: string) => void (copy = await db!.cache(prefix, () => BigInt('callback'))),
  cached: (key: string) => copy.get(key),
  lock: (name: string, options: Options) => new Promise((resolve, reject) => {
    released = db!.lock(name, (lock) => new Promise<void>((end) => {
      [held, endWork] = [lock, end];
      resolve({fence: lock.fence, lease: lock.lease});
    }), options).catch(reject);
  }),
  check: () => held.check(),
  unlock: () => (endWork(), released),
};

for await (const line of createInterface({input: process.stdin})) {
  const [name, values, given] = JSON.parse(line);
  try {
    const options = Object.fromEntries(Object.entries(given).map((field) => OPTIONS[field[0]]?.(field[1]) ?? field));
    report({result: await (calls[name] ?? (db as Options)[name].bind(db))(...values, options)});
  } catch (error) {
    report({error: failure(error)});
  }
}
db?.close();
