// Keeps a copy of the keys under a prefix, and prints it after each change.
// usage: node cached_config.ts PREFIX
import {fileURLToPath} from 'node:url';
import {db} from './cluster.ts';

export type Config = ReadonlyMap<string, string>;

/** Yields the current state, and then that of each revision. Keys and values that are not UTF-8 are omitted. */
export async function* follow(prefix: string): AsyncGenerator<Config> {
  const config = new Map<string, string>();
  for await (const changes of db.watch(prefix)) {
    for (const [key, value] of changes) {
      if (value === undefined || /[\udc80-\udcff]/u.test(key + value)) config.delete(key);
      else config.set(key, value);
    }
    yield new Map(config);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for await (const config of follow(process.argv[2])) console.log(JSON.stringify(Object.fromEntries(config)));
}
