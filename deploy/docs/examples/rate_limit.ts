// Allows each user two requests an hour.
// usage: node rate_limit.ts USER
import {Client} from './conuredb.ts';

const LIMIT = 2, WINDOW_MS = 60 * 60_000;
const db = new Client();

const isAllowed = async (user: string) => await db.increment(`limits/${user}`, 1, {ttlMs: WINDOW_MS}) <= LIMIT;

const user = process.argv[2];
if (!user) throw new Error('usage: node rate_limit.ts USER');
console.log(await isAllowed(user) ? 'allowed' : 'too many requests');
