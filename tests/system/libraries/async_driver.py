"""Like driver.py, but each call is a task of one event loop, and uses AsyncClient."""
import asyncio
import inspect
import threading

import conuredb
import driver

loop = asyncio.new_event_loop()


def in_loop(function, *arguments, **options):
    async def call():
        result = function(*arguments, **options)
        return await result if inspect.isawaitable(result) else result
    result = asyncio.run_coroutine_threadsafe(call(), loop).result()
    is_asynchronous = isinstance(result, conuredb.AsyncLock) or hasattr(result, "__aenter__")
    return Blocking(result) if is_asynchronous else result


class Blocking:
    """Gives an object of AsyncClient the interface that it has in Client."""

    def __init__(self, target):
        self.target = target

    def __getattr__(self, name):
        member = getattr(self.target, name)
        return (lambda *arguments, **options: in_loop(member, *arguments, **options)) if callable(member) else member

    def __enter__(self):
        return in_loop(self.target.__aenter__)

    def __exit__(self, *exception):
        return in_loop(self.target.__aexit__, *exception)

    def __iter__(self):
        return iter(lambda: in_loop(anext, self.target, None), None)


if __name__ == "__main__":
    threading.Thread(target=loop.run_forever, daemon=True).start()
    driver.serve(lambda **options: Blocking(conuredb.AsyncClient(**options)))
