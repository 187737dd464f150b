#!/usr/bin/python3
"""What is particular to AsyncClient: cancellation, coroutines as callbacks, event loops, and its use of aiohttp.

usage: tasks.py BUILD asyncio [CLASS[.TEST]]
"""
import shutil
import textwrap

from support.lib.relay import Relay
from support.lib.timing import wait_for
from system.libraries.cases import FOLDER, PKI, Secure, main

START = """
import asyncio, contextlib, gc, os, types
db = conuredb.AsyncClient()

async def until(condition):
    while not await condition():
        await asyncio.sleep(0.01)

async def lock_state():
    return (await db.request("GET", "/locks/" + key)).json()

async def has_waiter():
    return (await lock_state())["queue"]

async def watches(count):
    return f"\\nconure_http_watches {count}\\n" in (await db.request("GET", "/metrics")).text

async def hold(block, is_inside=None):
    async with block:
        if is_inside:
            is_inside.set()
        await asyncio.Event().wait()
"""
AT_EACH_WAIT = """
@types.coroutine
def observed(coroutine, on_wait):
    resume, value = coroutine.send, None
    while True:
        try:
            future = resume(value)
        except StopIteration:
            return
        on_wait(future)
        try:
            resume, value = coroutine.send, (yield future)
        except BaseException as error:
            resume, value = coroutine.throw, error

async def cancel_at_each_wait(work, check):
    '''Cancels `work` when a wait begins, when it has just ended, and again in each later wait.'''
    def on_wait(future):
        waits.append(future)
        if len(waits) == wanted and way == "ended":
            future.add_done_callback(lambda _: task.cancel())
        elif len(waits) == wanted or len(waits) > wanted and way == "again":
            task.cancel()

    async def run():
        await observed(work(client), on_wait)

    for way in "begun", "ended", "again":
        wanted, waits = 0, []
        while len(waits) >= wanted:
            wanted, waits, client = wanted + 1, [], conuredb.AsyncClient()
            await asyncio.wait([task := asyncio.create_task(run())])
            assert task.cancelled() if len(waits) >= wanted else task.result() is None, (way, wanted)
            if way == "again":
                await client.close()
            await check(client)
            await client.close()
        assert wanted > 2
    await until(lambda: asyncio.sleep(0, len(asyncio.all_tasks()) == 1))
"""


class Tasks(Secure):
    def run_async(self, text, definitions="", after="", **environment):
        """The text is the body of `main`. Warnings count as output."""
        body = textwrap.indent(textwrap.dedent(text), "    ")
        return self.program(f"{START}{definitions}\nasync def main():{body}\nasyncio.run(main())\n{after}",
                            **environment)

    def check(self, text, definitions="", **environment):
        self.assertEqual(self.run_async(text + "\n            await db.close()", definitions,
                                        **{"PYTHONWARNINGS": "default::ResourceWarning"} | environment), "")


class Cancellation(Tasks):
    def test_lock_and_lease_at_each_wait(self):
        self.check("""
            async def lock(client):
                async with client.lock(key, ttl=5000):
                    await client.get(key)
            async def lease(client):
                async with client.lease(ttl=5000) as held:
                    await client.put(key, "1", lease=held.id)
            async def check(_):
                assert '"id"' not in (await db.request("GET", "/leases")).text
                assert not (await lock_state())["owner"] and not await db.get(key)
            for work in lock, lease:
                await cancel_at_each_wait(work, check)""", AT_EACH_WAIT,
                   CONURE_TOKEN=self.node.shell("token", "create", "all", "--all"))

    def test_watch_cache_and_update_at_each_wait(self):
        self.check("""
            async def watch(client):
                async for _ in client.watch(key):
                    await client.get(key)
                    break
            async def cache(client):
                async with client.cache(key):
                    await client.get(key)
            async def update(client):
                other = asyncio.create_task(client.update(key, lambda _: "1"))
                others.append(other)
                await client.get(key)
                await client.update(key, lambda _: "2")
            async def check(client):
                await asyncio.gather(*others, return_exceptions=True)
                assert not client._connections.get().updates._queues
                await until(lambda: watches(0))
            others = []
            for work in watch, cache, update:
                await cancel_at_each_wait(work, check)""", AT_EACH_WAIT)

    def test_waiter_leaves_the_queue(self):
        self.check("""
            async with db.lock(key):
                waiter = asyncio.create_task(hold(db.lock(key, ttl=5000)))
                await until(has_waiter)
                waiter.cancel()
                await asyncio.wait([waiter])
                assert waiter.cancelled()
                while await has_waiter():
                    await asyncio.sleep(0.01)""")

    def test_end_of_the_program(self):
        """asyncio.run cancels all tasks at once, also those of the client."""
        self.assertEqual(self.run_async("""
            lease, is_inside = await db.lease(ttl=5000), asyncio.Event()
            await db.put(key, "1", lease=lease.id)
            await db.cache(key)
            tasks = [asyncio.create_task(hold(block, is_inside)) for block in (db.lock(key, ttl=5000), lease)]
            await until(lambda: asyncio.sleep(0, len(db._connections.get().leases) == 2))
            tasks.append(asyncio.create_task(hold(db.lock(key, ttl=5000))))
            await until(has_waiter)
            globals().update(tasks=tasks)"""), "")
        wait_for("the lock is free", lambda: not self.admin(f"/locks/{self.key}")["owner"])
        self.assertIsNone(self.db.get(self.key))

    def test_end_of_the_program_during_a_release(self):
        """The program cancels the owner, but does not wait for it."""
        for turns in range(3):
            self.assertEqual(self.run_async(f"""
            is_inside = asyncio.Event()
            owner = asyncio.create_task(hold(db.lock(key, ttl=5000), is_inside))
            await is_inside.wait()
            db._connections.get().hang_up()  # so that the release needs a new connection
            owner.cancel()
            for _ in range({turns}):
                await asyncio.sleep(0)"""), "")
            self.assertIsNone(self.admin(f"/locks/{self.key}")["owner"])

    def test_release_outlasts_an_outage_but_the_task_does_not(self):
        self.check("""
            class CutOff(conuredb.AsyncClient):
                async def request(self, *arguments, **options):
                    await is_connected.wait()
                    return await super().request(*arguments, **options)
            is_connected, is_inside = asyncio.Event(), asyncio.Event()
            is_connected.set()
            async with CutOff(timeout=0.3) as client:
                owner = asyncio.create_task(hold(client.lock(key, ttl=5000), is_inside))
                await is_inside.wait()
                is_connected.clear()
                owner.cancel()
                await asyncio.wait([owner])
                assert (await lock_state())["owner"]
                is_connected.set()
                async with db.lock(key):
                    pass""")

    def test_calls_that_are_cancelled_early_leave_a_silent_node(self):
        silent = self.stalling_relay()
        silent.stall()
        self.check("""
            async def responds():
                with contextlib.suppress(asyncio.TimeoutError):
                    return await asyncio.wait_for(client.get(key), 0.5) is None
            async with conuredb.AsyncClient(timeout=0.8) as client:
                await until(responds)""", CONURE_SERVERS=f"{silent.url},{self.node.url}")

    def test_watch_resumes_after_a_timeout(self):
        self.check("""
            async with db.watch(key) as watch:
                assert await anext(watch) == {}
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(anext(watch), 0.01)
                await until(lambda: watches(0))
                for value in "12":
                    await db.put(key, value)
                assert [await anext(watch), await anext(watch)] == [{key: "1"}, {key: "2"}]""")


class Programs(Tasks):
    def test_callback_that_awaits_a_cancelled_task_has_failed(self):
        self.check("""
            async def on_change(cache):
                (worker := asyncio.create_task(asyncio.sleep(1000))).cancel()
                await worker
            errors = asyncio.Queue()
            async with db.cache(key, on_change, on_error=errors.put_nowait) as cache:
                await db.put(key, "1")
                for _ in range(2):
                    assert "cancelled task" in str(await errors.get())
                assert cache.snapshot() == {key: "1"}""")

    def test_watch_refuses_a_second_reader(self):
        self.check("""
            async with db.watch(key) as watch:
                await anext(watch)
                first, second = (asyncio.ensure_future(anext(watch)) for _ in range(2))
                await asyncio.wait([second])
                assert "another task" in str(second.exception())
                await db.put(key, "1")
                assert await first == {key: "1"}""")

    def test_coroutines_as_callbacks(self):
        self.check("""
            async def change(old):
                return old or await db.update(key + "/inner", lambda _: "typo")
            async def on_change(cache):
                await seen.put(int(cache.get(key) or 0))
            seen = asyncio.Queue()
            async with db.cache(key, on_change, on_error=seen.put) as cache:
                assert seen.get_nowait() == 0
                assert await db.update(key, change) == "typo"
                assert await seen.get() == 0 and isinstance(await seen.get(), ValueError)
                assert cache.get(key) == "typo" """)

    def test_one_client_in_several_loops_and_processes(self):
        self.assertEqual(self.run_async("""
            global cache
            cache = await db.cache(key)
            await db.put(key, "parent")
            if not os.fork():
                print(asyncio.run(db.get(key)).value)
                gc.collect()
                read()
                os._exit(0)
            os.wait()
            await db.put(key, "again")
            await until(lambda: asyncio.sleep(0, cache.get(key) == "again"))""", definitions="""
def read():
    try:
        cache.get(key)
    except conuredb.Error as error:
        print(error, flush=True)""", after="print(asyncio.run(db.get(key)).value); read()"),
                         "parent\nthe cache belongs to the parent process\n"
                         "again\nthe cache has stopped: it is closed\n")

    def test_dropped_client_closes_its_connections(self):
        self.check("""
            def sockets():
                gc.collect()
                return len(os.listdir("/proc/self/fd"))
            before = sockets()
            await conuredb.AsyncClient().get(key)
            await until(lambda: asyncio.sleep(0, sockets() == before))""")

    def test_types(self):
        self.mypy("""
            import conuredb

            async def change(old: str | None) -> str:
                return "new"

            async def report(db: conuredb.AsyncClient) -> int:
                lease: conuredb.AsyncLease = await db.lease()
                async with db.lock("a") as lock, db.cache("a") as cache, db.lease() as lease:
                    await db.update(cache.snapshot()["a"], change)
                    async for changes in db.watch("a"):
                        await lock.renew(deadline=len(changes))
                await db.put("a", "b", tll=5)  # type: ignore  # strict mode reports this if the typo is accepted
                conuredb.Client().put("a", "b", tll=5)  # type: ignore
                conuredb.Client().update("a", change)  # type: ignore
                return lease.id + await db.increment("a") + conuredb.Client().increment("a")""")


class Http(Tasks):
    def test_responses_of_a_proxy(self):
        """Each response arrives byte by byte. The last two are retried."""
        self.check(r"""
            responses = [b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n"
                         b"1;x=y\r\no\r\n1\r\nk\r\n0\r\nA: b\r\n\r\n",
                         b"HTTP/1.1 204\r\n\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n",
                         b"HTTP/1.0 200 OK\r\n\r\nuntil the end", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ncut",
                         b"SSH-2.0\r\n\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nwhole"]
            async def serve(reader, writer):
                connections.append(writer)
                while not writer.is_closing():
                    await reader.readuntil(b"\r\n\r\n")
                    for byte in responses.pop(0):
                        if not writer.is_closing():  # the client hangs up at the first invalid byte
                            writer.write(bytes([byte]))
                        await asyncio.sleep(0)
                    if len(responses) < 4:
                        writer.close()
            connections = []
            async with await asyncio.start_server(serve, "127.0.0.1") as server:
                async with conuredb.AsyncClient(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}") as client:
                    texts = [(await client.request(method, "/")).text for method in "GET GET HEAD GET GET".split()]
            assert (texts, len(connections)) == (["ok", "", "", "until the end", "whole"], 4), texts""")

    def test_aiohttp_adds_nothing(self):
        """By default, it would keep the cookie, normalize the path, and repeat the PUT that gets no response."""
        self.check(r"""
            async def serve(reader, writer):
                for response in b"HTTP/1.1 204 OK\r\nSet-Cookie: a=b\r\n\r\n", b"":
                    heads.append(await reader.readuntil(b"\r\n\r\n"))
                    writer.write(response)
                writer.close()
            heads = []
            async with await asyncio.start_server(serve, "127.0.0.1") as server:
                async with conuredb.AsyncClient(f"http://localhost:{server.sockets[0].getsockname()[1]}") as client:
                    await client.request("GET", "/a/%2E%2E/b?c=%2F")
                    error, = await asyncio.gather(client.request("PUT", "/other"), return_exceptions=True)
            assert isinstance(error, conuredb.Unavailable), error
            assert [head.split()[1] for head in heads] == [b"/a/../b?c=%2F", b"/other"], heads
            assert b"Cookie" not in heads[1], heads""")

    def test_timeout_includes_the_upload(self):
        """The listener accepts no connection, so the kernel takes only the start of the body."""
        self.check("""
            import socket
            with socket.create_server(("127.0.0.1", 0)) as listener:
                async with conuredb.AsyncClient(f"http://127.0.0.1:{listener.getsockname()[1]}", timeout=0.5) as client:
                    error, = await asyncio.gather(client.request("PUT", "/other", data=bytes(2**25)),
                                                  return_exceptions=True)
            assert "no complete response: timed out" in str(error), error""")

    def test_only_async_client_needs_aiohttp(self):
        server = self.server(lambda _: (200, {}))
        self.assertEqual(self.program("""
            db.request("GET", "/")
            try:
                conuredb.AsyncClient()
            except ImportError as error:
                print(error.name)""", first="import sys; sys.modules['aiohttp'] = None",
                                      CONURE_SERVERS=server.url), "aiohttp\n")

    def test_invalid_request_is_not_sent(self):
        relay = self.enterContext(Relay(self.node.url))
        self.check(r"""
            for call in (conuredb.AsyncClient(token="two\r\nlines").get(key),
                         db.request("GET", "/status", headers={"A": "two\r\nlines"}),
                         db.request("GET", "/status", files={})):
                error, = await asyncio.gather(call, return_exceptions=True)
                assert isinstance(error, (ValueError, TypeError)), error""", CONURE_SERVERS=relay.url)
        self.assertEqual(relay.connections, 0)

    def test_new_connection_reads_a_replaced_ca(self):
        self.check("""
            error, = await asyncio.gather(db.get(key), return_exceptions=True)
            assert "name their CA" in str(error), error
            os.replace(os.environ["NEW_CA"], os.environ["CONURE_CACERT"])
            await db.get(key)""", CONURE_CACERT=PKI.issue("other")[0],
                   NEW_CA=shutil.copy(PKI.ca, f"{FOLDER.name}/new.pem"))


if __name__ == "__main__":
    main()
