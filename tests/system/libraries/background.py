#!/usr/bin/python3
"""The clients' background work: when it meets an exception, when the token is rotated, and when the client is closed.

usage: background.py BUILD python|asyncio|typescript [CLASS[.TEST]]
"""
import pathlib
import shutil

from support.lib.ports import free_ports
from support.lib.relay import Relay
from support.lib.timing import wait_for
from system.libraries.cases import FOLDER, PKI, Secure, main, only_in


class Tokens(Secure):
    def setUp(self):
        super().setUp()
        self.file, self.count = pathlib.Path(FOLDER.name, "token"), 0
        self.file.unlink(missing_ok=True)

    def name(self, number):
        return f"{self._testMethodName[5:25]}{number}"

    def rotate(self, form="{}\n"):
        self.count += 1
        token = self.node.shell("token", "create", self.name(self.count), "--read", "app/", "--write", "app/")
        self.file.write_bytes(form.format(token).encode())
        if self.count > 1:
            self.node.shell("token", "delete", self.name(self.count - 1))

    def rotating(self, *servers):
        return self.driver(*servers or [self.node], token_file=str(self.file), ca=PKI.ca)

    def test_cache_lease_and_lock_go_on(self):
        self.rotate()
        db, waiter = self.rotating(), self.rotating()
        self.assertEqual([db.cache(self.key), db.change()], [{}, {}])
        lease = db.lease(ttl=5)
        db.lock(self.key)
        waiter.send("lock", self.key, wait=100)
        place, = wait_for("it waits", lambda: self.admin(f"/locks/{self.key}")["queue"])
        self.rotate("\ufeff{}\r\n")
        db.put(self.key, "1", lease=lease)
        self.assertEqual(db.change(), {self.key: "1"})
        seen = [float("inf")]
        wait_for("it is renewed", lambda: seen.append(self.lease_of(self.key)["remaining_s"]) or seen[-1] > seen[-2])
        wait_for("it has a new place", lambda: set(self.admin(f"/locks/{self.key}")["queue"]) - {place})
        db.unlock()
        self.assertIn("fence", waiter.result())

    def test_call_that_was_sent_with_the_old_token(self):
        self.rotate()
        relay = self.stalling_relay()
        db = self.rotating(relay)
        relay.stall()
        db.send("put", self.key, "1")
        wait_for("the call has begun", lambda: relay.connections)
        self.rotate()
        relay.resume()
        self.assertEqual(db.result(), self.db.get(self.key)["revision"])

    def test_wrong_tokens_cause_one_further_attempt(self):
        def respond(_):
            self.file.write_text(f"wrong{len(server.requests)}")
            return 401, {}
        server = self.server(respond)
        self.file.write_text("wrong0")
        with self.raises("Error", "401"):
            self.rotating(server).get(self.key)
        self.assertEqual(server.requests, [("GET", "Bearer wrong0"), ("GET", "Bearer wrong1")])

    def test_file_that_is_missing_or_empty(self):
        db = self.rotating()
        for call in db.get, db.cache, db.lock:
            with self.raises("Error", "cannot get the token.*[Nn]o such file"):
                call(self.key)
        self.rotate()
        for spoil in lambda: None, lambda: self.file.write_text(""), self.file.unlink, lambda: None:
            spoil()
            db.put(self.key, "1")
        self.assertEqual(db.end().count("keeping the previous token"), 1)


class Renewals(Secure):
    def lease_with(self, failure, ttl, is_lasting=False):
        """Returns a client with a lease. The first two renewals in the background get the failure, or all if
        `is_lasting`. After a slow grant, `lease` itself renews the lease, and that renewal succeeds."""
        def respond(request):
            if is_granted and request.command == "POST" and "/leases/" in request.path:
                self.renewals += 1
                if self.renewals <= 2 or is_lasting:
                    return failure
            return 200, {}, b'{"id":2,"ttl_s":5}'
        self.renewals, is_granted = 0, False
        db = self.driver(self.server(respond))
        db.lease(ttl=ttl)
        is_granted = True
        return db

    def test_passing_failure_is_logged_once(self):
        for failure in (500, {}), (400, {}):
            db = self.lease_with(failure, ttl=5)
            wait_for("the renewals go on", lambda: self.renewals > 3)
            db.check()
            db.close()
            self.assertEqual(db.end().count("cannot renew the lease 2"), 1)

    def test_lasting_refusal_ends_the_wait(self):
        db = self.lease_with((400, {}), ttl=2, is_lasting=True)
        db.wait_for_lease()
        with self.raises("LockLost"):
            db.check()


class Close(Secure):
    def test_lease_is_revoked_although_the_node_has_failed(self):
        """`close` has returned, so the program may exit at once."""
        for fail in Relay.close, Relay.stall:
            relay = self.stalling_relay()
            db = self.client(relay, f"https://127.0.0.1:{free_ports(1)[0]}", self.node)
            db.put(self.key, "10.0.0.5", lease=db.lease(ttl=5000))
            relay.forget()
            fail(relay)
            db.close()
            db.process.kill()
            self.assertIsNone(self.db.get(self.key))

    def test_it_returns_although_all_nodes_are_silent(self):
        relay = self.stalling_relay()
        db = self.client(relay, timeout=0.5)
        db.lease(ttl=5000)
        relay.stall()
        db.close()
        db.wait_for_lease()
        db.end()


@only_in("python")
class Python(Secure):
    def test_file_of_the_ca_is_missing_for_a_while(self):
        """requests then raises a plain OSError."""
        ca = shutil.copy(PKI.ca, f"{FOLDER.name}/moved.pem")
        self.run_python("""
            import logging
            warnings, ca = [], os.environ["CONURE_CACERT"]
            logging.getLogger("conuredb").addFilter(lambda record: warnings.append(record.getMessage()[:8]))
            cache, kept, lost = db.cache(key), db.lease(ttl=20), db.lease(ttl=1)
            os.rename(ca, ca + ".away")
            cache._watch._stream.hang_up()
            lost.wait()
            until(lambda: sorted(warnings) == ["cannot r", "cannot r", "resuming"])
            os.rename(ca + ".away", ca)
            valid_until = kept.valid_until
            db.put(key, "1")
            until(lambda: cache.get(key) == "1" and kept.valid_until > valid_until)""", CONURE_CACERT=ca)

    def test_exit_in_a_callback_is_reported(self):
        output = self.run_python("""
            errors = []
            cache = db.cache(key, lambda _: sys.exit("bad setting"), on_error=errors.append)
            until(lambda: errors)
            assert "bad setting" in str(errors[0])
            try:
                cache.get(key)
            except conuredb.Error as error:
                print(error)""")
        self.assertRegex(output, r"(?s)^the cache has stopped\nTraceback.*stopped: SystemExit\('bad setting'\)\n$")

    def test_invalid_request_does_not_block_a_cache(self):
        self.run_python("""
            try:
                conuredb.Client(token="two\\nlines").cache(key)
            except ValueError:
                sys.exit()
            sys.exit("no error")""")

    def test_exit_while_waiting_for_a_lock(self):
        self.db.lock(self.key)
        self.run_python("""
            import signal
            def interrupt():
                until(lambda: db.request("GET", "/locks/" + key).json()["queue"])
                os.kill(os.getpid(), signal.SIGTERM)
            signal.signal(signal.SIGTERM, lambda *_: (db.close(), sys.exit()))
            threading.Thread(target=interrupt).start()
            with db.lock(key, ttl=3000):
                pass""")
        self.assertEqual(self.admin(f"/locks/{self.key}")["queue"], [])
        self.db.unlock()

    def test_close_in_a_signal_handler_of_gevent(self):
        self.run_python("""
            import gevent, signal
            lease, closed = db.lease(ttl=5000), []
            db.put(key, "10.0.0.5", lease=lease.id)
            gevent.signal_handler(signal.SIGTERM, lambda: closed.append(db.close()))
            os.kill(os.getpid(), signal.SIGTERM)
            lease.wait()
            until(lambda: closed)""", first="from gevent import monkey; monkey.patch_all()")
        self.assertIsNone(self.db.get(self.key))

    def test_close_at_each_line_of_a_call(self):
        """A signal handler runs between any two lines, also while urllib3 holds a lock."""
        self.run_python("""
            def close_in(function, wanted):
                def trace(frame, event, _):
                    if frame.f_code.co_name != function:
                        return None
                    lines.append(event)
                    if len(lines) == wanted:
                        client.close()
                    return trace
                lines, client = [], conuredb.Client()
                client.put(key, "1", lease=client.lease(ttl=5000).id)
                sys.settrace(trace)
                try:
                    with client.lease(ttl=4000) as lease:
                        lease.wait(0.001)
                except conuredb.Error as error:
                    assert "closed" in str(error), error
                sys.settrace(None)
                client.close()
                assert db.get(key) is None
                return len(lines) >= wanted
            for function in "_get", "_put", "lease", "_start_renewals", "wait", "_release":  # two are urllib3's
                wanted = 1
                while close_in(function, wanted):
                    wanted += 1
                assert wanted > 1, function
            assert '"ttl_s":4000' not in db.request("GET", "/leases").text
            until(lambda: threading.active_count() == 1)""",
                        CONURE_TOKEN=self.node.shell("token", "create", "all", "--all"))


@only_in("typescript")
class TypeScript(Secure):
    def test_any_exception_of_fetch(self):
        output = self.program("""
            let failures = [], onRenewal;
            const flaky = new conuredb.Client({fetch(url, init) {
              if (failures.length) throw failures.pop();
              return fetch(url, init).finally(onRenewal);
            }});
            const lease = await flaky.lease({ttlMs: 8000});
            failures = [undefined, null, 'text', new conuredb.ConureError('odd')];
            await new Promise((resolve) => onRenewal = resolve);
            assert.deepEqual(failures, []);
            await flaky.put(key, '1', {lease: lease.id});
            await flaky.close();""", NODE_EXTRA_CA_CERTS=PKI.ca)
        self.assertEqual(output.count("cannot renew"), 1)

    def test_watch_of_a_subclass_ends(self):
        self.program("""
            class Once extends conuredb.Client {
              async* watch() {
                yield new Map();
              }
            }
            let cache;
            const error = await new Promise(async (onError) => {
              cache = await new Once().cache(key, undefined, {onError});
            });
            assert.match(error.message, /has ended/);
            assert.throws(() => cache.get(key), /has ended/);""")

    def test_close_at_each_step_of_a_call(self):
        """A lease that is still being renewed would keep the program running."""
        self.program("""
            for (const call of [(db) => db.lease({ttlMs: 5_000_000}), (db) => db.lock(key, async () => {})]) {
              for (let ticks = 0, isLate = false; !isLate; ticks++) {
                let closed;
                class Closing extends conuredb.Client {
                  async request(method, path, options) {
                    const result = await super.request(method, path, options);
                    if (/^.(leases$|locks)/.test(path) && method === 'POST' && isArmed) closed ??= this.closeSoon();
                    return result;
                  }
                  async closeSoon() {
                    for (let i = 0; i < ticks; i++) await null;
                    isLate = ticks > 20;
                    await Promise.all([this.close(), this.close(), this[Symbol.asyncDispose]()]);
                  }
                }
                let isArmed = false;
                const client = new Closing();
                await client.put(key, '1', {lease: (await client.lease({ttlMs: 5_000_000})).id});
                isArmed = true;
                await call(client).catch((error) => assert.match(error.message, /closed/));
                await closed;
                assert.equal(await db.get(key), undefined);
                assert.equal((await db.request('GET', '/leases')).text.includes('"id"'), false);
              }
            }""", CONURE_TOKEN=self.node.shell("token", "create", "all", "--all"))


if __name__ == "__main__":
    main()
