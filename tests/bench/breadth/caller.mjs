// Evaluates the code of a case with a client for Node.js. It answers the same three lines as caller.py.
import {createRequire} from 'node:module';
import {createInterface} from 'node:readline';

const WARM_UP = 300; // requests, so that V8 has compiled the client
const [kind, clients] = process.argv.slice(2);
const require = createRequire(import.meta.url); // unlike import, it searches NODE_PATH
const lines = createInterface({input: process.stdin})[Symbol.asyncIterator]();

function connect() {
  if (kind === 'TypeScript') return new (require(`${clients}/conuredb.ts`).Client)({timeoutMs: 60_000});
  const grpcOptions = {'grpc.max_receive_message_length': -1};
  return new (require('etcd3').Etcd3)({hosts: process.env.ETCDCTL_ENDPOINTS, grpcOptions});
}

async function main() {
  const job = JSON.parse((await lines.next()).value), db = connect(), results = [];
  const call = new Function('db', 'keys', `return async (i, key, value) => ${job.code}`)(db, job.keys);
  for (let i = 0; i < WARM_UP; i++) await db.get('none');
  console.log('ready');
  await lines.next();
  for (const [i, pair] of job.pairs.entries()) results.push(await call(i, ...pair));
  console.log('done');
  await lines.next();
  const text = JSON.stringify(results, (_, part) => part instanceof Map ? [...part] : part);
  process.stdout.write(`${text}\n`, () => process.exit());
}

main();
