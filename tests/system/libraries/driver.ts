// As driver.py, for conuredb.ts. It translates the names and units of the options.
import {readFileSync} from 'node:fs';
import {createInterface} from 'node:readline';
import {type Cache, Client, type Entry, type Lease, type Watch} from './conuredb.ts';

type Options = Record<string, any>;
const CHANGES: Record<string, (old?: string) => string | undefined> = {
  increment: (old) => String(Number(old ?? 0) + 1), keep: (old) => old, remove: () => undefined,
  increment_existing: (old) => old && String(Number(old) + 1)};
const file = (name: string) => (path: string) => [name, readFileSync(path)];
const time = (name: string) => (seconds: number) => [name, 1000 * seconds];
const same = (name: string) => (value: unknown) => [name, value];
const OPTIONS: Options = {
  ca: file('ca'), cert: file('cert'), key: file('key'), if_unchanged: () => ['ifUnchanged', entry],
  if_revision: same('ifRevision'), max_connections: same('maxConnections'), max_waiting: same('maxWaiting'),
  ttl: time('ttlMs'), wait: time('waitMs'), timeout: time('timeoutMs'), retry_for: time('retryForMs'),
  deadline: time('deadlineMs'), token_file: (path: string) => ['token', () => readFileSync(path, 'utf8')]};

const plain = (_: string, value: unknown) => value instanceof Map ? Object.fromEntries(value) :
  typeof value === 'bigint' ? JSON.rawJSON(String(value)) : value ?? null;
const report = (line: object) => console.log(JSON.stringify(line, plain));
const parse = (line: string) =>
  JSON.parse(line, (_, value, {source = ''}) => /^-?\d{16,}$/.test(source) ? BigInt(source) : value);
const failure = (error: any) => ({kind: error.name, detail: error.message, status: error.status ?? 0});
const seconds = (ms?: number) => ms === undefined ? ms : ms / 1000;
const inSeconds = ({ttlMs, remainingMs, ...rest}: Options) =>
  ({...rest, ttl: seconds(ttlMs), remaining: seconds(remainingMs)});
const call = (name: string, values: unknown[], options: Options) =>
  (calls[name] ?? (db as Options)[name].bind(db))(...values, options);
let db: Client | undefined, entry: Entry | undefined, changes: Watch, copy: Cache;
let held: {check(): void}, lease: Lease, endWork: () => void, released: Promise<void>;

const calls: Options = {
  connect: (options: Options) => void (db = new Client(options)),
  many(count: number, name: string, ...values: unknown[]) {
    for (let i = 0; i < count; i++) {
      call(name, values.slice(0, -1), values.at(-1) as Options)
        .then(() => report({change: 'ok'}), (error: unknown) => report({change: failure(error)}));
    }
  },
  remember: async (key: string) => entry = await db!.get(key),
  async page(prefix: string, options: Options) {
    const page = await db!.scan(prefix, options);
    return {revision: page.revision, more: page.more, values: page.map(({value}) => value)};
  },
  delete_prefix: (prefix: string, options: Options) => db!.deletePrefix(prefix, options),
  request: async (method: string, path: string) => (await db!.request(method, path)).response.status,
  txn: (compares: any[], then: any[], otherwise: any[], options: Options) =>
    db!.txn(compares, then, otherwise, options),
  increment: (key: string, ...rest: any[]) => {
    const {by = rest.at(-2), ...options} = rest.at(-1); // the amount is optional, and may be among the options
    return db!.increment(key, by, options);
  },
  ttl: (key: string, options: Options) => db!.ttl(key, options).then((expiry) => expiry && inSeconds(expiry)),
  renew: (key: string, options: Options) => db!.renew(key, options).then((expiry) => expiry && inSeconds(expiry)),
  create_token: (id: string, options: Options) => db!.createToken(id, options),
  change_token: (id: string, options: Options) => db!.changeToken(id, options),
  delete_token: (id: string, options: Options) => db!.deleteToken(id, options),
  tokens: async (options: Options) => (await db!.tokens(options)).map(inSeconds),
  update: (key: string, change: string, options: Options) => db!.update(key, CHANGES[change], options),
  async count(key: string, workers: number, times: number) {
    const values: unknown[] = [];
    await Promise.all(Array.from({length: workers}, async () => {
      for (let i = 0; i < times; i++) values.push(await db!.update(key, CHANGES.increment));
    }));
    return values;
  },
  watch(prefix: string) {
    changes = db!.watch(prefix);
    (async () => {
      for await (const change of changes) report({change});
      report({change: 'end'});
    })().catch((error) => report({change: failure(error)}));
  },
  close_watch: () => changes.close(),
  cache: async (prefix: string, options: Options) =>
    (copy = await db!.cache(prefix, (now) => report({change: now.snapshot()}), options)).snapshot(),
  async checking_cache(key: string, {has_on_error}: Options) {
    const onError = has_on_error && ((error: unknown) => report({change: failure(error)}));
    copy = await db!.cache(key, (now) => report({change: Number(BigInt(now.get(key)!))}), {onError});
  },
  close_cache: () => copy.close(),
  lease: async (options: Options) => (held = lease = await db!.lease(options)).id,
  wait_for_lease: () => lease.wait(),
  close_lease: () => lease.close(),
  failing_cache: async (prefix: string) => void (copy = await db!.cache(prefix, () => BigInt('callback'))),
  cached: (key: string) => copy.get(key),
  lock: (name: string, options: Options) => new Promise((resolve, reject) => {
    released = db!.lock(name, (lock) => new Promise<void>((end) => {
      [held, endWork] = [lock, end];
      resolve({fence: lock.fence, lease: lock.lease});
    }), options);
    released.catch(reject);
  }),
  check: () => held.check(),
  unlock: () => (endWork(), released),
};

for await (const line of createInterface({input: process.stdin})) {
  const [name, values, given] = parse(line);
  try {
    const options = Object.fromEntries(Object.entries(given).map((field) => OPTIONS[field[0]]?.(field[1]) ?? field));
    report({result: await call(name, values, options)});
  } catch (error) {
    report({error: failure(error)});
  }
}
db?.close();
