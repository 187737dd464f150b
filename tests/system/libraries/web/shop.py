"""A WSGI application that uses the client as the manual advises. shop.ts is its twin.

Each response has the state of its worker. /state neither uses the client nor reads the cache.
"""
import json
import os
import sys

import conuredb

state = {"discount": None, "error": False, "connects": 0}


def count_connects(event, _):
    if event == "socket.connect":
        state["connects"] += 1


def on_change(cache):
    state.update(discount=json.loads(cache.get("shop/settings/prices"))["discount"], error=False)


def on_error(_):
    state["error"] = True


sys.addaudithook(count_connects)
db = conuredb.Client(ca=os.environ["CONURE_CACERT"], deadline=5)
settings = db.cache("shop/settings/", on_change, on_error=on_error)


def application(request, start_response):
    path, status = request["PATH_INFO"], "200 OK"
    try:
        if request["REQUEST_METHOD"] == "PUT":
            db.put(f"shop{path}", "paid")
        elif path == "/stock":
            assert db.get("shop/stock") and settings.get("shop/settings/prices")
    except conuredb.Unavailable:
        status = "503 Service Unavailable"
    start_response(status, [("Content-Type", "application/json")])
    return [json.dumps(state | {"pid": os.getpid()}).encode()]
