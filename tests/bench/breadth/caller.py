"""Evaluates the code of a case with a client for Python. It answers three lines from `library` in actions.py: the
job, the start, and the request for the results."""
import asyncio
import json
import os
import sys

import conuredb
import etcd3

WARM_UP = 20  # requests


def connect(kind):
    if kind == "python3-etcd3":
        host, port = os.environ["ETCDCTL_ENDPOINTS"].split(":")
        return etcd3.client(host, port, grpc_options=[("grpc.max_receive_message_length", -1)])
    return {"Python": conuredb.Client, "asyncio": conuredb.AsyncClient}[kind](timeout=60)


def inside(block):
    """Enters and leaves a `with` block."""
    with block:
        return "held"


async def gather(calls):
    return await asyncio.gather(*calls)


async def first(watch):
    async with watch:
        return await anext(watch)


def serve(job, db, results_of):
    names = {"db": db, "keys": job["keys"], "gather": gather, "inside": inside, "first": first}
    call = eval(f"lambda i, key, value: {job['code']}", names)
    results_of(lambda *_: db.get("none"), [("", "")] * WARM_UP)
    input("ready\n")
    results = results_of(call, job["pairs"])
    input("done\n")
    print(ascii(results), flush=True)


def in_turn(call, pairs):
    return [call(i, *pair) for i, pair in enumerate(pairs)]


async def awaited_in_turn(call, pairs):
    return [await call(i, *pair) for i, pair in enumerate(pairs)]


def main():
    job, db = json.loads(input()), connect(sys.argv[1])
    if isinstance(db, conuredb.AsyncClient):
        with asyncio.Runner() as runner:
            serve(job, db, lambda *work: runner.run(awaited_in_turn(*work)))
            runner.run(db.close())
    else:
        with db:
            serve(job, db, in_turn)


main()
