// Keeps a copy of the keys under a prefix, and prints it after each change.
// usage: node cached_config.ts PREFIX
import {setTimeout as sleep} from 'node:timers/promises';
import {fileURLToPath} from 'node:url';
import {call, failure, ignoreUnavailable, useNextServer} from './cluster.ts';

export type Config = ReadonlyMap<string, string>;
type Change = {key?: string; value?: string};
const HEARTBEAT_S = 2, SILENCE_S = 4; // an idle watch gets heartbeats, so a longer silence means that the node has failed

/** Returns a copy, so readers can keep the old one. Keys and values that are not UTF-8 are omitted. */
function changed(config: Config, changes: Change[]): Config {
  const copy = new Map(config);
  for (const {key, value} of changes) {
    if (key === undefined) continue;
    if (value === undefined) copy.delete(key);
    else copy.set(key, value);
  }
  return copy;
}

/** Yields the bytes of a stream, until it ends or is silent. */
async function* chunks(body: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
  const reader = body.getReader();
  const cancel = () => reader.cancel().catch(() => {});
  try {
    for (;;) {
      const timer = setTimeout(cancel, SILENCE_S * 1000);
      const {value} = await reader.read().finally(() => clearTimeout(timer));
      if (!value) return;
      yield value;
    }
  } finally {
    await cancel();
  }
}

/** Parses server-sent events, until the stream ends or breaks. */
async function* events(body: ReadableStream<Uint8Array>): AsyncGenerator<Partial<Record<string, string>>> {
  const decoder = new TextDecoder();
  let rest = '';
  try {
    for await (const bytes of chunks(body)) {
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
  let lastId = '0';
  for (; ; await sleep(200)) {
    try {
      const headers = {'Last-Event-ID': lastId, 'X-Conure-Heartbeat': String(HEARTBEAT_S)};
      const watch = await call('GET', '/watch', {query: {prefix, initial: 'true'}, headers, stream: true});
      if (!watch.response.ok || !watch.response.body) throw failure(watch);
      const changes: Change[] = [];
      for await (const {event, data = '', id} of events(watch.response.body)) {
        if (event === 'reset') config = new Map();
        if (event === 'put' || event === 'delete') changes.push(JSON.parse(data));
        if (!id || id.includes('.')) continue; // an id such as 12.3 is inside a transaction
        lastId = id;
        if (changes.length || event === 'synced') yield (config = changed(config, changes.splice(0)));
      }
      useNextServer();
    } catch (error) {
      ignoreUnavailable(error);
    }
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for await (const config of follow(process.argv[2])) console.log(JSON.stringify(Object.fromEntries(config)));
}
