// A client for ConureDB. It needs only fetch, as in Node.js 20. deploy/docs/clients.md is its manual.
//
// Keys and values are strings, stored as UTF-8. In any other, the bytes from 0x80 on appear as lone surrogates, so
// they survive a round trip; toBytes converts them back.
//
// SPDX-License-Identifier: MIT

export type Data = string | Uint8Array;
export type Entry = {key: string; value: string; revision: number};
/** undefined: the key was deleted. */
export type Changes = Map<string, string | undefined>;
export type Compare = {key: string; exists?: boolean; revision?: number; value?: Data};
/** As in POST /txn, so `ttl` is in seconds, or a duration such as '1500ms'. */
export type Operation = {get: {key: string}} | {delete: {key: string}} |
  {put: {key: string; value: Data; ttl?: number | string; lease?: number}};
/** `entries` has one element for each get of the branch that was taken. */
export type TxnResult = {succeeded: boolean; revision: number; entries: (Entry | undefined)[]};
/** During an outage, it has the last state. If it can no longer follow, each read throws. */
export type Cache = {get(key: string): string | undefined; snapshot(): Map<string, string>};
/** The process may still be paused after `check`. Only the fencing token protects against that. */
export type Lock = {readonly fence: number; readonly lease: number; check(): void};
/** `ca`, `cert` and `key` are the contents of PEM files. */
export type ClientOptions = {
  servers?: string | string[]; token?: string; ca?: Data; cert?: Data; key?: Data;
  timeoutMs?: number; retryForMs?: number;
};
export type RequestOptions = {
  query?: Query; headers?: Record<string, string | undefined>; body?: Data;
  timeoutMs?: number; retryForMs?: number; stream?: boolean;
};
/** `text` is the body, except of a stream. */
export type Result = {response: Response; text: string};
export type PutOptions = {ttlMs?: number; lease?: number; ifRevision?: number};
type Query = Record<string, string | number | undefined>;
type Json = Record<string, any>; // what a node has sent

const HEARTBEAT_MS = 2000; // of an idle watch; after two missed ones, the node has failed
const LOCK_POLL_MS = 6000; // a waiter then checks its node; longer than a node takes to reject a write
const DEDUPLICATED = /^\/(kv|txn|leases|locks)\b/; // the routes that honour an idempotency key
const REFUSALS = [401, 403, 422, 429, 507]; // they say nothing about an earlier attempt
const BAD_TLS = /CERT|UNABLE_TO_VERIFY|WRONG_VERSION|PACKET_LENGTH_TOO_LONG|UNKNOWN_CA/;
const ESCAPED = /[\udc80-\udcff]/u;
const CLOSED = 'the client is closed';
const runtime: Record<string | symbol, any> = globalThis;

export class ConureError extends Error {
  /** Of the HTTP response, or 0. */
  readonly status: number;

  constructor(detail: string, status = 0) {
    super(detail);
    this.name = new.target.name;
    this.status = status;
  }
}

/** A condition does not hold, or another client has the lock. Nothing was changed. */
export class Conflict extends ConureError {}
/** No node has responded in time. A write may or may not be applied. */
export class Unavailable extends ConureError {}
/** The lease may have expired, so another client may hold its lock. */
export class LockLost extends ConureError {}

export function toBytes(data: Data): Uint8Array {
  if (data instanceof Uint8Array) return data;
  if (typeof data !== 'string') throw new TypeError(`expected a string or a Uint8Array, but got ${data}`);
  const encoder = new TextEncoder();
  if (!ESCAPED.test(data)) return encoder.encode(data);
  return Uint8Array.from([...data].flatMap((c) => ESCAPED.test(c) ? [c.charCodeAt(0) & 0xff] : [...encoder.encode(c)]));
}

function toText(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(bytes);
  } catch {
    return Array.from(bytes, (byte) => String.fromCharCode(byte < 0x80 ? byte : 0xdc00 + byte)).join('');
  }
}

const textOf = (fields: Json, name: string): string =>
  fields[name] ?? toText(Uint8Array.from(atob(fields[`${name}_base64`]), (c) => c.charCodeAt(0)));
const entryOf = (fields: Json): Entry =>
  ({key: textOf(fields, 'key'), value: textOf(fields, 'value'), revision: fields.revision});
const latin1 = (data: Data): string => Array.from(toBytes(data), (byte) => String.fromCharCode(byte)).join('');
const percentEncoded = (text: string): string =>
  latin1(text).replace(/[^\w.-]/g, (c) => `%${c.charCodeAt(0).toString(16).padStart(2, '0')}`);
const duration = (ms?: number): string | undefined => ms === undefined ? undefined : `${Math.ceil(ms)}ms`;
const condition = (revision?: number): Record<string, string> =>
  revision === undefined ? {} : revision ? {'If-Match': `"${revision}"`} : {'If-None-Match': '*'};
const defined = <T>(fields: Record<string, T | undefined>): [string, T][] =>
  Object.entries(fields).filter((field): field is [string, T] => field[1] !== undefined);
const pause = (minMs: number, maxMs: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, minMs + Math.random() * (maxMs - minMs)));

/** A compare or an operation of a transaction, as JSON can carry it. */
function encoded(fields: Json): Json {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => {
    if (name !== 'key' && name !== 'value') return [name, typeof value === 'object' ? encoded(value) : value];
    const isText = typeof value === 'string' && !ESCAPED.test(value) && !value.includes('\0');
    return isText ? [name, value] : [`${name}_base64`, btoa(latin1(value))];
  }));
}

const problemOf = ({response, text}: Result): Json =>
  text && response.headers.get('Content-Type') === 'application/problem+json' ? JSON.parse(text) : {};

function checked(result: Result): Result {
  const {status} = result.response, kind = status === 409 || status === 412 ? Conflict : ConureError;
  if (status !== 200) throw new kind(`${status}: ${problemOf(result).detail ?? result.text.slice(0, 200)}`, status);
  return result;
}

/** fetch has no standard option for TLS. Node.js takes an agent, and exposes its class only through the default one. */
function agentFor(connect: object): unknown {
  new Headers(); // loads fetch
  const agent = runtime[Symbol.for('undici.globalDispatcher.2')] ?? runtime[Symbol.for('undici.globalDispatcher.1')];
  if (!/^(EnvHttpProxy)?Agent$/.test(agent?.constructor.name)) {
    throw new TypeError('ca and cert need the default fetch of Node.js; set NODE_EXTRA_CA_CERTS instead');
  }
  return new agent.constructor({connect});
}

export class Client {
  readonly #servers: string[];
  readonly #token: string;
  readonly #agent: unknown;
  readonly #timeoutMs: number;
  readonly #retryForMs: number;
  readonly #stops = new Set<() => void>(); // each ends a request
  #server: string;
  #turn = 0;
  #isClosed = false;

  constructor({servers, token, ca, cert, key, timeoutMs = 3000, retryForMs = 120_000}: ClientOptions = {}) {
    const urls: string | string[] = servers ?? runtime.process?.env.CONURE_SERVERS ?? 'http://localhost:8081';
    this.#servers = (typeof urls === 'string' ? urls.split(',') : urls).map((url) => url.trim().replace(/\/+$/, ''));
    if (!this.#servers.length || !this.#servers.every((url) => /^https?:\/\/[^/\s]/.test(url) && new URL(url))) {
      throw new TypeError(`each server must be a URL such as https://10.0.0.1:8081, but they are '${urls}'`);
    }
    if (retryForMs > 300_000) throw new RangeError('retryForMs must be at most 300000'); // idempotency keys expire;
    if (ca && !toText(toBytes(ca)).includes('-----BEGIN')) throw new TypeError('ca must be the content of a PEM file');
    this.#token = (token ?? runtime.process?.env.CONURE_TOKEN ?? '').trim();
    this.#agent = ca || cert ? agentFor({ca, cert, key}) : undefined;
    [this.#server, this.#timeoutMs, this.#retryForMs] = [this.#servers[0], timeoutMs, retryForMs];
  }

  /** Ends the client's requests, caches, watches and waits for locks, so that the program can exit. */
  close(): void {
    this.#isClosed = true;
    for (const stop of this.#stops) stop();
  }

  // ---- keys ----

  async get(key: string): Promise<Entry | undefined> {
    return (await this.#read(key)).map(entryOf)[0];
  }

  /** Returns the new revision. Without `ttlMs` or `lease`, the key is permanent. Revision 0 is a missing key. */
  async put(key: string, value: Data, {ttlMs, lease, ifRevision}: PutOptions = {}): Promise<number> {
    const query = {key, ttl: duration(ttlMs), lease}, headers = condition(ifRevision);
    const result = await this.request('PUT', '/kv', {query, headers, body: toBytes(value)});
    if (lease && result.response.status === 404) throw new LockLost(problemOf(result).detail, 404);
    return Number(checked(result).response.headers.get('X-Conure-Revision'));
  }

  async delete(key: string, {ifRevision}: {ifRevision?: number} = {}): Promise<void> {
    checked(await this.request('DELETE', '/kv', {query: {key}, headers: condition(ifRevision)}));
  }

  /** The keys in order, all at one revision. */
  async scan(prefix: string, {after, limit}: {after?: string; limit?: number} = {}): Promise<Entry[]> {
    return (await this.#range({prefix, after, limit})).map(entryOf);
  }

  async txn(compares: Compare[], then: Operation[], otherwise: Operation[] = []): Promise<TxnResult> {
    const body = JSON.stringify({if: compares.map(encoded), then: then.map(encoded), else: otherwise.map(encoded)});
    const onlyReads = [...then, ...otherwise].every((step) => 'get' in step); // so its result need not be remembered
    const result = await this.request('POST', '/txn', {body, headers: onlyReads ? {'Idempotency-Key': undefined} : {}});
    const {succeeded, revision, results} = JSON.parse(checked(result).text);
    const gets: Json[] = results.flatMap((step: Json) => step.get ?? []);
    return {succeeded, revision, entries: gets.map((get) => get.exists ? entryOf(get) : undefined)};
  }

  /** Stores change(value) exactly once, and returns it. `change` runs again after a conflict. undefined stands for a
   * missing key, in both directions. Without `ttlMs`, the key keeps its expiry. */
  async update<T extends string | undefined>(key: string, change: (old: string | undefined) => T | Promise<T>,
                                             {ttlMs}: {ttlMs?: number} = {}): Promise<T> {
    const deadline = performance.now() + this.#retryForMs;
    for (let pauseMs = 10; ; pauseMs = Math.min(2 * pauseMs, 500)) {
      const [old] = await this.#read(key);
      const value = await change(old && textOf(old, 'value')), ifRevision = old?.revision ?? 0;
      try {
        if (value !== undefined && ttlMs === undefined && old?.lease) await this.#putWithSameExpiry(key, value, old);
        else if (value !== undefined) await this.put(key, value, {ttlMs, ifRevision});
        else if (old) await this.delete(key, {ifRevision});
        return value;
      } catch (error) {
        if (!(error instanceof Conflict) || performance.now() > deadline) throw error;
      }
      await pause(0, pauseMs);
    }
  }

  async #putWithSameExpiry(key: string, value: string, {lease, revision: ifRevision}: Json): Promise<void> {
    try {
      await this.put(key, value, {lease, ifRevision});
    } catch (error) {
      if (!(error instanceof LockLost)) throw error; // or it is that of a key with a TTL, which no write can name
      const result = await this.request('GET', `/leases/${lease}`);
      const ttlMs = result.response.status === 404 ? 0 : 1000 * JSON.parse(checked(result).text).remaining_s;
      // That is the shortest TTL, with which frequent updates would keep the key forever.
      if (ttlMs < 1000) throw new Conflict('the key is about to expire');
      await this.put(key, value, {ttlMs, ifRevision});
    }
  }

  /** A range also shows the lease, and a 404 from a wrong URL does not look like a missing key. */
  #read(key: string): Promise<Json[]> {
    return this.#range({start: key, end: `${key}\0`, leases: 'true'});
  }

  async #range(query: Query): Promise<Json[]> {
    const {text} = checked(await this.request('GET', '/kv', {query}));
    const lines = text.trimEnd().split('\n').map((line) => JSON.parse(line)), summary = lines.pop();
    if (!('count' in summary)) throw new Unavailable(`the scan was cut short: ${summary.detail}`);
    return lines;
  }

  // ---- watches ----

  /** Waits for the keys under the prefix. It then keeps them current, and calls `onChange`. */
  async cache(prefix: string, onChange?: (cache: Cache) => unknown): Promise<Cache> {
    const values = new Map<string, string>(), watch = this.watch(prefix);
    let reason: unknown;
    const current = () => {
      if (reason) throw new ConureError(`the cache has stopped: ${reason}`);
      return values;
    };
    const cache: Cache = {get: (key) => current().get(key), snapshot: () => new Map(current())};
    const apply = (changes: Changes) => {
      changes.forEach((value, key) => value === undefined ? values.delete(key) : values.set(key, value));
      return onChange?.(cache);
    };
    const follow = async (first: Changes) => {
      await apply(first);
      for await (const changes of watch) await apply(changes);
    };
    follow((await watch.next()).value).catch((error) => {
      reason = error;
      if (error.message !== CLOSED) console.error('the cache has stopped:', error);
    });
    return cache;
  }

  /** Yields all keys under the prefix, and then the changes of each revision. An outage only delays them. If the
   * history has lost some, it yields all keys again, and those that were deleted. */
  async* watch(prefix: string): AsyncGenerator<Changes, never> {
    const keys = new Set<string>();
    for (let lastId = '0', hasBegun = false; !this.#isClosed; await pause(100, 300)) {
      let changes: Changes = new Map();
      try {
        for await (const {event, data, id} of this.#events(prefix, lastId)) {
          if (event === 'reset') [changes, lastId] = [new Map(Array.from(keys, (key) => [key, undefined])), '0'];
          if (event === 'put' || event === 'delete') {
            const fields = JSON.parse(data);
            changes.set(textOf(fields, 'key'), event === 'put' ? textOf(fields, 'value') : undefined);
          }
          if (event === 'reset' || !id || id.includes('.')) continue; // an id such as 12.3 is inside a transaction
          changes.forEach((value, key) => value === undefined ? keys.delete(key) : keys.add(key));
          if (changes.size || !hasBegun) yield changes;
          [changes, lastId, hasBegun] = [new Map(), id, true];
        }
      } catch (error) {
        if (error instanceof ConureError && !(error instanceof Unavailable && hasBegun)) throw error;
        if (!this.#isClosed) console.warn(`resuming after: ${error}`);
      }
    }
    throw new ConureError(CLOSED);
  }

  async* #events(prefix: string, lastId: string): AsyncGenerator<Json> {
    const headers = {'Last-Event-ID': lastId, 'X-Conure-Heartbeat': String(HEARTBEAT_MS / 1000)};
    const query = {prefix, initial: 'true'}, decoder = new TextDecoder();
    const {response} = checked(await this.request('GET', '/watch', {query, headers, stream: true}));
    const server = this.#server;
    let rest = '';
    try {
      for await (const bytes of this.#chunks(response, Math.max(this.#timeoutMs, 2 * HEARTBEAT_MS))) {
        if (this.#isClosed) return;
        const text = decoder.decode(bytes, {stream: true});
        const blocks = text.includes('\n') ? (rest + text).split('\n\n') : [rest + text];
        rest = blocks.pop() ?? '';
        for (const block of blocks) yield Object.fromEntries(block.split('\n').map((line) => line.split(/: (.*)/s)));
      }
    } finally {
      this.#leave(server);
    }
  }

  // ---- locks ----

  /** Waits for the lock, renews its lease in the background, and releases it when `work` has ended. */
  async lock<T>(name: string, work: (lock: Lock) => Promise<T>, {ttlMs = 30_000, waitMs = Infinity} = {}): Promise<T> {
    const path = `/locks/${percentEncoded(name)}`;
    let {fence, lease, validUntil} = await this.#acquire(path, ttlMs, performance.now() + waitMs), hasEnded = false;
    const check = () => {
      if (hasEnded || performance.now() >= validUntil) throw new LockLost('the lease may have expired');
    };
    const keepAlive = async () => {
      validUntil = await this.#renew(lease, ttlMs).catch(() => validUntil);
      if (validUntil && !hasEnded) timer = setTimeout(keepAlive, ttlMs / 10);
    };
    let timer = setTimeout(keepAlive, ttlMs / 10);
    try {
      return await work({fence, lease, check});
    } finally {
      hasEnded = true;
      clearTimeout(timer);
      const retryForMs = Math.min(ttlMs, this.#retryForMs); // then the lease expires
      await this.request('DELETE', path, {query: {lease}, retryForMs}).catch(() => {});
    }
  }

  /** A node that waits is as silent as a failed one. So this hangs up regularly, finds a node that responds, and asks
   * again. The idempotency key keeps its place in the queue. */
  async #acquire(path: string, ttlMs: number, deadline: number): Promise<Json> {
    for (let key = crypto.randomUUID(); !this.#isClosed;) {
      const waitMs = Math.min(Math.max(deadline - performance.now(), 1), 60_000), isLast = waitMs < LOCK_POLL_MS;
      const times = isLast ? {timeoutMs: waitMs + this.#timeoutMs} : {timeoutMs: LOCK_POLL_MS, retryForMs: 1000};
      const query = {ttl: duration(ttlMs), wait: duration(waitMs)};
      const result = await this.request('POST', path, {query, headers: {'Idempotency-Key': key}, ...times})
        .catch(async (error) => {
          if (isLast || !(error instanceof Unavailable)) throw error;
          await this.request('GET', '/whoami');
        });
      if (!result) continue;
      if (result.response.status !== 410) {
        const {fence, lease} = JSON.parse(checked(result).text);
        const validUntil = await this.#renew(lease, ttlMs); // an unknown part of the TTL has passed while waiting
        if (validUntil) return {fence, lease, validUntil};
      }
      key = crypto.randomUUID(); // the lease has expired
    }
    throw new ConureError(CLOSED);
  }

  /** Returns until when the lease is valid, or 0. The TTL counts from before the request: the response may be late. */
  async #renew(lease: number, ttlMs: number): Promise<number> {
    const sent = performance.now();
    const result = await this.request('POST', `/leases/${lease}`, {timeoutMs: Math.min(ttlMs / 5, 3000)});
    return result.response.status !== 404 && checked(result) ? sent + ttlMs : 0;
  }

  // ---- requests ----

  /** Any request of the HTTP API. Returns the first response that is final. */
  async request(method: string, path: string, options: RequestOptions = {}): Promise<Result> {
    let {timeoutMs = this.#timeoutMs} = options;
    const query = defined(options.query ?? {}).map(([name, value]) => `${name}=${percentEncoded(String(value))}`);
    const headers = new Headers(defined({
      'Idempotency-Key': method === 'GET' ? undefined : crypto.randomUUID(),
      Authorization: this.#token ? `Bearer ${this.#token}` : undefined, ...options.headers}));
    const init = {method, headers, body: (options.body === undefined ? null : toBytes(options.body)) as BodyInit};
    const target = query.length ? `${path}?${query.join('&')}` : path;
    const mayRepeat = method === 'GET' || method === 'HEAD' || DEDUPLICATED.test(path);
    const deadline = performance.now() + (options.retryForMs ?? this.#retryForMs), misconfigured = new Set<string>();
    for (let attempt = 1, isUnknown = false, reason: string; ; attempt++) {
      const server = this.#server;
      try {
        const result = await this.#send(server + target, init, timeoutMs, options.stream), {status} = result.response;
        const leader = result.response.headers.get('Location') ?? problemOf(result).leader_url;
        if (isUnknown && method !== 'GET' && REFUSALS.includes(status)) {
          throw new Unavailable(`the outcome is unknown, and the retry was refused: ${result.text}`, status);
        }
        if (![307, 408, 502, 503, 504].includes(status) && !(status === 409 && leader)) return result;
        [reason, isUnknown] = [`${status}: ${result.text.slice(0, 200)}`, isUnknown || [502, 504].includes(status)];
        if ([307, 409].includes(status) && !await this.#follow(server, leader ?? '', headers)) {
          reason = `it redirects to ${leader}, which is not a member`;
          misconfigured.add(server);
        }
      } catch (error) {
        if (error instanceof ConureError) throw error;
        const {code = '', message} = (error as Json).cause ?? error;
        [reason, isUnknown] = [message || code, isUnknown || !/ECONNREFUSED|ENOTFOUND|CONNECT_TIMEOUT/.test(code)];
        if (reason === 'timed out') timeoutMs *= 1.3; // perhaps the link is slow
        if (BAD_TLS.test(code)) {
          reason = `TLS has failed; does \`ca\` or NODE_EXTRA_CA_CERTS name their CA? ${reason}`;
          misconfigured.add(server);
        }
      }
      const isHopeless = misconfigured.size > this.#servers.length / 2; // a single one is only a failed node
      if (isHopeless) throw new ConureError(`cannot use the nodes: ${server}: ${reason}`);
      this.#leave(server);
      if (attempt > this.#servers.length) await pause(100, 300);
      if (this.#isClosed) throw new Unavailable(CLOSED);
      if ((isUnknown && !mayRepeat) || performance.now() > deadline) throw new Unavailable(`${server}: ${reason}`);
    }
  }

  async #send(url: string, init: RequestInit, timeoutMs: number, isStream = false): Promise<Result> {
    const attempt = new AbortController(), stop = () => attempt.abort(new Error('timed out')), parts: Uint8Array[] = [];
    const all = {...init, redirect: 'manual' as const, signal: attempt.signal, dispatcher: this.#agent};
    const timer = setTimeout(stop, timeoutMs);
    this.#stops.add(stop);
    const response = await fetch(url, all).finally(() => (clearTimeout(timer), this.#stops.delete(stop)));
    if ((isStream && response.ok) || !response.body) return {response, text: ''};
    for await (const bytes of this.#chunks(response, timeoutMs)) parts.push(bytes);
    return {response, text: toText(new Uint8Array(await new Blob(parts as BlobPart[]).arrayBuffer()))};
  }

  /** The timeout applies to each silence, so a large body may take longer. */
  async* #chunks(response: Response, timeoutMs: number): AsyncGenerator<Uint8Array> {
    let isStopped = false;
    const reader = response.body!.getReader(), stop = () => (isStopped = true, reader.cancel().catch(() => {}));
    this.#stops.add(stop);
    try {
      for (;;) {
        const timer = setTimeout(stop, timeoutMs), {value} = await reader.read().finally(() => clearTimeout(timer));
        if (isStopped) throw new Error('timed out');
        if (!value) return;
        yield value;
      }
    } finally {
      this.#stops.delete(stop);
      stop();
    }
  }

  /** Goes to the leader only if it is one of the servers, or a member with the same scheme. */
  async #follow(server: string, location: string, headers: Headers): Promise<boolean> {
    const leader = location.split('/').slice(0, 3).join('/'), scheme = server.slice(0, server.indexOf('//'));
    if (!this.#servers.includes(leader)) {
      const {response, text} = await this.#send(`${server}/raft/config`, {headers}, this.#timeoutMs);
      const members: Json[] = response.status === 200 ? JSON.parse(text).servers : [];
      if (!members.some((each) => each.http_url === leader) || !leader.startsWith(scheme)) return false;
    }
    this.#server = leader;
    return true;
  }

  /** If several requests name the same failed server, they skip only that one. */
  #leave(server: string): void {
    for (let i = 0; i < this.#servers.length && this.#server === server; i++) {
      this.#server = this.#servers[++this.#turn % this.#servers.length];
    }
  }
}
