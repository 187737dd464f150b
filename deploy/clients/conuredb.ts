// A client for ConureDB. It needs only Node.js 26. deploy/docs/clients.md is its manual.
//
// Keys and values are strings, stored as UTF-8. In any other, the bytes from 0x80 on appear as lone surrogates, so
// they survive a round trip; toBytes converts them back. A revision, lease or counter beyond 2^53 is a bigint.
//
// The source of this file is deploy/clients/conuredb.ts. SPDX-License-Identifier: MIT

/// <reference types="node" />
/// <reference lib="esnext.disposable" preserve="true" />
import {AsyncLocalStorage} from 'node:async_hooks';
import {readFileSync} from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import {hostname} from 'node:os';
import {Readable} from 'node:stream';
import {isUint8Array} from 'node:util/types'; // unlike instanceof, it also works with the globals of Jest

// ---- types ----

type Optional<T> = {[Name in keyof T]?: T[Name] | undefined};
type Query = Record<string, Data | number | bigint | undefined>;
type Json = Record<string, any>; // what a node has sent
type Send = (method: string, path: string, options: RequestOptions & {[ON_ATTEMPT]?: () => void}) => Promise<Reply>;
type Fetch = (url: string, init: any) => Promise<unknown>; // the types of the DOM, Node.js and undici differ

export type Data = string | Uint8Array;
export type Entry = {key: string; value: string; revision: number};
/** The number `revision` is that of the store, for `at`. The boolean `more` tells whether `limit` has left keys out.
 * `scan` always sets both. With these types, a program can use them unchecked, and assign a plain array to a Page. */
export type Page = Entry[] & {readonly revision?: any; readonly more?: any};
/** undefined: the key was deleted. */
export type Changes = Map<string, string | undefined>;
export type Compare = {key: string; exists?: boolean; revision?: number; value?: Data};
/** As in POST /txn, so `ttl` is in seconds, or a duration such as '1500ms'. */
export type Operation = {get: {key: string}} | {delete: {key: string}} |
  {put: {key: string; value: Data; ttl?: number | string; lease?: number}} |
  {increment: {key: string; by?: number | bigint; ttl?: number | string}};
/** `entries` has one element for each get and increment of the branch that was taken. */
export type TxnResult = {succeeded: boolean; revision: number; entries: (Entry | undefined)[]};
/** undefined: it does not expire. */
type Lifetime = {ttlMs: number | undefined; remainingMs: number | undefined};
/** `lease` is undefined unless the key shares a lease. */
export type Expiry = Lifetime & {revision: number; lease: number | undefined};
/** `read` and `write` are prefixes of keys. */
export type Permissions = {read: string[]; write: string[]; cluster: boolean; tokens: boolean};
export type Token = Lifetime & Permissions & {id: string; expired: boolean};
/** `text` is the body, except of a stream. */
export type Result = {response: Response; text: string};

/** `close` frees the connection. */
export type Closable = Disposable & {close(): void};
/** During an outage, it has the last state. If it can no longer follow, each read throws. */
export type Cache = Closable & {get(key: Data): string | undefined; snapshot(): Map<string, string>};
export type Watch = AsyncGenerator<Changes, never> & Closable;
type Renewable = {
  /** The process may still be paused after this check. Only a fencing token protects against that. */
  check(): void;
  /** Renews the lease now, and returns whether it still exists. */
  renew(options?: CallOptions): Promise<boolean>;
};
export type Lock = Renewable & {readonly fence: number; readonly lease: number};
export type Lease = Renewable & AsyncDisposable & {
  readonly id: number;
  /** Waits until the lease is lost or closed. An outage alone is no loss. */
  wait(): Promise<void>;
  /** Revokes the lease, which deletes its keys. */
  close(): Promise<void>;
};

/** `ca`, `cert` and `key` are the contents of PEM files. `fetch` carries all requests, and replaces those three.
 * The client calls a function for the token at each call, so that the token can be rotated. */
export type ClientOptions = Optional<{
  servers: string | string[]; token: string | (() => string); ca: Data; cert: Data; key: Data; fetch: Fetch;
  timeoutMs: number; retryForMs: number; deadlineMs: number; maxConnections: number; maxWaiting: number;
}>;
/** After `deadlineMs`, the call throws Unavailable. If `signal` is aborted, it throws the signal's reason. */
export type CallOptions = Optional<{deadlineMs: number; signal: AbortSignal}>;
/** With `stale`, any node responds from its own copy, also without a quorum. */
export type GetOptions = CallOptions & Optional<{stale: boolean}>;
export type ScanOptions = GetOptions & Optional<{after: Data; limit: number; at: number}>;
/** `ifUnchanged` takes the result of `get`, also undefined. Revision 0 is a missing key. */
export type DeleteOptions = CallOptions & Optional<{ifUnchanged: Entry; ifRevision: number}>;
export type PutOptions = DeleteOptions & Optional<{ttlMs: number; lease: number}>;
export type TtlOptions = CallOptions & Optional<{ttlMs: number}>;
export type LockOptions = TtlOptions & Optional<{waitMs: number; owner: string}>;
export type PermissionOptions = CallOptions & Optional<Permissions>;
export type CacheOptions = CallOptions & Optional<{onError: (error: unknown) => unknown}>;
export type RequestOptions = CallOptions & Optional<{
  query: Query; headers: Record<string, string | undefined>; body: Data;
  timeoutMs: number; retryForMs: number; stream: boolean;
}>;

const HEARTBEAT_MS = 2000; // of an idle watch; after two missed ones, the node has failed
const LOCK_POLL_MS = 6000; // a waiter then checks its node; longer than a node takes to reject a write
const LOCK_WAITS_MAX = 1024; // a node accepts no more from one client
const PROBE_MS = 200; // between the attempts of a lane in which all nodes have failed
const WIDTH_MIN = 16, WIDTH_STEP = 4; // attempts in flight after failures, and how many more after a round of successes
const BURST_MS = 60_000, STALL_MS = 3000; // how long a queue may exceed its limit, and how long without any success
const IDLE_MS = 5000; // until an unused connection is closed
const TIMER_MS_MAX = 2 ** 31 - 1;
// These requests honour an idempotency key, or have the same effect each time.
const REPEATABLE = /^(GET |HEAD |\w+ \/(kv|txn|leases|locks|ttl)\b|(PUT|DELETE) \/tokens\/)/;
const RETRIED = [307, 408, 502, 503, 504];
const REFUSALS = [401, 403, 422, 429, 507]; // they say nothing about an earlier attempt
const BAD_TLS = /CERT|UNABLE_TO_VERIFY|UNKNOWN_CA|certificate|WRONG_VERSION|wrong version|packet.length/i;
const BAD_ARGUMENT = /^(UND_)?ERR_(OSSL_PEM|OSSL_X509|INVALID|NOT_SUPPORTED)/; // such as a wrong key or header
// The Fetch Standard blocks these ports, rejects credentials, and removes the segments . and .. from a path.
const BLOCKED_PORT = /^\w+:\/\/[^/]+:(1719|172[03]|2049|3659|4045|4190|506[01]|6000|6566|666[5-9]|6679|6697|10080)\//;
const UNFETCHABLE = /^\w+:\/\/[^/]*@|^[^?]*\/(\.|%2e){1,2}(?![^/?])/i;
const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1])(:\d+)?(\/|$)/i;
const ESCAPED = /[\udc80-\udcff]/u;
const ON_ATTEMPT = Symbol('onAttempt'); // an option that is internal, but passes through an override of `request`
const CLOSED = 'the client is closed', TIMED_OUT = 'timed out';
const importedFetch = globalThis.fetch;

// ---- errors ----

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

const statusOf = (error: unknown): number => error instanceof ConureError ? error.status : 0;
const isRefusal = (status: number): boolean => status >= 400 && status < 500 && status !== 429;

// ---- encodings ----

const bufferOf = (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
const encoder = new TextEncoder(), decoder = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true});

export function toBytes(data: Data): Uint8Array {
  if (isUint8Array(data)) return data;
  if (typeof data !== 'string') throw new TypeError(`expected a string or a Uint8Array, but got ${data}`);
  if (!ESCAPED.test(data)) return encoder.encode(data);
  const bytes = new Uint8Array(3 * data.length);
  let length = 0;
  for (const character of data) {
    const code = character.charCodeAt(0);
    if (code < 0x80 || (code >= 0xdc80 && code <= 0xdcff)) bytes[length++] = code & 0xff;
    else length += encoder.encodeInto(character, bytes.subarray(length)).written;
  }
  return bytes.slice(0, length);
}

function toText(bytes: Uint8Array): string {
  try {
    return decoder.decode(bytes);
  } catch {
    const codes = new Uint16Array(bytes).map((byte) => byte < 0x80 ? byte : 0xdc00 + byte), parts = [];
    for (let i = 0; i < codes.length; i += 8192) parts.push(String.fromCharCode(...codes.subarray(i, i + 8192)));
    return parts.join('');
  }
}

/** A key, prefix or parameter. A number, or an object with its own toString, stands for its text. */
function nameOf(name: unknown): Data {
  if (isUint8Array(name)) return name;
  if (name === undefined || name === null || /^\[object \w+]$/.test(String(name)) && typeof name === 'object') {
    throw new TypeError(`expected a string or a Uint8Array, but got ${name}`);
  }
  return String(name);
}

function percentEncoded(name: unknown): string {
  const data = nameOf(name), isAscii = typeof data === 'string' && !/[^\0-\x7f]/.test(data);
  const latin1 = isAscii ? data : bufferOf(toBytes(data)).toString('latin1');
  return latin1.replace(/[^\w-]/g, (character) => `%${character.charCodeAt(0).toString(16).padStart(2, '0')}`);
}

/** The leases of etcd's clients, and migrated revisions, can be too large for a number. A reviver is slow. */
function parsed(json: string): Json {
  if (!/"(revision|lease|fence|id)":\d{16}/.test(json)) return JSON.parse(json);
  return JSON.parse(json, (_, value, {source}) =>
    typeof value === 'number' && value > Number.MAX_SAFE_INTEGER ? BigInt(source!) : value);
}

const stringified = (fields: Json): string =>
  JSON.stringify(fields, (_, value) => typeof value === 'bigint' ? JSON.rawJSON(String(value)) : value);
const textOf = (fields: Json, name: string): string =>
  fields[name] ?? toText(Buffer.from(fields[`${name}_base64`], 'base64')); // fromBase64 is slower for small values
const entryOf = (fields: Json): Entry =>
  ({key: textOf(fields, 'key'), value: textOf(fields, 'value'), revision: fields['revision']});
const duration = (ms?: number): string | undefined => ms === undefined ? undefined : `${Math.ceil(ms)}ms`;
const defined = <T,>(fields: Record<string, T | undefined>): [string, T][] =>
  Object.entries(fields).filter((field): field is [string, T] => field[1] !== undefined);
const millisecondsOf = (seconds?: number | null): number | undefined =>
  typeof seconds === 'number' ? Math.round(1000 * seconds) : undefined;
const lifetimeOf = (fields: Json): Lifetime =>
  ({ttlMs: millisecondsOf(fields['ttl_s']), remainingMs: millisecondsOf(fields['remaining_s'])});

/** A number beyond 2^53 may have been rounded already. */
function amountOf(by: unknown): string {
  if (typeof by === 'bigint' || Number.isSafeInteger(by)) return String(by);
  throw new TypeError(`the amount must be a whole number below 2^53 or a bigint, but it is ${by}`);
}

/** A compare or an operation of a transaction, as JSON can carry it. */
function encoded(fields: Json): Json {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => {
    if (name === 'by' && value !== undefined) return [name, amountOf(value)];
    if (name !== 'key' && name !== 'value') return [name, typeof value === 'object' ? encoded(value) : value];
    const isText = typeof value === 'string' && !/[\0\ud800-\udfff]/u.test(value);
    return isText ? [name, value] : [`${name}_base64`, toBytes(value).toBase64()];
  }));
}

/** The headers for `ifRevision` and `ifUnchanged`. */
function condition(key: Data, options: DeleteOptions): Record<string, string> {
  let revision = options.ifRevision;
  if ('ifUnchanged' in options) {
    const entry = options.ifUnchanged ?? undefined;
    if (revision !== undefined) throw new TypeError('ifUnchanged cannot be combined with ifRevision');
    if (entry !== undefined && !(entry.revision && percentEncoded(entry.key) === percentEncoded(key))) {
      throw new TypeError('ifUnchanged must be the awaited result of get for the same key');
    }
    revision = entry?.revision ?? 0;
  }
  if (revision === undefined) return {};
  return revision ? {'If-Match': `"${revision}"`} : {'If-None-Match': '*'};
}

/** Splits chunks into lines. One text for all could exceed the longest string. */
class Lines {
  #pieces: Uint8Array[] = []; // of the line that has begun

  of(chunk: Uint8Array): string[] {
    const end = bufferOf(chunk).lastIndexOf(10);
    const lines = end < 0 ? [] : toText(Buffer.concat([...this.#pieces.splice(0), chunk.subarray(0, end)])).split('\n');
    this.#pieces.push(chunk.subarray(end + 1));
    return lines;
  }
}

type ServerEvent = Partial<Record<string, string>>;

/** Parses server-sent events. It yields those of a chunk together, because each `yield` costs several promises. */
async function* events(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<ServerEvent[]> {
  const lines = new Lines();
  let event: ServerEvent = {};
  for await (const chunk of chunks) {
    const complete = [];
    for (const line of lines.of(chunk)) {
      const colon = line.indexOf(': ');
      if (colon > 0) event[line.slice(0, colon)] = line.slice(colon + 2);
      if (line) continue;
      complete.push(event);
      event = {};
    }
    yield complete;
  }
}

// ---- options ----

const CALL = ['deadlineMs', 'signal'], CONDITION = ['ifRevision', 'ifUnchanged', ...CALL];
const PERMISSIONS = ['read', 'write', 'cluster', 'tokens', ...CALL];
const CLIENT = ['servers', 'token', 'ca', 'cert', 'key', 'fetch', 'timeoutMs', 'retryForMs', 'deadlineMs',
                'maxConnections', 'maxWaiting'];

/** JavaScript does not check names, so `{ttl: 60}` would make a permanent key. */
function checkOptions(options: object, ...known: string[]): void {
  if (!options || typeof options !== 'object' || Array.isArray(options)) {
    throw new TypeError(`expected an object with the options ${known.join(', ')}, but got ${options}`);
  }
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) throw new TypeError(`unknown option ${unknown}: use one of ${known.join(', ')}`);
}

const variable = (name: string): string | undefined => process.env[name];

function tlsSettings({ca, cert, key, fetch}: ClientOptions, servers: string[]): Json {
  const file = variable('CONURE_CACERT'), hasTls = !fetch && servers.some((url) => url.startsWith('https'));
  if (!ca && !variable('NODE_EXTRA_CA_CERTS') && file && hasTls) ca = readFileSync(file);
  if (ca && !toText(toBytes(ca)).includes('-----BEGIN')) throw new TypeError('ca must be the content of a PEM file');
  const files = defined({ca, cert, key}).filter(([, pem]) => pem);
  return Object.fromEntries(files.map(([name, pem]) => [name, toText(toBytes(pem))]));
}

/** The shell also takes host:port and :port. A token then leaves the machine only with TLS. */
function urlOfShell(name: string, hasToken: boolean): string {
  const address = name.trim().replace(/^:/, 'localhost:');
  return address.includes('://') ? address : `${hasToken && !LOOPBACK.test(address) ? 'https' : 'http'}://${address}`;
}

function serverUrls(servers: unknown, hasToken: boolean): string[] {
  const ofShell = (variable('CONURE_SERVER') || ':8081').split(',').map((name) => urlOfShell(name, hasToken));
  const list = String(servers ?? variable('CONURE_SERVERS') ?? ofShell);
  const urls = list.split(',').map((url) => url.trim().replace(/\/+$/, ''));
  if (!urls.every((url) => /^https?:\/\/[^/\s]/.test(url) && URL.canParse(url))) {
    throw new TypeError(`each server must be a URL such as https://10.0.0.1:8081, but they are '${list}'`);
  }
  return urls;
}

// ---- time limits ----

const pause = (minMs: number, maxMs: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, minMs + Math.random() * (maxMs - minMs)));

/** Like an AbortSignal, which is expensive, and warns of more than ten listeners. */
class Cancellation {
  readonly #actions = new Set<() => void>();
  isCancelled = false;
  reason: unknown;

  cancel(reason: unknown): void {
    if (this.isCancelled) return;
    this.isCancelled = true;
    this.reason = reason;
    for (const action of this.#actions) action();
  }

  get isIdle(): boolean {
    return !this.#actions.size;
  }

  /** Returns a function that undoes this. */
  on(action: () => void): () => void {
    if (this.isCancelled) action();
    else this.#actions.add(action);
    return () => this.#actions.delete(action);
  }
}

const cancellations = new WeakMap<AbortSignal, Cancellation>();

function cancelCalls(this: AbortSignal): void {
  cancellations.get(this)?.cancel(this.reason);
}

/** Returns a function that undoes this. All actions share one listener, which the last one removes: with a listener, a
 * signal from AbortSignal.any lives as long as any of its sources. */
function onAbort(signal: AbortSignal | undefined, action: () => void): () => void {
  if (signal?.aborted) action();
  if (!signal || signal.aborted) return () => {};
  const cancellation = cancellations.getOrInsertComputed(signal, () => new Cancellation());
  const forget = cancellation.on(action);
  signal.addEventListener('abort', cancelCalls);
  return () => {
    forget();
    if (cancellation.isIdle) signal.removeEventListener('abort', cancelCalls);
  };
}

/** The deadline and the signal of a call. No attempt begins in the last moment, or a queue of calls that are about to
 * expire would never drain. */
class Limit {
  readonly #end: number;
  readonly lastStart: number;
  readonly signal: AbortSignal | undefined;

  constructor(deadlineMs: number, signal?: AbortSignal) {
    if (!(deadlineMs < TIMER_MS_MAX || deadlineMs === Infinity)) {
      throw new RangeError(`deadlineMs must be a number of milliseconds from now, but it is ${deadlineMs}`);
    }
    this.#end = performance.now() + Number(deadlineMs);
    this.lastStart = this.#end - Math.min(deadlineMs / 4, 500);
    this.signal = signal;
  }

  get leftMs(): number {
    return this.#end - performance.now();
  }

  get rest(): CallOptions {
    return {deadlineMs: this.leftMs, signal: this.signal};
  }

  /** Calls `expire` at the deadline. Returns a function that undoes this. */
  atEnd(expire: () => void): () => void {
    const timer = this.#end < Infinity ? setTimeout(expire, Math.max(this.leftMs, 0)) : undefined;
    return () => clearTimeout(timer);
  }
}

// ---- connections ----

type Message = Readable & Pick<http.IncomingMessage, 'statusCode' | 'statusMessage' | 'headers'>;
type Outgoing = {method: string; headers: Record<string, string>; body: Uint8Array | undefined; isStream: boolean};
/** `body` is empty for a stream, which is still to be read from `message`. */
type Reply = {url: string; status: number; message: Message; body: Uint8Array[]};

const bodyOf = (reply: Reply): string => toText(Buffer.concat(reply.body));

function problemOf(reply: Reply): Json {
  const isOurs = reply.body.length && reply.message.headers['content-type'] === 'application/problem+json';
  return isOurs ? parsed(bodyOf(reply)) : {};
}

function checked(reply: Reply): Reply {
  const {status} = reply, kind = status === 409 || status === 412 ? Conflict : ConureError;
  if (status !== 200) throw new kind(`${status}: ${problemOf(reply)['detail'] ?? bodyOf(reply).slice(0, 200)}`, status);
  return reply;
}

const jsonOf = (reply: Reply): Json => parsed(bodyOf(checked(reply)));

/** The timeout applies to each silence, so a large body may take longer. */
async function* chunksOf(message: Message, timeoutMs: number): AsyncGenerator<Uint8Array> {
  const watch = () => setTimeout(() => message.destroy(new Error(TIMED_OUT)), timeoutMs);
  let timer = watch();
  try {
    for await (const chunk of message) {
      clearTimeout(timer);
      yield chunk;
      timer = watch();
    }
  } finally {
    clearTimeout(timer);
  }
}

/** The same for a whole body, without the cost of an asynchronous iterator. */
function allChunksOf(message: Message, timeoutMs: number): Promise<Uint8Array[]> {
  const {promise, resolve, reject} = Promise.withResolvers<Uint8Array[]>(), chunks: Uint8Array[] = [];
  const timer = setTimeout(() => {
    reject(new Error(TIMED_OUT));
    message.destroy();
  }, timeoutMs);
  message.on('end', () => resolve(chunks)).on('error', reject).on('data', (chunk: Uint8Array) => {
    chunks.push(chunk);
    timer.refresh();
  });
  return promise.finally(() => clearTimeout(timer));
}

/** What fetch would have returned. */
function resultOf(reply: Reply, isStream: boolean): Result {
  const {message, status, url} = reply, chunks = isStream ? message[Symbol.asyncIterator]() : undefined;
  const body = chunks && new ReadableStream({
    async pull(stream) {
      const {done, value} = await chunks.next();
      if (done) stream.close();
      else stream.enqueue(value);
    },
    cancel: () => void message.destroy(),
  });
  const headers = Object.entries(message.headers).map(([name, value]): [string, string] => [name, String(value)]);
  const response = new Response(body, {status, statusText: message.statusMessage ?? '', headers});
  return {response: Object.defineProperty(response, 'url', {value: url}), text: bodyOf(reply)};
}

/** fetch wraps the errors of its connection in a TypeError. */
const causeOf = (error: unknown): unknown => (error as Json)['cause'] ?? error;

function messageOf({status, statusText, headers, body}: Json): Message {
  const reader = body?.getReader();
  const message = new Readable({
    read: async () => {
      try {
        message.push((await reader?.read())?.value ?? null);
      } catch (error) {
        message.destroy(causeOf(error) as Error);
      }
    },
    destroy: (error, done) => {
      reader?.cancel().catch(() => {}); // this closes the connection
      done(error);
    },
  });
  return Object.assign(message, {statusCode: status, statusMessage: statusText, headers: Object.fromEntries(headers)});
}

/** The reverse of resultOf, for an override of `request`. */
function replyOf({response, text}: Result): Reply {
  const {url, status, headers, body} = response;
  const message = messageOf({status, headers, body: text || body?.locked ? null : body});
  return {url, status, message, body: text ? [toBytes(text.replace(/\n?$/, '\n'))] : []};
}

/** `abort` is for the time until the response begins. */
type Exchange = {response: Promise<Message>; abort(error: Error): void};

function overFetch(fetch: Fetch, url: string, {method, headers, body}: Outgoing): Exchange {
  const aborted = new AbortController(), init = {method, headers, body, redirect: 'manual', signal: aborted.signal};
  const response = Promise.resolve(fetch(url, init)).then(
    (head) => messageOf(head as Json), (error) => Promise.reject(causeOf(error)));
  return {response, abort: (error) => aborted.abort(error)};
}

/** Sends single attempts, and keeps the connections open between them. */
class Transport {
  readonly #tls: Json;
  readonly #hasTls: boolean;
  readonly #fetch: Fetch | undefined;
  readonly #agents: Json;
  readonly #hangUps = new Set<() => void>();

  constructor(options: ClientOptions, servers: string[], maxConnections: number) {
    if (options.fetch && typeof options.fetch !== 'function') throw new TypeError('fetch must be a function');
    const tls = tlsSettings(options, servers);
    const settings = {keepAlive: true, timeout: IDLE_MS, maxFreeSockets: 4 * maxConnections};
    const agentFor = (module: Json) => new module['Agent']({...module['globalAgent'].options, ...settings, ...tls});
    this.#tls = tls;
    this.#hasTls = Object.keys(tls).length > 0;
    this.#fetch = options.fetch;
    this.#agents = {'http:': agentFor(http), 'https:': agentFor(https)}; // with the proxy of the global ones
  }

  close(): void {
    for (const hangUp of this.#hangUps) hangUp();
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }

  /** `graceMs` after the request is abandoned, it hangs up. */
  async send(server: string, target: string, outgoing: Outgoing, timeoutMs: number, abandoned?: Cancellation,
             graceMs = 0): Promise<Reply> {
    const fetch = this.#fetch ?? this.#globalFetchFor(server + target);
    const exchange = fetch ? overFetch(fetch, server + target, outgoing) : this.#overHttp(server, target, outgoing);
    let message: Message | undefined, graceTimer: ReturnType<typeof setTimeout> | undefined;
    const {promise: answered, resolve, reject} = Promise.withResolvers<Message>();
    exchange.response.then(resolve, reject);
    const hangUp = () => {
      const error = new Error(TIMED_OUT);
      reject(error);
      if (message) message.destroy(error);
      else exchange.abort(error);
    };
    const timer = setTimeout(hangUp, timeoutMs);
    const forgetCaller = abandoned?.on(() => graceTimer = setTimeout(hangUp, graceMs));
    const end = () => {
      clearTimeout(graceTimer);
      forgetCaller?.();
      this.#hangUps.delete(hangUp);
    };
    this.#hangUps.add(hangUp);
    try {
      message = await answered.finally(() => clearTimeout(timer));
      const reply: Reply = {url: server + target, status: message.statusCode ?? 0, message, body: []};
      message.on('error', () => {}).on('close', end); // the reader gets the error
      if (outgoing.isStream && reply.status === 200) return reply;
      reply.body = await allChunksOf(message, timeoutMs);
      end();
      return reply;
    } catch (error) {
      end();
      throw error;
    }
  }

  /** undefined stands for node:http. It carries what fetch cannot, such as settings for TLS. */
  #globalFetchFor(url: string): Fetch | undefined {
    const {fetch} = globalThis;
    return this.#hasTls || (fetch === importedFetch && (BLOCKED_PORT.test(url) || UNFETCHABLE.test(url))) ?
      undefined : fetch;
  }

  #overHttp(server: string, target: string, {method, headers, body}: Outgoing): Exchange {
    const url = new URL(server), path = url.pathname.replace(/\/$/, '') + target;
    if (body) headers = {'Content-Length': String(body.length), ...headers}; // Node.js omits it for a DELETE
    const options = {...this.#tls, agent: this.#agents[url.protocol], method, headers, path};
    const request = (url.protocol === 'https:' ? https : http).request(url, options);
    const {promise: response, resolve, reject} = Promise.withResolvers<Message>();
    request.on('response', resolve).on('error', reject).end(body);
    return {response, abort: (error) => request.destroy(error)};
  }
}

/** The node that all calls use, until one of them finds that it has failed. */
class Rotation {
  readonly #servers: string[];
  #turn = 0;
  server: string;

  constructor(servers: string[]) {
    this.#servers = servers;
    this.server = servers[0]!;
  }

  /** If several calls name the same failed server, they skip only that one. */
  leave(server: string): void {
    for (let i = 0; i < this.#servers.length && this.server === server; i++) {
      this.server = this.#servers[++this.#turn % this.#servers.length]!;
    }
  }
}

/** After `lastStart`, a call no longer waits for its turn, and after `retryUntil` not in an outage. */
type Patience = {lastStart: number; retryUntil: number};
type Waiter = Patience & {admit(): void; dismiss(error: unknown): void};

/** Limits the attempts of one kind of request, and queues the others in order. Once every node has failed, it only
 * lets probes pass. Failures narrow it, and successes widen it again: if all connections were replaced at once, their
 * TLS handshakes could take longer than the timeout, again and again. */
class Lane {
  readonly #servers: string[];
  readonly #maxWaiting: number;
  readonly #waiting = new Set<Waiter>();
  readonly #queue = this.#waiting.values(); // a new iterator would first skip all deleted elements
  readonly #failed = new Set<string>(); // since the last success
  readonly #size: number;
  #running = 0;
  #width: number;
  #fullSince: number | undefined;
  #lastSuccess = 0;
  #nextProbe = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  reason = ''; // of the last failure

  constructor(servers: string[], size: number, maxWaiting: number) {
    this.#servers = servers;
    this.#size = this.#width = size;
    this.#maxWaiting = maxWaiting;
  }

  async run<T>(attempt: () => Promise<T>, patience: Patience, abandoned: Cancellation): Promise<T> {
    await this.#turn(patience, abandoned);
    try {
      return await attempt();
    } finally {
      this.#running--;
      this.#admit();
    }
  }

  succeed(): void {
    this.#width = Math.min(this.#width + WIDTH_STEP / this.#width, this.#size);
    this.#failed.clear();
    this.reason = '';
    this.#lastSuccess = performance.now();
  }

  fail(server: string, reason: string): void {
    this.#failed.add(server);
    this.#width = Math.max((this.#isDown ? Math.min(this.#width, this.#running) : this.#width) - 1, WIDTH_MIN);
    this.reason = reason;
  }

  close(): void {
    this.#failed.clear();
    this.reason = CLOSED;
    this.#dismiss(Infinity);
  }

  get #isDown(): boolean {
    return this.#servers.every((server) => this.#failed.has(server));
  }

  #isOverfull(): boolean {
    if (this.#waiting.size < this.#maxWaiting) {
      this.#fullSince = undefined;
    } else if (this.#fullSince === undefined) {
      this.#fullSince = Infinity; // no call can end before the program yields to the event loop
      setTimeout(() => this.#fullSince &&= performance.now());
    }
    const since = this.#fullSince ?? Infinity;
    return performance.now() > Math.min(since + BURST_MS, Math.max(since, this.#lastSuccess) + STALL_MS);
  }

  #turn(patience: Patience, abandoned: Cancellation): Promise<void> {
    if (this.#isOverfull()) {
      throw new Unavailable(`too many calls are waiting; ${this.reason || 'all connections are busy'}`);
    }
    return new Promise((admit, dismiss) => {
      const waiter = {...patience, admit, dismiss};
      if (!this.#waiting.size && this.#running < this.#size) waiter.lastStart = Infinity; // it delays no other call
      this.#waiting.add(waiter);
      abandoned.on(() => this.#waiting.delete(waiter) && dismiss(abandoned.reason));
      this.#admit();
    });
  }

  #admit(): void {
    const now = performance.now(), width = this.#isDown ? 0 : this.#width;
    while (this.#waiting.size && this.#running < this.#size && (this.#running < width || now >= this.#nextProbe)) {
      const waiter: Waiter = this.#queue.next().value!;
      this.#waiting.delete(waiter);
      if (now > waiter.lastStart) {
        waiter.dismiss(new Unavailable(this.reason || 'timed out while waiting for a free connection'));
        continue;
      }
      if (this.#running++ >= width) {
        this.#nextProbe = now + PROBE_MS;
        if (width) this.#width++; // so it also widens while its attempts wait for locks
      }
      waiter.admit();
    }
    if (this.#waiting.size && width < this.#size) this.#timer ??= setTimeout(() => this.#onTimer(), PROBE_MS + 1);
  }

  #onTimer(): void {
    this.#timer = undefined;
    this.#admit();
    if (this.#isDown) this.#dismiss(performance.now());
  }

  #dismiss(now: number): void {
    for (const waiter of this.#waiting) {
      if (waiter.retryUntil <= now && this.#waiting.delete(waiter)) waiter.dismiss(new Unavailable(this.reason));
    }
  }
}

/** `local` needs no quorum. A full disk refuses `writes` first, then small `deletes`, but never `prefixes`. */
type Kind = 'reads' | 'local' | 'writes' | 'deletes' | 'prefixes' | 'leases' | 'releases' | 'watches' | 'waits';

/** One kind of request can hang while another works, and the renewal of a lease must not queue behind either. */
function kindOf(method: string, target: string, body: Data | undefined): Kind {
  if (target.startsWith('/watch')) return 'watches';
  if (method === 'GET' || method === 'HEAD') return /^\/whoami$|[?&]stale=/.test(target) ? 'local' : 'reads';
  if (target.startsWith('/ttl')) return 'reads'; // the renewal of a key needs no disk space
  if (/^\/locks\/.*[?&]wait=/.test(target)) return 'waits';
  if (method === 'DELETE' && /^\/(leases|locks)\//.test(target)) return 'releases';
  if (target.startsWith('/leases/')) return 'leases';
  if (method === 'DELETE') return /[?&]prefix=/.test(target) ? 'prefixes' : 'deletes';
  if (target !== '/txn' || typeof body !== 'string' || /"(put|increment)"\s*:/.test(body)) return 'writes';
  return /"delete"\s*:/.test(body) ? 'deletes' : 'reads';
}

/** What the calls of one client share. */
class Cluster {
  readonly #readToken: () => string;
  readonly #unfinished = new Set<Promise<unknown>>();
  readonly request: Send; // it passes through Client.request
  readonly servers: string[];
  readonly timeoutMs: number;
  readonly retryForMs: number;
  readonly deadlineMs: number;
  readonly transport: Transport;
  readonly lanes: Record<Kind, Lane>;
  readonly rotation: Rotation;
  readonly localRotation: Rotation; // it stays at a node that responds, also without a quorum
  #hasWarned = false; // since the token was last read
  token = ''; // the last one
  isClosed = false;

  constructor(options: ClientOptions, request: Send) {
    const {timeoutMs = 3000, retryForMs = 120_000, maxConnections = 128, maxWaiting = 10_000} = options;
    if (retryForMs > 300_000) throw new RangeError('retryForMs must be at most 300000'); // idempotency keys expire
    if (!(maxConnections >= 1 && maxWaiting >= 1)) {
      throw new RangeError('maxConnections and maxWaiting must be at least 1');
    }
    const token = options.token ?? variable('CONURE_TOKEN') ?? '';
    const servers = serverUrls(options.servers, Boolean(token));
    const lane = (size = maxConnections) => new Lane(servers, size, maxWaiting);
    this.servers = servers;
    this.request = request;
    this.#readToken = typeof token === 'function' ? token : () => token;
    this.timeoutMs = timeoutMs;
    this.retryForMs = retryForMs;
    this.deadlineMs = options.deadlineMs ?? Infinity;
    this.transport = new Transport(options, servers, maxConnections);
    this.lanes = {reads: lane(), local: lane(), writes: lane(), deletes: lane(), prefixes: lane(), leases: lane(),
                  releases: lane(), watches: lane(), waits: lane(LOCK_WAITS_MAX)};
    this.rotation = new Rotation(servers);
    this.localRotation = new Rotation(servers);
  }

  limit({deadlineMs, signal}: CallOptions): Limit {
    return new Limit(deadlineMs ?? this.deadlineMs, signal);
  }

  /** A file can be empty or missing while it is being replaced, so the previous token stands in. */
  currentToken(): string {
    try {
      this.token = this.#readToken().trim() || this.token;
      this.#hasWarned = false;
    } catch (error) {
      if (!this.token) throw new ConureError(`cannot get the token as a string: ${error}`);
      if (!this.#hasWarned) console.warn(`keeping the previous token after: ${error}`);
      this.#hasWarned = true;
    }
    return this.token;
  }

  /** Returns the first response that is final. */
  async run(...[method, path, options]: Parameters<Send>): Promise<Reply> {
    const limit = this.limit(options), call = new Call(this, method.toUpperCase(), path, options, options[ON_ATTEMPT]);
    limit.signal?.throwIfAborted();
    if (limit.leftMs <= 0) throw new Unavailable('the deadline has passed');
    return call.run(limit);
  }

  close(): void {
    if (this.isClosed) return; // the remaining requests may be releases
    this.isClosed = true;
    for (const lane of Object.values(this.lanes)) lane.close();
    this.transport.close();
  }

  /** For work that may still leave or remove a lease. `finished` waits for it. */
  track<T>(work: Promise<T>): Promise<T> {
    this.#unfinished.add(work);
    return work.finally(() => this.#unfinished.delete(work));
  }

  async finished(): Promise<void> {
    while (this.#unfinished.size) await Promise.allSettled(this.#unfinished);
  }
}

/** The attempts of one request. */
class Call {
  readonly #cluster: Cluster;
  readonly #target: string;
  readonly #outgoing: Outgoing;
  readonly #kind: Kind;
  readonly #lane: Lane;
  readonly #rotation: Rotation;
  readonly #retryUntil: number;
  readonly #onAttempt: () => void;
  readonly #abandoned = new Cancellation();
  readonly #misconfigured = new Set<string>();
  readonly #token: string; // the attempts keep it, because an idempotency key belongs to one token
  #timeoutMs: number;
  #isUnknown = false; // whether an earlier attempt was applied

  constructor(cluster: Cluster, method: string, path: string, options: RequestOptions, onAttempt = () => {}) {
    const query = defined(options.query ?? {}).map(([name, value]) => `${name}=${percentEncoded(value)}`);
    const body = options.body === undefined || /^(GET|HEAD)$/.test(method) ? undefined : toBytes(options.body);
    const token = cluster.currentToken(), headers = Object.fromEntries(defined({
      'Idempotency-Key': method === 'GET' ? undefined : crypto.randomUUID(),
      Authorization: token ? `Bearer ${token}` : undefined, ...options.headers}));
    for (const [name, value] of Object.entries(headers)) { // the errors of fetch would look like an outage
      http.validateHeaderName(name);
      http.validateHeaderValue(name, value);
    }
    this.#cluster = cluster;
    this.#token = token;
    this.#target = path.replace(/[^!-~]+/g, percentEncoded) + (query.length ? `?${query.join('&')}` : '');
    this.#outgoing = {method, headers, body, isStream: Boolean(options.stream)};
    this.#kind = kindOf(method, this.#target, options.body);
    this.#lane = cluster.lanes[this.#kind];
    this.#rotation = this.#kind === 'local' ? cluster.localRotation : cluster.rotation;
    this.#retryUntil = performance.now() + (options.retryForMs ?? cluster.retryForMs);
    this.#timeoutMs = options.timeoutMs ?? cluster.timeoutMs;
    this.#onAttempt = onAttempt;
  }

  /** The caller need not wait for the attempt that it abandons. That attempt goes on, so its connection survives, and
   * other calls learn whether the node has failed. */
  async run(limit: Limit): Promise<Reply> {
    const abandoned = this.#abandoned, {signal} = limit;
    const forgetSignal = onAbort(signal, () => abandoned.cancel(signal?.reason));
    const forgetDeadline = limit.atEnd(() => abandoned.cancel(new Unavailable(this.#lane.reason || TIMED_OUT)));
    let reply: Reply | undefined;
    try {
      return reply = await new Promise<Reply>((resolve, reject) => {
        abandoned.on(() => reject(abandoned.reason));
        this.#retry({lastStart: limit.lastStart, retryUntil: this.#retryUntil}).then(resolve, reject);
      });
    } finally {
      forgetDeadline();
      if (this.#outgoing.isStream && reply?.status === 200) reply.message.on('close', forgetSignal);
      else forgetSignal();
    }
  }

  async #retry(patience: Patience): Promise<Reply> {
    const servers = this.#cluster.servers.length;
    const mayRepeat = REPEATABLE.test(`${this.#outgoing.method} ${this.#target}`);
    for (let attempts = 1; ; attempts++) {
      const outcome = await this.#lane.run(() => this.#attempt(), patience, this.#abandoned);
      if (typeof outcome !== 'string') return outcome;
      const isHopeless = this.#misconfigured.size > servers / 2; // a single one is only a failed node
      if (isHopeless) throw new ConureError(`cannot use the nodes: ${outcome}`);
      if (attempts > servers && !this.#cluster.isClosed) await pause(100, 300);
      if (this.#cluster.isClosed && (this.#kind !== 'releases' || attempts > servers)) throw new Unavailable(CLOSED);
      if ((this.#isUnknown && !mayRepeat) || performance.now() > this.#retryUntil) throw new Unavailable(outcome);
    }
  }

  /** Returns a final response, or the reason why there is none. */
  async #attempt(): Promise<Reply | string> {
    const {server} = this.#rotation, abandoned = this.#abandoned, {transport} = this.#cluster;
    const graceMs = this.#outgoing.isStream || this.#kind === 'waits' ? 0 : this.#timeoutMs; // those do not end soon
    this.#onAttempt();
    try {
      const reply = await transport.send(server, this.#target, this.#outgoing, this.#timeoutMs, abandoned, graceMs);
      const {status} = reply, leader = reply.message.headers.location ?? problemOf(reply)['leader_url'];
      if (status === 401 && this.#takesNewToken()) return `${server}: the token has been replaced`;
      if (!RETRIED.includes(status) && !(status === 409 && leader)) return this.#accept(reply);
      this.#isUnknown ||= status === 502 || status === 504;
      if ((status === 307 || status === 409) && !await this.#follow(server, leader ?? '')) {
        return this.#avoid(server, `it redirects to ${leader}, which is not a member`);
      }
      return this.#fail(server, `${status}: ${bodyOf(reply).slice(0, 200).trim()}`);
    } catch (error) {
      if (error instanceof ConureError || BAD_ARGUMENT.test((error as Json)['code'])) throw error;
      if (abandoned.isCancelled && !graceMs) throw abandoned.reason;
      return this.#judge(server, error as Json);
    }
  }

  /** Only once, so that a function with a new wrong token each time causes no flood. */
  #takesNewToken(): boolean {
    const {headers} = this.#outgoing, token = this.#cluster.currentToken();
    if (token === this.#token || headers['Authorization'] !== `Bearer ${this.#token}`) return false;
    headers['Authorization'] = `Bearer ${token}`;
    return true;
  }

  #accept(reply: Reply): Reply {
    this.#lane.succeed();
    if (this.#isUnknown && this.#outgoing.method !== 'GET' && REFUSALS.includes(reply.status)) {
      throw new Unavailable(`the outcome is unknown, and the retry was refused: ${bodyOf(reply)}`, reply.status);
    }
    return reply;
  }

  async #judge(server: string, {code = '', message}: Json): Promise<string> {
    this.#isUnknown ||= !/ECONNREFUSED|ENOTFOUND|EAI_AGAIN|CONNECT_TIMEOUT/.test(code);
    if (server.startsWith('https') && BAD_TLS.test(`${code} ${message}`)) {
      const settings = '`ca`, NODE_EXTRA_CA_CERTS and CONURE_CACERT';
      return this.#avoid(server, `TLS has failed; does the first of ${settings} that is set name their CA? ${message}`);
    }
    if (message === TIMED_OUT && !this.#cluster.isClosed) {
      if (this.#kind === 'waits' && this.#timeoutMs >= LOCK_POLL_MS && await this.#responds(server)) {
        this.#lane.succeed();
        return `${server}: another client has the lock`;
      }
      this.#timeoutMs *= 1.3; // perhaps the link is slow
    }
    return this.#fail(server, message || code);
  }

  #fail(server: string, reason: string): string {
    this.#rotation.leave(server);
    this.#lane.fail(server, `${server}: ${reason}`);
    return `${server}: ${reason}`;
  }

  /** A wrong setting is no outage: each call reports it at once. */
  #avoid(server: string, reason: string): string {
    this.#rotation.leave(server);
    this.#misconfigured.add(server);
    return `${server}: ${reason}`;
  }

  #ask(server: string, path: string, timeoutMs: number): Promise<Reply> {
    const headers = Object.fromEntries(defined({Authorization: this.#outgoing.headers['Authorization']}));
    const outgoing = {method: 'GET', headers, body: undefined, isStream: false};
    return this.#cluster.transport.send(server, path, outgoing, timeoutMs);
  }

  #responds(server: string): Promise<boolean> {
    return this.#ask(server, '/whoami', 1000).then(({status}) => status === 200, () => false);
  }

  /** Goes to the leader only if it is one of the servers, or a member with the same scheme. */
  async #follow(server: string, location: string): Promise<boolean> {
    const leader = location.split('/').slice(0, 3).join('/'), scheme = server.slice(0, server.indexOf('//'));
    if (!this.#cluster.servers.includes(leader)) {
      const config = await this.#ask(server, '/raft/config', this.#cluster.timeoutMs);
      const members: Json[] = config.status === 200 ? jsonOf(config)['servers'] : [];
      if (!members.some((each) => each['http_url'] === leader) || !leader.startsWith(scheme)) return false;
    }
    this.#rotation.server = leader;
    return true;
  }
}

// ---- watches and caches ----

/** The connection of a watch, which it replaces after each failure. */
class Stream {
  readonly #cluster: Cluster;
  readonly #prefix: Data;
  readonly #ended = new AbortController();
  readonly #keys = new Set<string>();
  #lastId = '0';
  #hasBegun = false;
  #isInterrupted = false;
  #isClosed = false;

  constructor(cluster: Cluster, prefix: Data) {
    this.#cluster = cluster;
    this.#prefix = prefix;
  }

  close(): void {
    this.#isClosed = true;
    this.#ended.abort();
  }

  async* changes(options: CallOptions): AsyncGenerator<Changes, void> {
    const limit = this.#cluster.limit(options), ended = this.#ended;
    const forgetSignal = onAbort(limit.signal, () => ended.abort(limit.signal?.reason));
    const forgetDeadline = limit.atEnd(() => ended.abort(new Unavailable('the keys have not arrived by the deadline')));
    try {
      while (!this.#hasEnded) {
        try {
          for await (const changes of this.#revisions()) {
            forgetDeadline();
            yield changes;
          }
        } catch (error) {
          if (!this.#hasEnded) this.#outlast(error);
        }
        if (!this.#hasEnded) await pause(100, 300);
      }
    } finally {
      forgetSignal();
      forgetDeadline();
    }
    if (!this.#isClosed) throw ended.signal.aborted ? ended.signal.reason : new ConureError(CLOSED);
  }

  get #hasEnded(): boolean {
    return this.#ended.signal.aborted || this.#cluster.isClosed;
  }

  /** Once the program has the keys, only a refusal of this very request ends the watch. */
  #outlast(error: unknown): void {
    const status = statusOf(error), isOurs = error instanceof ConureError || error instanceof TypeError;
    if (isRefusal(status) || (isOurs && !this.#hasBegun)) throw error;
    if (status) this.#cluster.rotation.leave(this.#cluster.rotation.server); // it has refused the watch
    if (!this.#isInterrupted) console.warn(`resuming after: ${error}`);
    this.#isInterrupted = true;
  }

  async* #revisions(): AsyncGenerator<Changes> {
    let changes: Changes = new Map();
    for await (const arrived of events(this.#chunks())) {
      for (const {event, data = '', id} of arrived) {
        if (this.#hasEnded) return;
        if (event === 'reset') {
          changes = new Map(Array.from(this.#keys, (key) => [key, undefined]));
          this.#lastId = '0';
        } else if (event === 'put' || event === 'delete') {
          const fields = JSON.parse(data);
          changes.set(textOf(fields, 'key'), event === 'put' ? textOf(fields, 'value') : undefined);
        }
        if (event === 'reset' || !id || id.includes('.')) continue; // an id such as 12.3 is inside a transaction
        changes.forEach((value, key) => value === undefined ? this.#keys.delete(key) : this.#keys.add(key));
        const isNews = changes.size || !this.#hasBegun;
        this.#lastId = id;
        this.#hasBegun = true;
        this.#isInterrupted = false;
        if (isNews) yield changes;
        changes = new Map();
      }
    }
  }

  async* #chunks(): AsyncGenerator<Uint8Array> {
    const cluster = this.#cluster, query = {prefix: this.#prefix, initial: 'true'};
    const headers = {'Last-Event-ID': this.#lastId, 'X-Conure-Heartbeat': String(HEARTBEAT_MS / 1000)};
    const options = {query, headers, stream: true, signal: this.#ended.signal, deadlineMs: Infinity};
    const {message} = checked(await cluster.request('GET', '/watch', options)), {server} = cluster.rotation;
    const leave = () => this.#hasEnded || cluster.rotation.leave(server);
    try {
      yield* chunksOf(message, Math.max(cluster.timeoutMs, 2 * HEARTBEAT_MS));
    } catch (error) {
      leave();
      throw error;
    }
    leave();
  }
}

/** The values of a cache, and whether they may be read. */
class Follower {
  readonly #values = new Map<string, string>();
  readonly #watch: Watch;
  readonly #onChange: ((cache: Cache) => unknown) | undefined;
  readonly #options: CacheOptions;
  #failure = ''; // of onChange; the next change clears it
  #end = ''; // why it has stopped permanently
  readonly cache: Cache = {
    get: (key) => this.#checkedValues().get(isUint8Array(key) ? toText(key) : key),
    snapshot: () => new Map(this.#checkedValues()),
    close: () => this.#close(),
    [Symbol.dispose]: () => this.#close(),
  };

  constructor(watch: Watch, onChange: ((cache: Cache) => unknown) | undefined, options: CacheOptions) {
    this.#watch = watch;
    this.#onChange = onChange;
    this.#options = options;
  }

  async follow(first: Changes): Promise<void> {
    try {
      await this.#apply(first);
      for await (const changes of this.#watch) await this.#apply(changes);
      if (!this.#end) throw new ConureError('its watch has ended');
    } catch (error) {
      this.#close(String(error));
      const isWanted = this.#options.signal?.aborted || (error as Json)['message'] === CLOSED;
      if (!isWanted && !await this.#report(error)) console.error('the cache has stopped:', error);
    }
  }

  #close(reason = 'it is closed'): void {
    this.#end ||= reason;
    this.#watch.return(undefined as never).catch(() => {}); // the generator of a subclass has no `close`
  }

  #checkedValues(): Map<string, string> {
    const reason = this.#end || this.#failure;
    if (reason) throw new ConureError(`the cache has stopped: ${reason}`);
    return this.#values;
  }

  async #apply(changes: Changes): Promise<void> {
    if (this.#end) return;
    changes.forEach((value, key) => value === undefined ? this.#values.delete(key) : this.#values.set(key, value));
    this.#failure = '';
    try {
      await this.#onChange?.(this.cache);
    } catch (error) {
      if (this.#end || await this.#report(error)) return;
      this.#failure = `onChange has thrown ${error}; it resumes with the next change`;
      console.error('the cache has stopped until the next change:', error);
    }
  }

  /** Returns whether the program has handled the error. */
  async #report(error: unknown): Promise<boolean> {
    try {
      await this.#options.onError?.(error);
      return this.#options.onError !== undefined;
    } catch (second) {
      console.error('onError has failed:', second);
      return false;
    }
  }
}

// ---- leases and locks ----

/** A lease that a timer renews. */
class Renewed {
  readonly #cluster: Cluster;
  readonly #ttlMs: number;
  #validUntil = 0;
  readonly #ended = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #hasWarned = false; // since the last renewal
  readonly id: number;
  hasReportedLoss = false;

  constructor(cluster: Cluster, id: number, ttlMs: number) {
    this.#cluster = cluster;
    this.id = id;
    this.#ttlMs = ttlMs;
  }

  readonly check = (): void => {
    if (!this.#ended.signal.aborted && performance.now() < this.#validUntil) return;
    this.hasReportedLoss = true;
    throw new LockLost('the lease may have expired');
  };

  readonly wait = (): Promise<void> => new Promise((resolve) => onAbort(this.#ended.signal, resolve));

  readonly renew = async (options: CallOptions = {}): Promise<boolean> => {
    checkOptions(options, ...CALL);
    const sent = performance.now(); // the TTL counts from here, because the response may be late
    const timeoutMs = Math.min(this.#ttlMs / 5, 3000);
    const reply = await this.#cluster.request('POST', `/leases/${this.id}`, {...options, timeoutMs});
    const exists = reply.status !== 404 && Boolean(checked(reply));
    this.#validUntil = exists ? sent + this.#ttlMs : 0;
    if (exists) this.hasReportedLoss = this.#hasWarned = false;
    return exists;
  };

  /** The lease was granted at some time after `sent`. If it still exists, this starts the renewals and returns true. */
  async begin(sent: number, limit: Limit): Promise<boolean> {
    this.#validUntil = sent + this.#ttlMs;
    if (performance.now() > sent + this.#ttlMs / 10 && !await this.renew(limit.rest)) return false;
    this.#schedule();
    return true;
  }

  /** Returns whether the lease was lost before. If no node responds, the clock decides. A lease does not age in an
   * outage, so the release goes on after a deadline. */
  async release(path: string, query: Query, deadlineMs?: number): Promise<boolean> {
    const cluster = this.#cluster, validUntil = this.#validUntil, ended = performance.now();
    const limit = cluster.limit({deadlineMs}), maxMs = cluster.isClosed ? 2 * cluster.timeoutMs : Infinity;
    const retryForMs = Math.min(limit.leftMs < Infinity ? Infinity : this.#ttlMs, cluster.retryForMs, maxMs);
    this.#end();
    const status = await new Promise<number>((resolve) => {
      const forgetDeadline = limit.atEnd(() => resolve(0));
      cluster.track(cluster.request('DELETE', path, {query, retryForMs, deadlineMs: Infinity}))
        .then((reply) => resolve(reply.status), () => resolve(0)).finally(forgetDeadline);
    });
    const wasRevoked = status === 404 && performance.now() < validUntil;
    return wasRevoked || (status !== 200 && ended >= validUntil);
  }

  #end(): void {
    this.#ended.abort('ended');
    clearTimeout(this.#timer);
  }

  #schedule(): void {
    this.#timer = setTimeout(() => this.#keepAlive(), Math.min(this.#ttlMs / 10, TIMER_MS_MAX));
  }

  async #keepAlive(): Promise<void> {
    const {signal} = this.#ended;
    const goesOn = await this.renew({deadlineMs: Infinity, signal})
      .catch((error) => signal.aborted || this.#outlasts(error));
    if (!goesOn) this.#end();
    else if (!signal.aborted) this.#schedule();
  }

  /** A lease does not age in an outage. With any other failure, it is lost once its TTL has passed. */
  #outlasts(error: unknown): boolean {
    const status = statusOf(error);
    if (error instanceof Unavailable && !isRefusal(status)) return true;
    if (!this.#hasWarned) console.warn(`cannot renew the lease ${this.id}:`, error);
    this.#hasWarned = true;
    return status === 429 || status >= 500 || performance.now() < this.#validUntil;
  }
}

/** The requests for one lock. A node that waits is as silent as a failed one. So this hangs up regularly, checks the
 * node, and asks again. The idempotency key keeps its place in the queue. */
class Acquisition {
  readonly #cluster: Cluster;
  readonly #path: string;
  readonly #ttlMs: number;
  readonly #owner: string;
  readonly #waitUntil: number | undefined;
  readonly #limit: Limit;
  #key = '';
  #mayHaveLease = false;

  constructor(cluster: Cluster, path: string, options: LockOptions) {
    const {ttlMs = 30_000, waitMs = Infinity, owner = `${hostname()} pid ${process.pid}`} = options;
    const {deadlineMs, signal} = options, defaultMs = Math.max(waitMs, 0) + cluster.deadlineMs;
    const limit = new Limit(deadlineMs ?? (defaultMs < TIMER_MS_MAX ? defaultMs : Infinity), signal);
    const lastWait = deadlineMs === undefined ? Infinity : limit.lastStart; // so that the response arrives in time
    this.#cluster = cluster;
    this.#path = path;
    this.#ttlMs = ttlMs;
    this.#owner = owner;
    this.#waitUntil = waitMs > 0 ? Math.min(performance.now() + waitMs, lastWait) : undefined;
    this.#limit = limit;
  }

  async run(): Promise<{fence: number; held: Renewed}> {
    try {
      for (;;) {
        const sent = performance.now(), {token} = this.#cluster, reply = await this.#wait();
        if (reply.status === 410) continue; // the lease has expired
        if (reply.status === 422 && token !== this.#cluster.token) continue; // the place belongs to the old token
        const {fence, lease} = jsonOf(reply), held = new Renewed(this.#cluster, lease, this.#ttlMs);
        if (this.#cluster.isClosed) throw new ConureError(CLOSED);
        if (await held.begin(sent, this.#limit)) return {fence, held};
      }
    } catch (error) {
      const {signal, leftMs} = this.#limit;
      const isAbandoned = signal?.aborted || (error instanceof Unavailable && leftMs < Infinity);
      const mustWithdraw = this.#mayHaveLease && (isAbandoned || this.#cluster.isClosed);
      if (mustWithdraw) this.#cluster.track(this.#withdraw()).catch(() => {});
      throw error;
    }
  }

  async #wait(): Promise<Reply> {
    this.#key = crypto.randomUUID();
    while (!this.#cluster.isClosed) {
      const waitMs = Math.min(Math.max((this.#waitUntil ?? 0) - performance.now(), 1), 60_000);
      if (waitMs < LOCK_POLL_MS) {
        return this.#ask(waitMs, {...this.#limit.rest, timeoutMs: waitMs + this.#cluster.timeoutMs});
      }
      try {
        return await this.#ask(waitMs, {...this.#limit.rest, timeoutMs: LOCK_POLL_MS, retryForMs: 1000});
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error;
        await this.#cluster.request('GET', '/whoami', this.#limit.rest); // the wait goes on while any node responds
      }
    }
    throw new ConureError(CLOSED);
  }

  /** Otherwise, the lock might go to this request later, and block all others for its TTL. */
  async #withdraw(): Promise<void> {
    const options = {deadlineMs: Infinity}, {lease} = jsonOf(await this.#ask(1, options));
    await this.#cluster.request('DELETE', this.#path, {...options, query: {lease}});
  }

  #ask(waitMs: number, options: RequestOptions): Promise<Reply> {
    const wait = this.#waitUntil === undefined ? undefined : duration(waitMs);
    const query = {ttl: duration(this.#ttlMs), wait, client: this.#owner};
    const headers = {'Idempotency-Key': this.#key}, onAttempt = () => this.#mayHaveLease = true;
    return this.#cluster.request('POST', this.#path, {...options, query, headers, [ON_ATTEMPT]: onAttempt});
  }
}

// ---- updates ----

const updating = new AsyncLocalStorage<true>(); // within the function that a program has passed to `update`

/** The updates of one key that wait for their turn. That only saves conflicts, so any of them may go ahead instead. */
class Turns {
  readonly #waiting = new Set<(hasTurn: boolean) => void>();
  readonly #queue = this.#waiting.values();
  readonly #timer: ReturnType<typeof setTimeout>;
  readonly #onEnd: () => void;
  #hasEnded = false;
  #passes = 0;

  /** Its creator has the first turn. If a turn lasts for `patienceMs`, all go ahead: its owner may be waiting for one
   * of them, or for a cluster that has failed. */
  constructor(patienceMs: number, onEnd: () => void) {
    this.#timer = setTimeout(() => this.#end(), patienceMs);
    this.#onEnd = onEnd;
  }

  /** Returns whether the caller has the turn, which it must then pass on. In a queue that moves, it gives up at its
   * deadline. */
  async wait(limit: Limit): Promise<boolean> {
    const passes = this.#passes;
    const {promise, resolve, reject} = Promise.withResolvers<boolean>(), leave = () => {
      this.#waiting.delete(resolve);
      resolve(false);
    };
    this.#waiting.add(resolve);
    const forgetSignal = onAbort(limit.signal, leave);
    const forgetDeadline = new Limit(limit.lastStart - performance.now()).atEnd(() => {
      if (this.#passes > passes) reject(new Conflict('the earlier updates of this key have used up the time'));
      leave();
    });
    try {
      return await promise;
    } finally {
      forgetSignal();
      forgetDeadline();
    }
  }

  pass(): void {
    if (!this.#waiting.size) return this.#end();
    const admit = this.#queue.next().value!;
    this.#waiting.delete(admit);
    this.#timer.refresh();
    this.#passes++;
    admit(true);
  }

  #end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    clearTimeout(this.#timer);
    this.#onEnd();
    for (const admit of this.#waiting) admit(false);
    this.#waiting.clear();
  }
}

// ---- the client ----

export class Client {
  readonly #cluster: Cluster;
  readonly #held = new Map<number, Renewed>(); // the leases of locks
  readonly #leases = new Set<Lease>();
  readonly #updates = new Map<string, Turns>();

  constructor(options?: ClientOptions);
  constructor(servers: string | string[] | URL | undefined, options?: ClientOptions);
  constructor(first?: ClientOptions | string | string[] | URL, second: ClientOptions = {}) {
    const hasServers = first === undefined || typeof first === 'string' || Array.isArray(first) || first instanceof URL;
    const options = hasServers ? second : first;
    checkOptions(options, ...CLIENT);
    const settings = hasServers && first !== undefined ? {...options, servers: String(first)} : options;
    this.#cluster = new Cluster(settings, async (...request) => // without an override, no Response has to be built
      this.request === plainRequest ? this.#cluster.run(...request) : replyOf(await this.request(...request)));
  }

  /** Ends the client's requests, caches, watches, leases and waits for locks, so that the program can exit. Returns a
   * Promise<void> for the revocations, which never rejects. The type lets a subclass keep `close(): void`. */
  close(): any {
    this.#cluster.close();
    for (const lease of this.#leases) void lease.close();
    return this.#cluster.finished();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  // ---- keys ----

  async get(key: Data, options: GetOptions = {}): Promise<Entry | undefined> {
    checkOptions(options, 'stale', ...CALL);
    const fields = await this.#read(key, options);
    return fields && entryOf(fields);
  }

  /** Returns the new revision. Without `ttlMs` or `lease`, the key is permanent. */
  async put(key: Data, value: Data, options: PutOptions = {}): Promise<number> {
    checkOptions(options, 'ttlMs', 'lease', ...CONDITION);
    const {deadlineMs, signal, lease} = options, query = {key: nameOf(key), ttl: duration(options.ttlMs), lease};
    const headers = condition(key, options), body = toBytes(value);
    const reply = await this.#cluster.request('PUT', '/kv', {deadlineMs, signal, query, headers, body});
    if (lease && reply.status === 404) {
      this.#setReportedLoss(lease, true);
      throw new LockLost(problemOf(reply)['detail'], 404);
    }
    return parsed(`{"revision":${checked(reply).message.headers['x-conure-revision'] ?? 0}}`)['revision'];
  }

  async delete(key: Data, options: DeleteOptions = {}): Promise<void> {
    checkOptions(options, ...CONDITION);
    const {deadlineMs, signal} = options, query = {key: nameOf(key)}, headers = condition(key, options);
    checked(await this.#cluster.request('DELETE', '/kv', {deadlineMs, signal, query, headers}));
  }

  /** Deletes the keys in one revision, and returns their number. */
  async deletePrefix(prefix: Data, options: CallOptions = {}): Promise<number> {
    checkOptions(options, ...CALL);
    const {deadlineMs, signal} = options, query = {prefix: nameOf(prefix)};
    return jsonOf(await this.#cluster.request('DELETE', '/kv', {deadlineMs, signal, query}))['deleted'];
  }

  /** The keys in order, all at one revision. Further pages take the first page's revision as `at`. */
  async scan(prefix: Data, options: ScanOptions = {}): Promise<Page> {
    checkOptions(options, 'after', 'limit', 'at', 'stale', ...CALL);
    const {after, limit, at} = options, stale = options.stale && at === undefined;
    const {keys, summary} = await this.#range({prefix, after, limit, at}, {...options, stale});
    // They are not enumerable, so a page equals a plain array.
    const fields = {revision: {value: summary['revision']}, more: {value: summary['more']}};
    return Object.defineProperties(keys.map(entryOf), fields) as Page;
  }

  async txn(compares: Compare[], then: Operation[], otherwise: Operation[] = [],
            options: CallOptions = {}): Promise<TxnResult> {
    checkOptions(options, ...CALL);
    const body = stringified({if: compares.map(encoded), then: then.map(encoded), else: otherwise.map(encoded)});
    const onlyReads = [...then, ...otherwise].every((step) => 'get' in step); // so its result need not be remembered
    const {deadlineMs, signal} = options, headers = onlyReads ? {'Idempotency-Key': undefined} : {};
    const reply = await this.#cluster.request('POST', '/txn', {deadlineMs, signal, body, headers});
    const {succeeded, revision, results} = jsonOf(reply);
    const steps: Json[] = succeeded ? then : otherwise;
    const entries = (results as Json[]).flatMap(({get, increment}, i) => {
      if (increment) return entryOf({...increment, key: toText(toBytes(steps[i]!['increment'].key))});
      return get ? [get.exists ? entryOf(get) : undefined] : [];
    });
    return {succeeded, revision, entries};
  }

  /** Adds `by` exactly once, and returns the new value, which is a bigint if a number cannot hold it. A missing key
   * counts as 0, and is created with `ttlMs`. */
  async increment(key: Data, by: number | bigint = 1, options: TtlOptions = {}): Promise<number | bigint> {
    checkOptions(options, 'ttlMs', ...CALL);
    const {deadlineMs, signal, ttlMs} = options;
    const query = {key: nameOf(key), increment: amountOf(by), ttl: duration(ttlMs)};
    const sum = bodyOf(checked(await this.#cluster.request('POST', '/kv', {deadlineMs, signal, query})));
    return Number.isSafeInteger(Number(sum)) ? Number(sum) : BigInt(sum);
  }

  /** Returns undefined for a missing key. */
  ttl(key: Data, options: CallOptions = {}): Promise<Expiry | undefined> {
    return this.#expiry('GET', key, options);
  }

  /** Restarts the key's own TTL, without a new revision. Returns undefined for a missing key. */
  renew(key: Data, options: CallOptions = {}): Promise<Expiry | undefined> {
    return this.#expiry('POST', key, options);
  }

  /** Stores change(value) exactly once, and returns it. `change` runs again after a conflict. undefined stands for a
   * missing key, in both directions. Without `ttlMs`, the key keeps its expiry. The callers of one key take turns. */
  async update<T extends string | undefined>(key: Data, change: (old: string | undefined) => T | Promise<T>,
                                             options: TtlOptions = {}): Promise<T> {
    checkOptions(options, 'ttlMs', ...CALL);
    const limit = this.#cluster.limit(options);
    const work = () => this.#compareAndSwap(key, (old) => updating.run(true, change, old), options.ttlMs, limit);
    return updating.getStore() ? work() : this.#inTurn(percentEncoded(key), limit, work); // or it could wait for itself
  }

  async #inTurn<T>(name: string, limit: Limit, work: () => Promise<T>): Promise<T> {
    const earlier = this.#updates.get(name), cluster = this.#cluster;
    const turns = earlier ?? new Turns(cluster.timeoutMs, () => this.#updates.delete(name));
    this.#updates.set(name, turns);
    const hasTurn = !earlier || await turns.wait(limit);
    try {
      if (earlier && cluster.isClosed) throw new Unavailable(CLOSED);
      return await work();
    } finally {
      if (hasTurn) turns.pass();
    }
  }

  async #compareAndSwap<T extends string | undefined>(key: Data, change: (old: string | undefined) => T | Promise<T>,
                                                      ttlMs: number | undefined, limit: Limit): Promise<T> {
    const retryUntil = performance.now() + this.#cluster.retryForMs;
    for (let pauseMs = 10; ; pauseMs = Math.min(2 * pauseMs, 500)) {
      const old = await this.#read(key, limit.rest);
      const value = await change(old && textOf(old, 'value')), ifRevision = old?.['revision'] ?? 0;
      try {
        if (value === undefined) await (old && this.delete(key, {...limit.rest, ifRevision}));
        else if (ttlMs === undefined && old?.['lease']) await this.#putWithSameExpiry(key, value, old, limit);
        else await this.put(key, value, {...limit.rest, ttlMs, ifRevision});
        return value;
      } catch (error) {
        if (!(error instanceof Conflict) || performance.now() > retryUntil || limit.leftMs < 2 * pauseMs) throw error;
      }
      await pause(0, pauseMs);
    }
  }

  #setReportedLoss(lease: number, isReported: boolean): void {
    const held = this.#held.get(lease);
    if (held) held.hasReportedLoss = isReported;
  }

  async #putWithSameExpiry(key: Data, value: string, {lease, revision: ifRevision}: Json, limit: Limit): Promise<void> {
    try {
      await this.put(key, value, {...limit.rest, lease, ifRevision});
    } catch (error) {
      // Or it is the key's own TTL, which a write can name only after the upgrade from 0.10.
      if (!(error instanceof LockLost)) throw error;
      this.#setReportedLoss(lease, false); // the program has not seen this error
      const reply = await this.#cluster.request('GET', `/leases/${lease}`, limit.rest);
      const ttlMs = reply.status === 404 ? 0 : 1000 * jsonOf(reply)['remaining_s'];
      // That is the shortest TTL, with which frequent updates would keep the key forever.
      if (ttlMs < 1000) throw new Conflict('the key is about to expire');
      await this.put(key, value, {...limit.rest, ttlMs, ifRevision});
    }
  }

  /** A wrong URL and a node with 0.10 also respond with 404, but they do so even without a key. */
  async #expiry(method: string, key: Data, options: CallOptions): Promise<Expiry | undefined> {
    checkOptions(options, ...CALL);
    const cluster = this.#cluster, limit = cluster.limit(options);
    const reply = await cluster.request(method, '/ttl', {...limit.rest, query: {key: nameOf(key)}});
    if (reply.status === 404 && (await cluster.request('GET', '/ttl', limit.rest)).status !== 404) return undefined;
    const fields = jsonOf(reply);
    return {revision: fields['revision'], ...lifetimeOf(fields), lease: fields['lease']};
  }

  /** A range also shows the lease, and a 404 from a wrong URL does not look like a missing key. */
  async #read(key: Data, options: GetOptions): Promise<Json | undefined> {
    const start = nameOf(key), end = isUint8Array(start) ? Buffer.concat([start, new Uint8Array(1)]) : `${start}\0`;
    return (await this.#range({start, end, leases: 'true'}, options)).keys[0];
  }

  async #range(range: Query, {deadlineMs, signal, stale}: GetOptions): Promise<{keys: Json[]; summary: Json}> {
    const query = {...range, stale: stale ? 'true' : undefined}, lines = new Lines();
    const {body} = checked(await this.#cluster.request('GET', '/kv', {deadlineMs, signal, query}));
    const keys = body.flatMap((chunk) => lines.of(chunk).map(parsed)), summary = keys.pop() ?? {};
    if (!('count' in summary)) throw new Unavailable(`the scan was cut short: ${summary['detail']}`);
    return {keys, summary};
  }

  // ---- watches ----

  /** Waits for the keys under the prefix. It then keeps them current, and calls `onChange`. If that throws, so do the
   * cache's reads until the next change, unless there is `onError`. `signal` ends the cache. */
  async cache(prefix: Data, onChange?: (cache: Cache) => unknown, options: CacheOptions = {}): Promise<Cache> {
    checkOptions(options, 'onError', ...CALL);
    if ([onChange, options.onError].some((callback) => callback && typeof callback !== 'function')) {
      throw new TypeError('onChange and onError must be functions, as in cache(prefix, onChange, {onError})');
    }
    const watch = this.watch(prefix, {deadlineMs: options.deadlineMs, signal: options.signal});
    const follower = new Follower(watch, onChange, options);
    void follower.follow((await watch.next()).value);
    return follower.cache;
  }

  /** Yields all keys under the prefix, and then the changes of each revision. An outage only delays them. If the
   * history has lost some, or the cluster was replaced, it yields all keys again, and those that were deleted.
   * `deadlineMs` is for the first. */
  watch(prefix: Data, options: CallOptions = {}): Watch {
    checkOptions(options, ...CALL);
    const stream = new Stream(this.#cluster, prefix), changes = stream.changes(options);
    const finish = changes.return.bind(changes);
    const end = () => { // a generator would first wait for the next change
      stream.close();
      return finish();
    };
    return Object.assign(changes, {return: end, close: () => void end(), [Symbol.dispose]: () => void end()}) as never;
  }

  // ---- leases and locks ----

  /** Creates a lease, and renews it in the background until it is closed. */
  async lease(options: TtlOptions = {}): Promise<Lease> {
    checkOptions(options, 'ttlMs', ...CALL);
    const {ttlMs = 30_000} = options, limit = this.#cluster.limit(options);
    while (!this.#cluster.isClosed) {
      const sent = performance.now(), query = {ttl: duration(ttlMs)};
      const {id} = jsonOf(await this.#cluster.request('POST', '/leases', {...limit.rest, query}));
      const held = new Renewed(this.#cluster, id, ttlMs), {check, renew, wait} = held;
      if (!await held.begin(sent, limit)) continue;
      let released: Promise<unknown> | undefined;
      const close = async () => {
        this.#leases.delete(lease);
        await (released ??= held.release(`/leases/${id}`, {}));
      };
      const lease: Lease = {id, check, renew, wait, close, [Symbol.asyncDispose]: close};
      this.#leases.add(lease);
      if (!this.#cluster.isClosed) return lease;
      await close();
    }
    throw new ConureError(CLOSED);
  }

  /** Waits for the lock, renews its lease in the background, and releases it when `work` has ended. That throws
   * LockLost if the lock was lost during `work`, and no call has said so. `owner` is a name for people. `deadlineMs`
   * and `signal` do not end `work`, and the client's deadline counts from the end of `waitMs`. */
  async lock<T>(name: Data, work: (lock: Lock) => Promise<T>, options: LockOptions = {}): Promise<T> {
    checkOptions(options, 'ttlMs', 'waitMs', 'owner', ...CALL);
    if (typeof work !== 'function') throw new TypeError('work must be a function, as in lock(name, work, options)');
    const path = `/locks/${percentEncoded(name)}`;
    const {fence, held} = await this.#cluster.track(new Acquisition(this.#cluster, path, options).run());
    let result: T, wasLost: boolean;
    this.#held.set(held.id, held);
    try {
      result = await work({fence, lease: held.id, check: held.check, renew: held.renew});
    } finally {
      this.#held.delete(held.id);
      wasLost = await held.release(path, {lease: held.id}, options.deadlineMs);
    }
    if (wasLost && !held.hasReportedLoss) {
      throw new LockLost('the lock was lost before the end of its work, so another client may have held it');
    }
    return result;
  }

  // ---- tokens ----

  /** Returns the secret, which the cluster never shows again. */
  async createToken(id: string, options: PermissionOptions & TtlOptions = {}): Promise<string> {
    checkOptions(options, 'ttlMs', ...PERMISSIONS);
    const {deadlineMs, signal, ttlMs, ...permissions} = options;
    const body = JSON.stringify({id, ...permissions, ttl: duration(ttlMs)});
    return jsonOf(await this.#cluster.request('POST', '/tokens', {deadlineMs, signal, body}))['token'];
  }

  /** Replaces all permissions. The token keeps its secret and its expiry. */
  async changeToken(id: string, options: PermissionOptions = {}): Promise<void> {
    checkOptions(options, ...PERMISSIONS);
    const {deadlineMs, signal, ...permissions} = options, body = JSON.stringify(permissions);
    checked(await this.#cluster.request('PUT', `/tokens/${percentEncoded(id)}`, {deadlineMs, signal, body}));
  }

  async deleteToken(id: string, options: CallOptions = {}): Promise<void> {
    checkOptions(options, ...CALL);
    checked(await this.#cluster.request('DELETE', `/tokens/${percentEncoded(id)}`, options));
  }

  async tokens(options: CallOptions = {}): Promise<Token[]> {
    checkOptions(options, ...CALL);
    const listed: Json[] = jsonOf(await this.#cluster.request('GET', '/tokens', options))['tokens'];
    return listed.map(({id, read, write, cluster, tokens, expired = false, ...times}) =>
      ({id, read, write, cluster, tokens, expired, ...lifetimeOf(times)}));
  }

  // ---- requests ----

  /** Any request of the HTTP API. Returns the first response that is final. */
  async request(method: string, path: string, options: RequestOptions = {}): Promise<Result> {
    checkOptions(options, 'query', 'headers', 'body', 'timeoutMs', 'retryForMs', 'stream', ...CALL);
    const reply = await this.#cluster.run(method, path, options);
    return resultOf(reply, Boolean(options.stream) && reply.status === 200);
  }

  /** For a program that reads a stream from `request`, and finds that its node has failed. */
  useNextServer(failed = this.#cluster.rotation.server): void {
    this.#cluster.rotation.leave(failed);
  }
}

const plainRequest = Client.prototype.request;
