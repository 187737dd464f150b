#!/usr/bin/python3
"""The clients as programs use them: with subclasses, type checkers, process pools, proxies and mocks.

usage: programs.py BUILD python|typescript [CLASS[.TEST]]
"""
import contextlib
import socket

from support.lib.node import Node
from support.lib.ports import free_ports
from system.libraries.cases import BUILD, FOLDER, PKI, Secure, main, only_in
from system.libraries.languages import tsc
from system.libraries.tunnel import Tunnel

BLOCKED_PORTS = 10080, 6000, 6566, 6679  # by the Fetch Standard


class Program(Secure):
    def setUp(self):
        super().setUp()
        self.nowhere = f"https://127.0.0.1:{free_ports(1)[0]}"


@only_in("python")
class Python(Program):
    def run_python(self, text, **environment):
        return super().run_python(text, **{"REQUESTS_CA_BUNDLE": PKI.ca} | environment)

    def test_subclass_without_deadlines(self):
        self.assertEqual(self.run_python("""
            class Audited(conuredb.Client):
                def put(self, key, value, *, ttl=None, lease=None, if_revision=None):
                    print("put", value)
                    return super().put(key, value, ttl=ttl, lease=lease, if_revision=if_revision)
                def delete(self, key, *, if_revision=None):
                    print("delete")
                    super().delete(key, if_revision=if_revision)
                def watch(self, prefix):
                    for changes in super().watch(prefix):
                        yield {key: value and value.upper() for key, value in changes.items()}
            db = Audited()
            cache = db.cache(key)
            db.update(key, lambda _: "a")
            until(lambda: cache.get(key) == "A")
            with db.lock(key) as lock:
                db.put(key, "b", lease=lock.lease)
                db.update(key, lambda _: "c")
                db.update(key, lambda _: None)
            db.close()"""), "put a\nput b\nput c\ndelete\n")

    def test_subclass_gets_the_deadline_of_update(self):
        self.run_python("""
            class Checked(conuredb.Client):
                def put(self, *arguments, deadline=None, **options):
                    assert 0 < deadline <= limit, deadline
                    return super().put(*arguments, deadline=deadline, **options)
            for of_client, of_call, limit in (50, None, 50), (None, 40, 40), (50, float("inf"), float("inf")):
                Checked(deadline=of_client).update(key, lambda _: "1", deadline=of_call)""")

    def test_mock_of_request(self):
        self.run_python("""
            import requests, unittest.mock
            response = requests.Response()
            response.status_code, response.headers["X-Conure-Revision"] = 200, "7"
            with unittest.mock.patch.object(conuredb.Client, "request", return_value=response) as request:
                assert db.put(key, "1") == 7 and request.call_args.args == ("PUT", "/kv")
            assert db.get(key) is None""")

    def test_mock_of_the_client_is_not_asynchronous(self):
        self.run_python("""
            import inspect, unittest.mock
            for mock in unittest.mock.Mock(spec=conuredb.Client), unittest.mock.create_autospec(db):
                assert not inspect.isawaitable(mock.get(key))
            assert "stale" in inspect.signature(db.get).parameters and "quorum" in db.get.__doc__""")

    def test_types_of_reassigned_results(self):
        self.mypy("""
            import itertools
            import conuredb

            def report(db: conuredb.Client) -> list[conuredb.Entry]:
                changes = db.watch("shop/")
                changes = itertools.islice(changes, 3)
                rows = db.scan("shop/")
                rows = [row for row in rows if row.value] + db.scan("orders/")
                return rows""")

    def test_types_of_pages_and_watches(self):
        self.mypy("""
            import conuredb

            def report(db: conuredb.Client) -> tuple[conuredb.Page, int, bool]:
                with db.watch("shop/") as watch:
                    watch.close()
                page = db.scan("shop/")
                print(page.revison)  # type: ignore  # strict mode reports this comment if the typo is accepted
                return page, page.revision + 1, page.more""")

    def test_all_threads_can_be_joined(self):
        self.run_python("""
            cache = db.cache(key, lambda _: threading.current_thread())  # as each call of logging does
            db.close()
            for thread in threading.enumerate():
                if thread is not threading.current_thread():
                    thread.join()""")

    def test_pool_beside_a_cache(self):
        """Each worker outlives the time in which it would have started the cache."""
        self.assertEqual(self.run_python("""
            import multiprocessing
            def threads(_):
                barrier.wait()
                time.sleep(0.5)
                until(lambda: len(os.listdir("/proc/self/task")) == 1)
            fork, seen = multiprocessing.get_context("fork"), []
            barrier = fork.Barrier(4)
            db.cache(key, lambda cache: cache.get(key) and seen.append(print("changed", flush=True)))
            with fork.Pool(4) as pool:
                db.put(key, "1")
                until(lambda: seen)
                pool.map(threads, range(4), 1)"""), "changed\n")

    def test_worker_of_a_pool_follows_a_cache_that_it_reads(self):
        self.assertEqual(self.run_python("""
            import multiprocessing
            def follow(value):
                until(lambda: cache.get(key) == value)
                db.put(key, value + "!")
                until(lambda: seen[-1] == value + "!")
                return cache.get(key)
            seen = []
            cache = db.cache(key, lambda cache: seen.append(cache.get(key)))
            for delay in 0, 0.3:
                with multiprocessing.get_context("fork").Pool(1) as pool:
                    pool.apply(time.sleep, [delay])
                    db.put(key, str(delay))
                    print(pool.apply(follow, [str(delay)]), flush=True)"""), "0!\n0.3!\n")

    def test_worker_of_a_server_that_multiprocessing_has_started(self):
        self.run_python("""
            import multiprocessing
            def serve():
                seen = []
                db.cache(key, lambda cache: seen.append(cache.get(key)))
                if not os.fork():
                    db.put(key, "1")
                    until(lambda: seen[-1] == "1")
                    os._exit(0)
                sys.exit(os.wait()[1] != 0)
            server = multiprocessing.get_context("fork").Process(target=serve)
            server.start()
            server.join()
            assert server.exitcode == 0""")

    def test_on_change_starts_a_process(self):
        for start in "fork.Process(target=work).start()", "os.fork() or work()":
            self.assertEqual(self.run_python(f"""
                import multiprocessing
                def work():
                    time.sleep(0.5)  # in which it would have started the cache
                    print("worked", flush=True)
                    os._exit(0)
                def on_change(cache):
                    assert os.getpid() == parent
                    {start}
                    has_started.set()
                fork, parent, has_started = multiprocessing.get_context("fork"), os.getpid(), threading.Event()
                db.cache(key, on_change)
                has_started.wait()
                os.wait()
                os._exit(0)"""), "worked\n")

    def test_process_that_on_change_has_started_reads_the_cache(self):
        for start in "fork.Process(target=work, args=[cache]).start()", "os.fork() or work(cache)":
            self.assertEqual(self.run_python(f"""
                import multiprocessing
                def work(cache):
                    for value in "12":
                        db.put(key, value)
                        until(lambda: cache.get(key) == value)
                    db.delete(key)
                    os._exit(0)
                def on_change(cache):
                    if os.getpid() != parent:
                        print("the child has run on_change", flush=True)
                    elif not has_started.is_set():
                        {start}
                        has_started.set()
                fork, parent, has_started = multiprocessing.get_context("fork"), os.getpid(), threading.Event()
                db.cache(key, on_change)
                has_started.wait()
                os._exit(os.wait()[1] != 0)"""), "")

    def test_thread_of_on_change_starts_a_process_that_reads_the_cache(self):
        self.assertEqual(self.run_python("""
            import contextlib, multiprocessing
            def work(cache):
                with contextlib.suppress(conuredb.Error):
                    cache.get(key)
                time.sleep(0.5)  # in which it would have run on_change
            def on_change(cache):
                print("changed", flush=True)
                if os.getpid() == parent:
                    worker = multiprocessing.get_context("fork").Process(target=work, args=[cache])
                    threading.Thread(target=lambda: (worker.start(), worker.join(), has_ended.set())).start()
                    has_ended.wait()
            parent, has_ended = os.getpid(), threading.Event()
            db.cache(key, on_change)
            has_ended.wait()"""), "changed\n")

    def test_spawned_worker_with_a_cache_of_its_own(self):
        """The worker imports the program before multiprocessing has set parent_process."""
        self.run_python("""
            import multiprocessing
            def work():
                until(lambda: len(calls) == 1)
                db.put(key, "1")
                until(lambda: len(calls) == 2)
            calls = []
            db.cache(key, calls.append)  # nothing reads the cache
            if __name__ == "__main__":
                worker = multiprocessing.get_context("spawn").Process(target=work)
                worker.start()
                worker.join()
                sys.exit(worker.exitcode)""")

    def with_start_method(self, method, text):
        """The fork server of an older Python fails to import __main__, so it gets the program as a module."""
        return self.run_python(f"""
            import multiprocessing
            context = multiprocessing.get_context({method!r})
            context.set_forkserver_preload(["program" if sys.version_info < (3, 14) else "__main__"])""" + text,
                               PYTHONPATH=FOLDER.name)

    def test_pool_of_a_fork_server_beside_a_cache(self):
        self.assertEqual(self.with_start_method("forkserver", """
            def threads(pid):
                return len(os.listdir(f"/proc/{pid}/task"))
            def idle_threads():
                time.sleep(0.5)  # in which it would have started the cache
                return threads(os.getppid()), threads("self"), seen
            def follow():
                first = cache.get(key)
                db.put(key, "2")
                until(lambda: seen[-1] == "2")
                return first, seen
            seen = []
            cache = db.cache(key, lambda cache: seen.append(cache.get(key)))
            if __name__ == "__main__":
                with context.Pool(1) as pool:
                    pool.apply(abs, [0])
                    db.put(key, "1")
                    print(pool.apply(idle_threads), pool.apply(follow))"""), "(1, 1, [None]) ('1', [None, '1', '2'])\n")

    def test_on_change_starts_a_process_that_imports_the_program(self):
        """The worker follows its cache, but starts no further worker."""
        for method in "forkserver", "spawn":
            self.db.delete(self.key)
            self.assertEqual(self.with_start_method(method, """
            def work():
                for value in "23":
                    db.put(key, value)
                    until(lambda: cache.get(key) == value)
            def on_change(cache):
                if multiprocessing.parent_process():
                    print("the worker has run on_change", flush=True)
                elif cache.get(key) == "1":
                    (worker := context.Process(target=work)).start()
                    workers.append(worker)
            workers = []
            cache = db.cache(key, on_change)
            if __name__ == "__main__":
                db.put(key, "1")
                until(lambda: workers)
                workers[0].join()
                sys.exit(workers[0].exitcode)"""), "")

    def test_worker_of_gevent(self):
        """gunicorn patches each worker after the fork, unless the program has done so before its imports."""
        patch = "from gevent import monkey; monkey.patch_all(ssl=False)"
        node = self.enterContext(Node(BUILD, has_etcd=False))
        for before, after in (patch, "pass"), ("pass", patch):
            self.assertEqual(self.run_python(f"""
                seen = []
                db.put(key, "parent")
                db.cache(key, lambda cache: seen.append(cache.get(key)))
                if not os.fork():
                    if os.fork():  # as a daemon does
                        os._exit(os.wait()[1] != 0)
                    {after}
                    time.sleep(0.3)  # the parent's greenlet ends meanwhile
                    db.put(key, "child")
                    until(lambda: seen[-1] == "child")
                    os._exit(0)
                os._exit(os.wait()[1] != 0)""", first=before, CONURE_SERVERS=node.url, CONURE_TOKEN=""), "")

    def test_proxy(self):
        proxy = self.enterContext(Tunnel(self.node.url))
        self.run_python("""
            db.put(key, "1")
            assert next(db.watch(key)) == {key: "1"}""", CONURE_SERVERS=self.nowhere, no_proxy="",
                        https_proxy=f"http://{proxy.address}")


@only_in("typescript")
class TypeScript(Program):
    def program(self, text, **environment):
        """Unless a case says otherwise, Node.js itself trusts the CA, so the client needs no TLS settings."""
        return super().program(text, **{"NODE_EXTRA_CA_CERTS": PKI.ca} | environment)

    def tsc(self, text):
        self.check_types("typed.ts", text, *tsc(BUILD), "--types", "node")

    def test_override_of_request_gets_every_request(self):
        output = self.program("""
            const seen = new Set();
            class Tenant extends conuredb.Client {
              request(method, path, options = {}) {
                seen.add(`${method} /${path.split('/')[1]}`);
                const query = {...options.query};
                for (const name of ['key', 'start', 'end', 'prefix']) query[name] &&= key + query[name];
                return super.request(method, path, {...options, query, headers: {...options.headers, 'X-Trace': '1'}});
              }
            }
            const tenant = new Tenant(), watch = tenant.watch('/');
            await watch.next();
            const revision = await tenant.put('/a', 'ü');
            assert.deepEqual(await tenant.scan('/'), [{key: `${key}/a`, value: 'ü', revision}]);
            assert.deepEqual((await watch.next()).value, new Map([[`${key}/a`, 'ü']]));
            await watch.return();
            await assert.rejects(tenant.put('/a', '', {ifRevision: 0}), conuredb.Conflict);
            await tenant.lock(key, () => tenant.update('/a', () => undefined));
            assert((await tenant.txn([{key: `${key}/a`, exists: false}], [])).succeeded);
            console.log([...seen].filter((each) => each !== 'POST /leases').join());""")
        self.assertEqual(output, "GET /watch,PUT /kv,GET /kv,POST /locks,DELETE /kv,DELETE /locks,POST /txn\n")

    def test_mock_of_request(self):
        self.program("""
            const text = '{"key":"a","value":"1","revision":7}\\n{"count":1}';
            conuredb.Client.prototype.request = () =>
              ({response: new Response(null, {headers: {'X-Conure-Revision': '7'}}), text});
            assert.deepEqual([await db.put('a', '1'), await db.get('a')], [7, {key: 'a', value: '1', revision: 7}]);
            """, CONURE_SERVERS=self.nowhere)

    def test_overrides_of_put_and_watch(self):
        self.assertEqual(self.program("""
            class Audited extends conuredb.Client {
              put(key, value, options) {
                console.log(value);
                return super.put(key, value, options);
              }
              async* watch(prefix) {
                for await (const changes of super.watch(prefix)) yield changes.set('extra', 'yes');
              }
            }
            const audited = new Audited();
            await audited.lock(key, async ({lease}) => {
              await audited.put(key, 'a', {lease});
              await audited.update(key, () => 'b');
            });
            assert.equal((await audited.cache(key)).get('extra'), 'yes');
            audited.close();"""), "a\nb\n")

    def test_types_of_the_examples_and_the_driver(self):
        names = "cached_config", "compare_and_swap", "driver", "lock", "rate_limit", "service", "sessions"
        self.tsc("".join(f"import './{name}.ts';" for name in names))

    def test_types_of_reassigned_results_mocks_and_subclasses(self):
        self.tsc("""
            import {Client} from './conuredb.ts';
            import type {Data, Entry, PutOptions, RequestOptions} from './conuredb.ts';

            export async function report(db: Client): Promise<Entry[]> {
              let rows = await db.scan('shop/');
              rows = rows.filter((row) => row.value !== '').concat(await db.scan('orders/'));
              return rows;
            }
            export const stop = (db: Client): void => db.close();
            export const fake: Pick<Client, 'get' | 'scan' | 'close'> = {
              get: async () => undefined, scan: async () => [{key: 'k', value: 'v', revision: 1}], close() {}};

            export class Audited extends Client {
              override put(key: string, value: Data, options: PutOptions = {}): Promise<number> {
                return super.put(key, value, options);
              }
              override async scan(prefix: string): Promise<Entry[]> {
                return (await super.scan(prefix)).reverse();
              }
              override request(method: string, path: string, options: RequestOptions = {}) {
                return super.request(method, path, options);
              }
              override close(): void {
                super.close();
              }
            }""")

    def test_types_of_pages(self):
        self.tsc("""
            import {type Client, type Page} from './conuredb.ts';

            export async function report(db: Client): Promise<[number, boolean]> {
              let page: Page = await db.scan('shop/', {limit: 2});
              while (page.more) page = await db.scan('shop/', {limit: 2, after: page[1].key, at: page.revision});
              // @ts-expect-error: a typo is still found
              page.revison;
              return [page.revision + 1, page.more];
            }""")

    def test_types_of_options(self):
        self.tsc("""
            import {Client} from './conuredb.ts';

            export const closed: Promise<void> = new Client({fetch, token: () => 'secret'}).close();
            export const mocked = new Client({fetch: async () => new Response('')});
            // @ts-expect-error: the client does not wait for a token
            export const wrong = new Client({token: async () => 'secret'});""")

    def test_replaced_fetch_gets_no_content_length(self):
        """undici refuses a request in which both the client and fetch have set Content-Length."""
        self.program("""
            const real = fetch;
            globalThis.fetch = (url, init) => {
              if (new Headers(init.headers).has('Content-Length')) process.exit(1);
              return real(process.env.NODE, init);
            };
            assert.equal(await db.put(key, '1'), 7);""", CONURE_SERVERS=self.nowhere,
                     NODE=self.server(lambda _: (200, {"X-Conure-Revision": 7})).url)

    def test_invalid_request_is_no_outage(self):
        self.program("""
            for (const token of ['two\\nlines', 'cut…']) {
              await assert.rejects(async () => new conuredb.Client({token}).get(key), TypeError);
            }
            for (const headers of [{'X-User': 'Łukasz'}, {'X User': 'ann'}]) {
              await assert.rejects(db.request('GET', '/status', {headers}), TypeError);
            }""")

    def test_any_ca_wins_over_a_replaced_fetch(self):
        self.program("""
            import {readFileSync} from 'node:fs';
            globalThis.fetch = () => process.exit(1);
            await db.put(key, '1');
            await new conuredb.Client({ca: readFileSync(process.env.CONURE_CACERT)}).put(key, '1');""",
                     NODE_EXTRA_CA_CERTS="")

    def test_option_fetch_always_wins(self):
        self.program("""
            import {readFileSync} from 'node:fs';
            const mock = async () => new Response('', {headers: {'X-Conure-Revision': '7'}});
            const broken = () => Promise.reject(new Error('self-signed certificate'));
            const ca = readFileSync(process.env.CONURE_CACERT);
            globalThis.fetch = () => process.exit(1);
            for (const options of [{}, {ca}, {servers: 'http://ann:secret@127.0.0.1:6000'}]) {
              assert.equal(await new conuredb.Client({...options, fetch: mock}).put(key, '1'), 7);
              await assert.rejects(new conuredb.Client({...options, fetch: broken, retryForMs: 0}).put(key, '1'));
            }
            assert.throws(() => new conuredb.Client({fetch: {}}), TypeError);
            process.env.CONURE_CACERT = 'missing.pem';
            new conuredb.Client({fetch: mock});""", NODE_EXTRA_CA_CERTS="")
        self.assertIsNone(self.db.get(self.key))

    def test_global_proxy(self):
        proxy = self.enterContext(Tunnel(self.node.url))
        self.program("""
            import http from 'node:http';
            http.setGlobalProxyFromEnv({https_proxy: process.env.PROXY});
            await db.lock(key, () => db.put(key, '1'));
            assert.equal((await db.cache(key)).get(key), '1');
            db.close();""", CONURE_SERVERS=self.nowhere, PROXY=f"http://{proxy.address}", no_proxy="")

    def test_urls_that_fetch_refuses_or_changes(self):
        def is_free(port):
            with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
                return True

        def respond(request):
            seen.append((request.path.split("?")[0], request.headers["Authorization"]))
            return 200, {}, b'{"fence":1,"lease":2}'

        seen, plain = [], self.server(respond)
        blocked = self.server(respond, port=next(filter(is_free, BLOCKED_PORTS)))
        self.program("""
            const {BLOCKED, PLAIN} = process.env, client = (servers) => new conuredb.Client({servers, retryForMs: 0});
            await client(BLOCKED).request('GET', '/status');
            await client(PLAIN).request('GET', '/empty', {body: ''});
            await client(PLAIN.replace('//', '//ann:secret@')).request('GET', '/status');
            for (const name of ['.', '..']) await client(PLAIN).lock(name, async () => {});""",
                     BLOCKED=blocked.url, PLAIN=plain.url, CONURE_TOKEN="")
        self.assertEqual(seen, [("/status", None), ("/empty", None), ("/status", "Basic YW5uOnNlY3JldA=="),
                                *[("/locks/%2e", None)] * 2, *[("/locks/%2e%2e", None)] * 2])


if __name__ == "__main__":
    main()
