/* The checks of node_etcd3.py. Usage: node node_etcd3.mjs URL,URL,URL STEP */
import assert from 'node:assert/strict';
import {once} from 'node:events';
import {createRequire} from 'node:module';
import {setTimeout as sleep} from 'node:timers/promises';

// Unlike import, require searches NODE_PATH.
const {Etcd3, EtcdLockFailedError} = createRequire(import.meta.url)('etcd3');
const [urls, step] = process.argv.slice(2);
const client = new Etcd3({hosts: urls.split(',')});

async function until(condition) {
  while (!await condition())
    await sleep(50);
}

const steps = {
  async keys() {
    for (let i = 0; i < 10; i++)
      await client.put(`key/${i}`).value(i);
    assert.equal(await client.get('key/7').number(), 7);
    assert.deepEqual(await client.getAll().prefix('key/').sort('Mod', 'Descend').limit(2).keys(), ['key/9', 'key/8']);
    assert.equal(await client.getAll().prefix('key/').count(), 10);
    assert.equal((await client.delete().prefix('key/')).deleted, '10');
  },

  async transactions() {
    const create = () => client.if('sum', 'Create', '==', 0).then(client.put('sum').value(0)).commit();
    assert.equal((await create()).succeeded, true);
    assert.equal((await create()).succeeded, false);
    const add = async txn => txn.put('sum').value(await txn.get('sum').number() + 1);
    await Promise.all(Array.from({length: 8}, () => client.stm({retries: 1000}).transact(add)));
    assert.equal(await client.get('sum').number(), 8);
  },

  async leases() {
    const lease = client.lease(600);
    await lease.put('leased').value('yes');
    assert.equal((await lease.keepaliveOnce()).TTL, '600');
    assert.equal(await client.get('leased'), 'yes');
    await lease.revoke();
    assert.equal(await client.get('leased'), null);
  },

  async locks() {
    await client.lock('lock').do(() => assert.rejects(client.lock('lock').acquire(), EtcdLockFailedError));
    await client.lock('lock').acquire();
  },

  async elections() {
    const election = client.election('chair');
    const observer = await election.observe();
    const first = await election.campaign('first').wait();
    let isElected = false;
    election.campaign('second').on('elected', () => { isElected = true; });
    await until(async () => await client.getAll().prefix('election/chair/').count() === 2);
    await first.proclaim('still first');
    await until(async () => await election.leader() === 'still first');
    assert.equal(isElected, false);
    await first.resign();
    await until(() => isElected && observer.leader() === 'second');
  },

  async watch() {
    const watch = await client.watch().key('watched').withPreviousKV().create();
    watch.on('put', (now, before) => console.log(`${before?.value ?? 'none'} to ${now.value}`));
    console.log('watching');
    await once(watch, 'end');
  },
};

await steps[step]();
process.exit(0);
