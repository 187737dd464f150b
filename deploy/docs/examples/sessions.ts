// Sessions that end at the logout, or after 30 minutes without a visit.
// usage: node sessions.ts login USER | visit ID | logout ID
import {randomBytes} from 'node:crypto';
import {Client} from './conuredb.ts';

const IDLE_MS = 30 * 60_000;
const db = new Client();

async function login(user: string): Promise<string> {
  const session = randomBytes(16).toString('hex');
  await db.put(`sessions/${session}`, user, {ttlMs: IDLE_MS});
  return session;
}

async function visit(session: string): Promise<string | undefined> {
  const entry = await db.get(`sessions/${session}`);
  return entry && await db.renew(entry.key) && entry.value;
}

const logout = (session: string) => db.delete(`sessions/${session}`);

const [command, argument] = process.argv.slice(2);
if (command === 'login' && argument) console.log(await login(argument));
else if (command === 'visit' && argument) console.log(await visit(argument) ?? 'not logged in');
else if (command === 'logout' && argument) await logout(argument);
else throw new Error('usage: node sessions.ts login USER | visit ID | logout ID');
