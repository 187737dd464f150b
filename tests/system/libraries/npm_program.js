// The program of npm_package.py. It gets the package from a file that imports or requires it. It leaves most clients
// open, because idle connections must not keep the process alive.
const assert = require('node:assert');
const {Buffer} = require('node:buffer');
const {readFileSync} = require('node:fs');

const settings = JSON.parse(readFileSync('settings.json', 'utf8'));
const tls = settings.clientHasTls &&
  {ca: readFileSync(settings.ca), cert: readFileSync(settings.cert), key: readFileSync(settings.key)};
const patient = {...tls, timeoutMs: settings.patienceMs}; // so a slow machine causes no new connection
const IDLE_MS = 6000; // the client closes an unused connection after 5 seconds

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

async function waitFor(what, condition) {
  for (const until = Date.now() + settings.patienceMs / 4; !await condition(); await sleep(20)) {
    assert.ok(Date.now() < until, `timed out: ${what}`);
  }
}

async function binaryData({toBytes}, db) {
  const bytes = Uint8Array.from({length: 256}, (_, i) => i), key = Buffer.from([0x62, 0, 0xff]);
  const revision = await db.put(key, bytes), entry = await db.get(key);
  assert.strictEqual(entry.revision, revision);
  assert.ok(key.equals(toBytes(entry.key)));
  assert.ok(Buffer.from(bytes).equals(toBytes(entry.value)));
}

/** npm_package.py counts the connections of the relay. */
async function idleCache({Client}, db) {
  const watches = async () => Number(/^conure_http_watches (\d+)/m.exec((await db.request('GET', '/metrics')).text)[1]);
  await db.put('config/colour', 'red');
  const cache = await new Client({servers: settings.relay, ...patient}).cache('config/');
  assert.strictEqual(cache.get('config/colour'), 'red');
  await sleep(IDLE_MS);
  await db.put('config/colour', 'blue');
  await waitFor('the cache has the change', () => cache.get('config/colour') === 'blue');
  assert.strictEqual(await watches(), 1);
  cache.close();
  assert.throws(() => cache.get('config/colour'), /closed/);
  await waitFor('the node has ended the watch', async () => await watches() === 0);
}

async function lock({Conflict}, db) {
  const first = await db.lock('job', async (held) => {
    await db.put('owner', 'first', {lease: held.lease});
    await assert.rejects(db.lock('job', async () => {}, {waitMs: 0}), Conflict);
    held.check();
    return held.fence;
  });
  assert.strictEqual(await db.get('owner'), undefined);
  assert.ok(await db.lock('job', async (held) => held.fence) > first);
}

async function deadline({Client, Unavailable}) {
  const db = new Client({servers: settings.silent, ...patient}), begin = Date.now();
  await assert.rejects(db.get('key', {deadlineMs: 300}), Unavailable);
  assert.ok(Date.now() - begin < settings.patienceMs / 4);
  db.close();
}

/** The first attempt must end the call. If the client wanted another one, it would throw Unavailable. */
async function wrongCa({Client}) {
  const db = new Client({servers: settings.node, ...patient, ca: readFileSync(settings.otherCa), retryForMs: 0});
  await assert.rejects(db.get('key'), {name: 'ConureError', message: /name their CA/});
}

module.exports = async (conuredb) => {
  const db = new conuredb.Client({servers: settings.node, ...patient});
  for (const step of [binaryData, idleCache, lock, deadline]) await step(conuredb, db);
  if (settings.node.startsWith('https')) await wrongCa(conuredb);
  console.log('all steps have passed');
};
