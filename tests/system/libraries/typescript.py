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


if __name__ == "__main__":
    main()
