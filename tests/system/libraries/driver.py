"""Makes the calls of conuredb.py that a test sends as lines of JSON: [name, arguments, options].

Each gets a line with its "result" or its "error". A watch and a cache add lines with a "change".
"""
import contextlib
import json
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
    def __getattr__(self, name):
        return getattr(self.db, name)

    def connect(self, cert=None, key=None, **options):
        self.db = conuredb.Client(cert=cert and (cert, key), **options)

    def request(self, method, path):
        return self.db.request(method, path).status_code

    def update(self, key, change, **options):
        return self.db.update(key, CHANGES[change], **options)

    def count(self, key, workers, times):
        values = []
        threads = [threading.Thread(target=lambda: values.extend([self.update(key, "increment") for _ in range(times)]))
                   for _ in range(workers)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        return values

    def watch(self, prefix):
        def follow():
            try:
                for changes in self.db.watch(prefix):
                    report(change=changes)
            except conuredb.Error as error:
                report(change=failure(error))
        threading.Thread(target=follow, daemon=True).start()

    def cache(self, prefix):
        self.copy = self.db.cache(prefix, lambda cache: report(change=cache.snapshot()))
        return self.copy.snapshot()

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


if __name__ == "__main__":
    driver = Driver()
    for name, arguments, options in map(json.loads, sys.stdin):
        try:
            report(result=plain(getattr(driver, name)(*arguments, **options)))
        except Exception as error:
            report(error=failure(error))
