"""Makes the calls of conuredb.py that a test sends as lines of JSON: [name, arguments, options].

Each gets a line with its "result" or its "error". A watch, a cache and `many` add lines with a "change".
"""
import concurrent.futures
import contextlib
import json
import pathlib
import sys
import threading

import conuredb

CHANGES = {"increment": lambda old: str(int(old or 0) + 1), "keep": lambda old: old, "remove": lambda old: None,
           "increment_existing": lambda old: old and str(int(old) + 1)}
printing = threading.Lock()


def report(**line):
    with printing:
        print(json.dumps(line), flush=True)


def failure(error):
    return {"kind": type(error).__name__, "detail": str(error), "status": getattr(error, "status", 0)}


def plain(value):
    if hasattr(value, "_asdict"):
        return {name: plain(field) for name, field in value._asdict().items()}
    return [*map(plain, value)] if isinstance(value, list) else value


class Driver:
    def __init__(self, new_client):
        self.new_client = new_client

    def __getattr__(self, name):
        return getattr(self.db, name)

    def call(self, name, arguments, options):
        if "if_unchanged" in options:
            options = options | {"if_unchanged": self.entry}
        return plain(getattr(self, name)(*arguments, **options))

    def many(self, count, name, *arguments, **options):
        """Begins calls in parallel. Each reports "ok" or its failure."""
        def call():
            try:
                self.call(name, arguments, options)
                report(change="ok")
            except conuredb.Error as error:
                report(change=failure(error))
        for _ in range(count):
            threading.Thread(target=call, daemon=True).start()

    def remember(self, key):
        self.entry = self.db.get(key)
        return self.entry

    def page(self, prefix, **options):
        page = self.db.scan(prefix, **options)
        return {"revision": page.revision, "more": page.more, "values": [entry.value for entry in page]}

    def connect(self, cert=None, key=None, token_file=None, **options):
        if token_file:
            options["token"] = pathlib.Path(token_file).read_text
        self.db = self.new_client(cert=cert and (cert, key), **options)

    def request(self, method, path):
        return self.db.request(method, path).status_code

    def update(self, key, change, **options):
        return self.db.update(key, CHANGES[change], **options)

    def count(self, key, workers, times):
        with concurrent.futures.ThreadPoolExecutor(workers) as pool:
            results = pool.map(lambda _: [self.update(key, "increment") for _ in range(times)], range(workers))
        return [value for values in results for value in values]

    def watch(self, prefix):
        self.changes = self.db.watch(prefix)

        def follow():
            try:
                for changes in self.changes:
                    report(change=changes)
                report(change="end")
            except conuredb.Error as error:
                report(change=failure(error))
        threading.Thread(target=follow, daemon=True).start()

    def close_watch(self):
        self.changes.close()

    def cache(self, prefix, **options):
        self.copy = self.db.cache(prefix, lambda cache: report(change=cache.snapshot()), **options)
        return self.copy.snapshot()

    def checking_cache(self, key, has_on_error=False):
        on_error = (lambda error: report(change=failure(error))) if has_on_error else None
        self.copy = self.db.cache(key, lambda cache: report(change=int(cache.get(key))), on_error=on_error)

    def close_cache(self):
        self.copy.close()

    def lease(self, **options):
        self.held = self.db.lease(**options)
        return self.held.id

    def wait_for_lease(self):
        self.held.wait()

    def close_lease(self):
        self.held.close()

    def failing_cache(self, prefix):
        self.copy = self.db.cache(prefix, lambda _: int("callback"))

    def cached(self, key):
        return self.copy.get(key)

    def lock(self, name, **options):
        self.block = contextlib.ExitStack()
        self.held = self.block.enter_context(self.db.lock(name, **options))
        return {"fence": self.held.fence, "lease": self.held.lease}

    def check(self):
        self.held.check()

    def unlock(self):
        self.block.close()


def serve(new_client):
    driver = Driver(new_client)
    for name, arguments, options in map(json.loads, sys.stdin):
        try:
            report(result=driver.call(name, arguments, options))
        except Exception as error:
            report(error=failure(error))


if __name__ == "__main__":
    serve(conuredb.Client)
