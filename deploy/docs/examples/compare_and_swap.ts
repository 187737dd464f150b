// Increments a counter COUNT times, and prints each new value.
// usage: node compare_and_swap.js KEY COUNT
import {fileURLToPath} from 'node:url';
import {call, failure} from './cluster.js';

/** Stores change(value) exactly once. `change` runs again after a conflict, and gets undefined for a missing key. */
export async function update(key: string, change: (old?: string) => string): Promise<string> {
  for (;;) {
    const old = await call((api) => api.GET('/kv', {params: {query: {key}}, parseAs: 'text'}));
    if (!old.response.ok && old.response.status !== 404) throw failure(old);
    const tag = old.response.ok ? old.response.headers.get('ETag') : null;
    const value = change(tag ? old.data ?? '' : undefined); // an empty body has no `data`
    const written = await call((api) => api.PUT('/kv', {
      params: {query: {key}, header: tag ? {'If-Match': tag} : {'If-None-Match': '*'}},
      body: value,
      bodySerializer: (body) => body, // by default, the value would be stored as JSON, in quotes
      parseAs: 'text',
    }));
    if (written.response.ok) return value;
    if (written.response.status !== 412) throw failure(written);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (let i = 0; i < Number(process.argv[3]); i++) {
    console.log(await update(process.argv[2], (old) => String(Number(old ?? 0) + 1)));
  }
}
