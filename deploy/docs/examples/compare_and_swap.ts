// Increments a counter COUNT times, and prints each new value.
// usage: node compare_and_swap.ts KEY COUNT
import {Client} from './conuredb.ts';

const db = new Client();
for (let i = 0; i < Number(process.argv[3]); i++) {
  console.log(await db.update(process.argv[2], (old) => String(Number(old ?? 0) + 1)));
}
