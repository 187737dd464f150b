#!/usr/bin/python3
"""What only conuredb.ts has to get right: the memory of signals, large numbers, and promises that wait for each other.

usage: typescript.py BUILD typescript [CLASS[.TEST]]
"""
from system.libraries.cases import Secure, main


class Signals(Secure):
    def test_no_call_leaves_a_listener(self) -> None:
        """With a listener, a signal from AbortSignal.any is not collected while one of its sources lives."""
        self.program("""
            const {getEventListeners} = await import('node:events');
            const stop = new AbortController(), signal = AbortSignal.any([stop.signal]), options = {signal};
            const listeners = () => getEventListeners(signal, 'abort').length;
            const calls = [
              () => Promise.all(Array.from({length: 50}, () => db.get(key, options))),
              () => Promise.all([1, 2, 3].map(() => db.update(key, () => '1', options))),
              () => assert.rejects(db.put('forbidden', '', options)),
              () => db.lock(key, async () => {}, options),
              async () => (await db.lease(options)).close(),
              async () => (await db.cache(key, undefined, options)).close(),
              async () => {
                const query = {prefix: key};
                await (await db.request('GET', '/watch', {query, stream: true, signal})).response.body.cancel();
              }];
            for (const call of calls) {
              await call();
              while (listeners()) await new Promise(setImmediate);
            }

            const watch = db.watch(key, options);
            await watch.next();
            await db.get(key, options); // its end must not take the listener of the watch
            assert.equal(listeners(), 1);
            stop.abort('stopped');
            await assert.rejects(watch.next(), (reason) => reason === 'stopped');""")


class Counters(Secure):
    def test_no_value_is_rounded(self) -> None:
        self.program("""
            const safe = Number.MAX_SAFE_INTEGER;
            for (const sign of [1, -1]) {
              await db.delete(key);
              assert.equal(await db.increment(key, sign * safe), sign * safe);
              assert.equal(await db.increment(key, sign), BigInt(sign) * 2n ** 53n);
              assert.equal(await db.increment(key, sign), BigInt(sign) * (2n ** 53n + 1n));
            }
            assert.equal(await db.increment(key, 2n ** 53n), -1);
            const {revision, entries} = await db.txn([], [{increment: {key, by: 2n ** 63n - 1n}}, {increment: {key}}]);
            assert.deepEqual(entries, [2n, 1n].map((gap) => ({key, value: String(2n ** 63n - gap), revision})));
            await assert.rejects(db.increment(key), conuredb.Conflict);
            for (const by of [2 ** 53, -(2 ** 60), 0.5, NaN, null, '1', {ttlMs: 1000}]) {
              await assert.rejects(db.increment(key, by), /TypeError: the amount/);
              await assert.rejects(db.txn([], [{increment: {key, by}}]), /TypeError: the amount/);
            }
            await assert.rejects(db.increment(key, -1, {ttl: 60}), /unknown option ttl/);
            assert.equal((await db.get(key)).value, String(2n ** 63n - 1n));""")


class Updates(Secure):
    def run_updates(self, text: str, timeout_ms: int = 1_000_000) -> None:
        """With the default, a queue never gives up on a turn, and its timer keeps the program from exiting."""
        self.program(f"""
            const patient = new conuredb.Client({{timeoutMs: {timeout_ms}}});
            const add = (old) => String(Number(old ?? 0) + 1), gate = Promise.withResolvers();
            const block = () => patient.update(key, async (old) => (await gate.promise, add(old)));{text}""")

    def test_callers_take_turns_in_order_even_after_a_failure(self) -> None:
        self.run_updates("""
            let runs = 0;
            const change = (old) => ++runs % 2 ? add(old) : assert.fail();
            for (const first of [1, 26]) {
              const names = Array.from({length: 50}, (_, i) => i % 3 ? key : Buffer.from(key));
              const results = await Promise.allSettled(names.map((name) => patient.update(name, change)));
              assert.deepEqual(results.flatMap(({value}) => value ?? []),
                               Array.from({length: 25}, (_, i) => String(first + i)));
            }
            assert.equal(runs, 100);""")

    def test_nested_calls_and_other_keys_do_not_wait(self) -> None:
        self.run_updates("""
            const nested = (outer, inner) => {
              let once;
              return patient.update(outer, async (old) => (await (once ??= patient.update(inner, add)), add(old)));
            };
            assert.equal(await nested(key, key), '2');
            await Promise.all([nested(key, `${key}2`), nested(`${key}2`, key)]);
            const blocked = block();
            assert.equal(await patient.update(`${key}2`, add), '3');
            gate.resolve();
            assert.equal(await blocked, '5');""")

    def test_waiter_leaves_at_its_signal_or_before_its_deadline(self) -> None:
        self.run_updates("""
            const stop = new AbortController(), blocked = block();
            const aborted = patient.update(key, assert.fail, {signal: stop.signal}), last = patient.update(key, add);
            stop.abort('stopped');
            await assert.rejects(aborted, (reason) => reason === 'stopped');
            await assert.rejects(patient.update(key, assert.fail, {deadlineMs: 0}), conuredb.Unavailable);
            await patient.update(key, (old) => old, {deadlineMs: 1000})
              .catch((error) => assert(error instanceof conuredb.Unavailable)); // on a slow machine
            assert.equal(await db.get(key), undefined);
            gate.resolve();
            assert.deepEqual([await blocked, await last], ['1', '2']);""")

    def test_long_turn_lets_the_others_go_ahead(self) -> None:
        self.run_updates("""
            const blocked = block();
            assert.equal(await patient.update(key, add), '1');
            assert.equal(await patient.update(key, add), '2');
            gate.resolve();
            assert.equal(await blocked, '3');""", timeout_ms=1000)

    def test_close_ends_the_waiters(self) -> None:
        self.run_updates("""
            const failing = patient.update(key, () => gate.promise), waiting = patient.update(key, add);
            await db.get(key);
            patient.close();
            gate.resolve(undefined);
            await Promise.allSettled([failing]);
            await assert.rejects(waiting, /the client is closed/);
            assert.equal(await db.get(key), undefined);""")

    def test_no_queue_stays_behind(self) -> None:
        self.run_updates("""
            const {getHeapSnapshot} = await import('node:v8'), {json} = await import('node:stream/consumers');
            async function queues() {
              const {snapshot: {meta}, nodes, strings} = await json(getHeapSnapshot());
              const object = meta.node_types[0].indexOf('object'), width = meta.node_fields.length;
              return nodes.filter((type, i) => !(i % width) && type === object && strings[nodes[i + 1]] === 'Turns');
            }
            const keys = Array.from({length: 100}, (_, i) => `${key}/${i % 50}`);
            const ended = Promise.allSettled(keys.map((each, i) =>
              patient.update(each, async (old) => (await gate.promise, i % 3 ? add(old) : assert.fail()))));
            assert.equal((await queues()).length, 50);
            gate.resolve();
            await ended.then((results) => results.length = 0); // the stack of an error can refer to its queue
            assert.deepEqual(await queues(), []);""")


if __name__ == "__main__":
    main()
