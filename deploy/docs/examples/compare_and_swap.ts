// Increments a counter COUNT times, and prints each new value.
// usage: node compare_and_swap.ts KEY COUNT
import {fileURLToPath} from 'node:url';
import {db} from './cluster.ts';

export const update = db.update.bind(db);

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (let i = 0; i < Number(process.argv[3]); i++) {
    console.log(await update(process.argv[2], (old) => String(Number(old ?? 0) + 1)));
  }
}
