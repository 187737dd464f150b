// Keeps a copy of the keys under a prefix, and prints it after each change.
// usage: node cached_config.ts PREFIX
import {Client} from './conuredb.ts';

const config = new Map<string, string>();
for await (const changes of new Client().watch(process.argv[2])) {
  for (const [key, value] of changes) {
    if (value === undefined) config.delete(key);
    else config.set(key, value);
  }
  console.log(JSON.stringify(Object.fromEntries(config)));
}
