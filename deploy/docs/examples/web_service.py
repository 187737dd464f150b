"""A service for aiohttp, whose instances elect a leader. GET /leader names it, and POST /orders numbers an order.

usage: web_service.py NAME PORT
"""
import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator

from aiohttp import web

import conuredb

db = conuredb.AsyncClient(deadline=20)


async def lead(name: str) -> None:
    while True:
        with contextlib.suppress(conuredb.LockLost, conuredb.Unavailable):
            async with db.lock("shop/election", ttl=30, owner=name) as lock:
                await db.put("shop/leader", name, lease=lock.lease)
                while True:
                    lock.check()
                    await asyncio.sleep(1)  # do one piece of the leader's work here, and pass lock.fence along


async def lifetime(app: web.Application) -> AsyncIterator[None]:
    """aiohttp runs this up to `yield` at the start, and the rest after SIGTERM."""
    async with db, db.cache("shop/") as app["config"]:
        leading = asyncio.create_task(lead(sys.argv[1]))
        yield
        leading.cancel()  # it releases the lock, or leaves the lock's queue
        with contextlib.suppress(asyncio.CancelledError):
            await leading


async def leader(request: web.Request) -> web.Response:
    return web.json_response(request.app["config"].get("shop/leader"))


async def order(_: web.Request) -> web.Response:
    return web.json_response(await db.increment("shop/last-order"))


if __name__ == "__main__":
    application = web.Application()
    application.cleanup_ctx.append(lifetime)
    application.add_routes([web.get("/leader", leader), web.post("/orders", order)])
    web.run_app(application, host="127.0.0.1", port=int(sys.argv[2]))
