#!/usr/bin/python3
"""Small programs for what is particular to a language: forks, signals, untyped arguments, and the manual's excerpts.

usage: idioms.py BUILD python|typescript [CLASS[.TEST]]
"""
import pathlib
import re

from support.lib.ports import free_ports
from support.lib.relay import Relay
from system.libraries.cases import FOLDER, LANGUAGE, PKI, UNTIL, Secure, main, only_in

MANUAL = (pathlib.Path(__file__).resolve().parents[3] / "deploy/docs/clients.md").read_text()


@only_in("python")
class Python(Secure):
    def test_forked_worker_has_its_own_connections_and_follows(self):
        """libc's fork, as in uWSGI, does not tell Python. A program that only has on_change needs that."""
        for fork, read in ("os.fork", "seen[-1]"), ("ctypes.PyDLL(None).fork", "cache.get(key)"):
            self.run_python(f"""
                import ctypes
                seen = []
                db.put(key, "parent")
                cache = db.cache(key, lambda cache: seen.append(cache.get(key)))
                assert seen == ["parent"]
                time.sleep(0.1)  # the cache's thread lets go of the interpreter
                if not {fork}():
                    db.put(key, "child")
                    until(lambda: {read} == "child")
                    cache.close()
                    db.close()
                    os._exit(seen != ["parent", "child"])
                assert os.wait()[1] == 0
                db.put(key, "parent again")
                until(lambda: cache.get(key) == "parent again")""")

    def test_child_leaves_the_parents_connections_alone(self):
        relay = self.enterContext(Relay(self.node.url))
        output = self.run_python("""
            watch = db.watch(key)
            next(watch)
            db.get(key)
            if is_parent := os.fork():
                os.wait()
            else:
                db.put(key, "1")
            print(next(watch)[key], db.get(key).value, flush=True)""", CONURE_SERVERS=relay.url)
        self.assertEqual((output, relay.connections), ("1 1\n1 1\n", 4))

    def test_child_sees_no_half_of_a_revision(self):
        """The fork happens when the cache's thread has applied one of two changes."""
        self.assertEqual(self.run_python("""
            class Pausing(dict):
                def __setitem__(self, key, value):
                    super().__setitem__(key, value)
                    if os.getpid() == parent:
                        is_halfway.set()
                        threading.Event().wait()
            parent, is_halfway, cache = os.getpid(), threading.Event(), db.cache(key)
            cache._values = Pausing()
            db.txn([], [{"put": {"key": key + name, "value": ""}} for name in "ab"])
            is_halfway.wait()
            if not os.fork():
                print(len(cache.snapshot()), flush=True)
                os._exit(0)
            os.wait()"""), "2\n")

    def test_client_in_a_pool_of_processes(self):
        self.assertEqual(self.run_python("""
            import multiprocessing
            db.put(key, "1")
            with multiprocessing.get_context("fork").Pool(1) as pool, db.cache(key) as cache:
                print(pool.apply(db.get, [key]).value, cache.get(key.encode()))
            print(db.request("GET", "/kv/" + key, timeout=(60, 100)).text)"""), "1 1\n1\n")

    def test_child_does_not_own_a_lock_or_lease(self):
        self.assertEqual(self.run_python("""
            with db.lock(key) as lock, db.lease() as lease:
                if os.fork():
                    os.wait()
                    print(lock.renew(), lease.renew())
                for held in lock, lease:
                    try:
                        held.check()
                    except conuredb.LockLost as error:
                        print(error, flush=True)
            db.close()"""), 2 * "the lease belongs to the parent process\n" + "True True\n")

    def test_usual_ways_to_end_a_watch(self):
        self.run_python("""
            def connections():
                return [len(os.listdir(f"/proc/self/{what}")) for what in ("fd", "task")]
            before = connections()
            for changes in db.watch(key):
                break
            with db.watch(key) as watch:
                next(watch)
            with db.cache(key) as cache:
                pass
            until(lambda: connections() == before)
            assert next(watch, "end") == "end" """)

    def test_exception_of_the_block_hides_a_lost_lock(self):
        self.run_python("""
            try:
                with db.lock(key) as lock:
                    db.request("DELETE", f"/leases/{lock.lease}")
                    raise KeyError
            except KeyError:
                pass""")

    def test_coroutine_function_is_refused(self):
        self.assertIn("only AsyncClient", self.run_python("""
            async def change(old):
                return "1"
            try:
                db.update(key, change)
            except TypeError as error:
                print(error)"""))

    def test_updates_of_one_key_take_turns(self):
        self.assertEqual(self.run_python("""
            import contextlib
            def add(old):
                calls.append(old)
                if len(calls) % 7 == 0:
                    raise KeyError
                return str(int(old or 0) + 1)
            def work():
                for _ in range(2):
                    with contextlib.suppress(KeyError):
                        client.update(key, add)
            calls, client = [], conuredb.Client(timeout=100)
            threads = [threading.Thread(target=work) for _ in range(14)]
            for step in threading.Thread.start, threading.Thread.join:
                list(map(step, threads))
            print(len(calls), db.get(key).value, client._connections.get().updates._queues)"""), "28 24 {}\n")

    def test_update_does_not_wait_for_a_caller_that_waits_for_it(self):
        """Where the timeout is long, a wait for it would outlast the test."""
        self.assertEqual(self.run_python("""
            import signal
            def in_thread(function):
                (thread := threading.Thread(target=function)).start()
                thread.join()
            def in_handler(function):
                signal.signal(signal.SIGUSR1, lambda *_: function())
                signal.raise_signal(signal.SIGUSR1)
            def in_child(function):
                if not os.fork():
                    in_thread(function)
                    os._exit(0)
                os.wait()
            def change(old):
                if old is None:
                    run(lambda: client.update(key, lambda _: "inner", deadline=deadline))
                return f"{old}+outer"
            for run, timeout, deadline in ((lambda function: function(), 300, None), (in_handler, 300, None),
                                           (in_child, 300, None), (in_thread, 0.5, None), (in_thread, 300, 2)):
                client = conuredb.Client(timeout=timeout, retry_for=300)
                db.delete(key)
                print(client.update(key, change), client._connections.get().updates._queues, flush=True)"""),
                         5 * "inner+outer {}\n")

    def test_request_to_the_next_server(self):
        relay = self.enterContext(Relay(self.node.url))
        self.assertEqual(self.run_python("""
            db.use_next_server()
            print(db.request("GET", "/status").url)""", CONURE_SERVERS=f"{self.node.url},{relay.url}"),
                         f"{relay.url}/status\n")


@only_in("typescript")
class JavaScript(Secure):
    def test_arguments_are_honoured_or_rejected(self):
        self.program("""
            const url = process.env.NAMED, {token} = process.env, work = async () => {};
            for (const servers of [url, [url], new URL(url)]) await new conuredb.Client(servers, {token}).put(key, '1');
            const named = new conuredb.Client({servers: url, token});
            for (const options of [{url}, {server: url, token}, {servers: url, timeout: 5}, {ttlMs: 5}, 8081]) {
              assert.throws(() => new conuredb.Client(options), TypeError);
            }
            for (const options of [{ttl: 60}, {tll: 60}, {ttl: 60, ifRevision: 0}, {ttlMs: 5000, if_revision: 0}, 60,
                                   {ttl: 60, ttlMs: undefined}, {ifUnchanged: named.get(key)}, {ifUnchanged: 7}]) {
              await assert.rejects(named.put(key, '2', options), TypeError);
            }
            for (const call of [() => named.delete(key, {revision: 1}), () => named.delete(key, 1),
                                () => named.update(key, () => '2', {lease: 1}), () => named.lock(key, work, {wait: 0}),
                                () => named.lock(key, {}, work), () => named.cache(key, {onError: work}),
                                () => named.get(), () => named.put({}, '2'), () => named.deletePrefix(undefined)]) {
              await assert.rejects(call(), TypeError);
            }
            await assert.rejects(named.put(key, '2', {ttlMs: 5000, colour: 'red'}), /unknown option colour: .*ttlMs/);
            await assert.rejects(named.delete(key, {timeoutMs: 5000}), /unknown option timeoutMs/);
            await assert.rejects([key].map(named.delete, named)[0], /expected an object/);
            await named.lock(key, (lock) => assert.rejects(lock.renew({ttlMs: 5000}), /unknown option ttlMs/));
            const binary = (byte) => Buffer.concat([Buffer.from(key), Buffer.of(byte)]);
            await named.put(binary(255), 'bytes');
            const keys = [key, binary(254), new Uint8Array(binary(255))];
            const found = await Promise.all(keys.map((each) => named.get(each)));
            assert.deepEqual(found.map((entry) => entry?.value), ['1', undefined, 'bytes']);
            assert.deepEqual(await named.scan(key, {limit: 1}), found.slice(0, 1));""",
                     CONURE_SERVERS=self.server(lambda _: (418, {})).url, NAMED=self.node.url, token=self.token)

    def test_signal_ends_each_call(self):
        silent = self.stalling_relay()
        silent.stall()
        self.assertEqual(self.program("""
            const stop = new AbortController(), options = {signal: stop.signal}, reason = new Error('gone');
            const calls = () => [
              ...Array.from({length: 100}, () => db.get(key, options)), db.put(key, '', options),
              db.delete(key, options), db.deletePrefix(key, options), db.scan(key, options),
              db.txn([], [], [], options), db.update(key, (old) => old, options), db.cache(key, undefined, options),
              db.watch(key, options).next(), db.lease(options), db.lock(key, async () => {}, options),
              db.request('GET', '/status', options)];
            setTimeout(() => stop.abort(reason), 50);
            for (const when of ['later', 'before']) {
              for (const result of await Promise.allSettled(calls())) assert.equal(result.reason, reason, when);
            }
            db.close();""", CONURE_SERVERS=silent.url), "")

    def test_aborted_waiter_leaves_the_queue(self):
        self.program("""
            const until = async (condition) => { while (!await condition()); };
            const waiters = async () => JSON.parse((await db.request('GET', `/locks/${key}`)).text).queue.length;
            await db.lock(key, async () => {
              const stop = new AbortController();
              const waiter = db.lock(key, async () => {}, {signal: stop.signal, ttlMs: 5_000_000});
              await until(waiters);
              stop.abort();
              await assert.rejects(waiter, {name: 'AbortError'});
              await until(async () => !await waiters());
            });""", CONURE_TOKEN=self.node.shell("token", "create", "all", "--all"))

    def test_usual_ways_to_end_a_watch(self):
        """A connection or timer that remains would keep the program running."""
        self.assertEqual(self.program("""
            for await (const changes of db.watch(key)) break;
            for (const end of [(watch) => watch.return(), (watch) => watch[Symbol.dispose]()]) {
              const watch = db.watch(key);
              await watch.next();
              const pending = watch.next();
              await end(watch);
              assert.equal((await pending).done, true);
            }
            const stop = new AbortController();
            await db.cache(key, undefined, {signal: stop.signal});
            stop.abort();
            (await db.cache(key))[Symbol.dispose]();
            await (await db.lease())[Symbol.asyncDispose]();"""), "")

    def test_replaced_fetch_gets_every_request(self):
        """Only the replacement knows the node's address. Both servers refuse connections."""
        refusing, replaced = (f"https://127.0.0.1:{port}" for port in free_ports(2))
        self.assertEqual(self.program("""
            const real = fetch, {NODE, REPLACED} = process.env;
            globalThis.fetch = (url, init) => real(url.replace(REPLACED, NODE), init);
            await db.put(key, '1');
            const watch = db.watch(key);
            await watch.next();
            await db.lock(key, (held) => db.put(key, '2', {lease: held.lease}));
            assert.equal((await watch.next()).value.get(key), '2');
            watch.close();
            await assert.rejects(db.get('other'), {status: 403});
            assert.equal((await db.request('HEAD', '/kv', {query: {key}})).response.status, 404);
            globalThis.fetch = async () => new Response('', {headers: {'X-Conure-Revision': '7'}});
            assert.equal(await db.put(key, '3'), 7);
            globalThis.fetch = () => new Promise(() => {});
            await assert.rejects(db.get(key, {deadlineMs: 50}), conuredb.Unavailable);
            db.close();""", CONURE_SERVERS=f"{refusing},{replaced}", REPLACED=replaced, NODE=self.node.url,
                                      CONURE_CACERT="", NODE_EXTRA_CA_CERTS=PKI.ca, NODE_NO_WARNINGS="1"), "")

    def test_streamed_request_to_the_next_server(self):
        self.program("""
            db.useNextServer();
            const query = {prefix: key, initial: 'true'};
            const {response} = await db.request('GET', '/watch', {query, stream: true});
            assert(response.ok && response.url.startsWith(process.env.CONURE_SERVERS.split(',')[1]));
            assert.match(response.headers.get('Content-Type'), /event-stream/);
            for await (const bytes of response.body) if (Buffer.from(bytes).includes('synced')) break;""",
                     CONURE_SERVERS=f"{self.node.url},{self.enterContext(Relay(self.node.url)).url}")


class Manual(Secure):
    def test_excerpts(self):
        """installed.py runs the first one, which connects."""
        fence, start, end, expected = {
            "python": ("python", UNTIL + "import asyncio, contextlib, pathlib\n", """
threading.excepthook = lambda failure: print(failure.exc_value)
threading.Thread(target=register).start()
until(lambda: db.get("shop/servers/web1"))
first = db.get("shop/servers/web1")
db.request("DELETE", f"/leases/{db.ttl(first.key).lease}")
until(lambda: db.get("shop/servers/web1") not in (None, first))
print(asyncio.run(announce()))
db.close()""",
                       r"True 9\n\{'shop/leader': 'web1'\}\nthe client is closed\n"),
            "typescript": ("ts", "import {readFileSync} from 'node:fs';\n", "await rotating.put('shop/a', '');",
                           "true 9\n")}[LANGUAGE]
        excerpts = "".join(re.findall(rf"```{fence}\n(.*?)```", MANUAL, re.S)[1:])
        token = self.node.shell("token", "create", "shop", "--all")
        pathlib.Path(FOLDER.name, "shop.token").write_text(f"{token}\n")
        self.node.shell("put", "shop/open", "yes")
        self.assertRegex(self.program(start + excerpts + end, CONURE_TOKEN=token), f"^{expected}$")


if __name__ == "__main__":
    main()
