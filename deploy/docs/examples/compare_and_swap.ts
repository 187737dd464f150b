// Increments a counter COUNT times, and prints each new value.
// usage: node compare_and_swap.ts KEY COUNT
import {fileURLToPath} from 'node:url';
import {call, failure} from './cluster.ts';

/** Stores change(value) exactly once. `change` runs again after a conflict, and gets undefined for a missing key. */
export async function update(key: string, change: (old?: string) => string): Promise<string> {
  for (;;) {
    const old = await call('GET', '/kv', {query: {key}});
    if (!old.response.ok && old.response.status !== 404) throw failure(old);
    const tag = old.response.ok ? old.response.headers.get('ETag') : null;
    const value = change(tag ? old.text : undefined);
    const headers: Record<string, string> = tag ? {'If-Match': tag} : {'If-None-Match': '*'};
    const written = await call('PUT', '/kv', {query: {key}, headers, body: value});
    if (written.response.ok) return value;
    if (written.response.status !== 412) throw failure(written);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (let i = 0; i < Number(process.argv[3]); i++) {
    console.log(await update(process.argv[2], (old) => String(Number(old ?? 0) + 1)));
  }
}
