// Keeps a copy of the keys under a prefix, and prints it after each change.
// usage: node cached_config.js PREFIX
import {setTimeout as sleep} from 'node:timers/promises';
import {fileURLToPath} from 'node:url';
import {call, failure, ignoreUnavailable, type Schemas, Unavailable} from './cluster.js';

export type Config = ReadonlyMap<string, string>;
type Line = Schemas['ScanLine'];
const WATCH_MS = 45_000; // then the watch is resumed, which also leaves a node that hangs

/** Returns a copy, so readers can keep the old one. Keys and values that are not UTF-8 are omitted. */
function changed(config: Config, changes: Line[]): Config {
  const copy = new Map(config);
  for (const {key, value} of changes) {
    if (key === undefined) continue;
    if (value === undefined) copy.delete(key);
    else copy.set(key, value);
  }
  return copy;
}

/** Returns the keys and their revision. */
async function load(prefix: string): Promise<[Config, string]> {
  const list = await call((api) => api.GET('/kv', {params: {query: {prefix}}, parseAs: 'text'}));
  if (!list.response.ok) throw failure(list);
  const lines = (list.data ?? '').split('\n').slice(0, -1).map((line): Line => JSON.parse(line));
  const summary = lines.at(-1);
  if (summary?.count === undefined) throw new Unavailable('the list is truncated');
  return [changed(new Map(), lines), String(summary.revision)];
}

/** Parses server-sent events, until the stream ends or breaks. */
async function* events(body: ReadableStream<Uint8Array>): AsyncGenerator<Partial<Record<string, string>>> {
  const decoder = new TextDecoder();
  let rest = '';
  try {
    for await (const bytes of body) {
      const blocks = (rest + decoder.decode(bytes, {stream: true})).split('\n\n');
      rest = blocks.pop() ?? '';
      for (const block of blocks) yield Object.fromEntries(block.split('\n').map((line) => line.split(/: (.*)/s)));
    }
  } catch (error) {
    console.error(`resuming after: ${error}`);
  }
}

/** Yields the current state, and then that of each later revision. An outage only delays the next one. */
export async function* follow(prefix: string): AsyncGenerator<Config> {
  let config: Config = new Map();
  let revision: string | undefined;
  for (; ; await sleep(200)) {
    try {
      if (revision === undefined) {
        [config, revision] = await load(prefix);
        yield config;
      }
      const params = {query: {prefix}, header: {'Last-Event-ID': revision}};
      const watch = await call((api) => api.GET('/watch', {params, parseAs: 'stream'}), WATCH_MS);
      if (watch.response.status === 410) { // the history no longer has the revision
        revision = undefined;
        continue;
      }
      if (!watch.data) throw failure(watch);
      const changes: Line[] = [];
      for await (const {data, id} of events(watch.data)) { // after the event "gone", the next request gets 410
        if (data) changes.push(JSON.parse(data));
        if (!id || id.includes('.')) continue; // an id such as 12.3 is inside a transaction
        revision = id;
        if (changes.length) yield (config = changed(config, changes.splice(0)));
      }
    } catch (error) {
      ignoreUnavailable(error);
    }
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for await (const config of follow(process.argv[2])) console.log(JSON.stringify(Object.fromEntries(config)));
}
