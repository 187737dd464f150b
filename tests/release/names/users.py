"""For files.py: etcd's users and roles in the files of a release. Each user owns one prefix, with a leased key."""
import base64
import json
from typing import Any

from support.lib.http_client import exchange
from support.lib.node import Node

DENIED = "permission denied"
Fields = dict[str, Any]


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def send(node: Node, login: str, method: str, fields: Fields) -> tuple[int, Fields]:
    headers = {"Authorization": login} if login else {}
    status, _, body = exchange(node.etcd, "POST", f"/v3/{method}", json.dumps(fields), headers)
    return status, json.loads(body)


def call(node: Node, login: str, method: str, **fields: Any) -> Fields:
    status, response = send(node, login, method, fields)
    assert status == 200, f"{method}: {status} {response}"
    del response["header"]
    return response


def check_refused(node: Node, login: str, reason: str, method: str, **fields: Any) -> None:
    status, response = send(node, login, method, fields)
    assert status != 200 and reason in response["message"], f"{method}: {status} {response} instead of {reason}"


def credentials(name: str) -> Fields:
    return {"name": name, "password": f"{name}'s password"}


def log_in(node: Node, name: str) -> str:
    return call(node, "", "auth/authenticate", **credentials(name))["token"]


def add_user(node: Node, name: str) -> None:
    call(node, "", "auth/role/add", name=name)
    call(node, "", "auth/user/add", **credentials(name))
    call(node, "", "auth/user/grant", user=name, role=name)


def leased_key(name: str) -> str:
    return encoded(f"users/{name}/leased")


def write(node: Node, name: str) -> None:
    """Adds a user with a role of the same name, and enables auth."""
    if "root" not in call(node, "", "auth/user/list").get("users", []):
        add_user(node, "root")
    add_user(node, name)
    own = {"permType": "READWRITE", "key": encoded(f"users/{name}/"), "range_end": encoded(f"users/{name}0")}
    for permission in (own, {"permType": "READ", "key": encoded("users/shared")}):
        call(node, "", "auth/role/grant", name=name, perm=permission)
    call(node, "", "auth/enable")
    login = log_in(node, name)
    lease = call(node, login, "lease/grant", TTL=3600)["ID"]
    call(node, login, "kv/put", key=leased_key(name), value=encoded(name), lease=lease)


def disable(node: Node) -> None:
    call(node, log_in(node, "root"), "auth/disable")


def describe(node: Node, name: str, login: str) -> Fields:
    return {"login": login, "user": call(node, login, "auth/user/get", name=name),
            "role": call(node, login, "auth/role/get", role=name),
            "record": call(node, login, "kv/range", key=leased_key(name))["kvs"][0]}


def read(node: Node) -> Fields:
    """What each user sees, with a login that stays valid."""
    users = call(node, log_in(node, "root"), "auth/user/list")["users"]
    return {name: describe(node, name, log_in(node, name)) for name in users if name != "root"}


def check(node: Node, users: Fields) -> None:
    """`users` is a result of `read`. Revokes the leases, and disables auth."""
    root = log_in(node, "root")
    for method, field in (("auth/user/list", "users"), ("auth/role/list", "roles")):
        assert call(node, root, method)[field] == sorted([*users, "root"])
    for name, expected in users.items():
        found = describe(node, name, expected["login"])
        assert found == expected, f"{found} instead of {expected}"
        check_refused(node, "", "invalid user ID or password", "auth/authenticate", name=name, password="wrong")
        check_refused(node, "", "user name is empty", "kv/range", key=leased_key(name))
        login, lease = log_in(node, name), expected["record"]["lease"]
        call(node, login, "kv/range", key=encoded("users/shared"))
        check_refused(node, login, DENIED, "kv/put", key=encoded("users/shared"))
        for other in users.keys() - {name}:
            check_refused(node, users[other]["login"], DENIED, "kv/range", key=leased_key(name))
            check_refused(node, users[other]["login"], DENIED, "lease/revoke", ID=lease)
        assert call(node, login, "lease/timetolive", ID=lease, keys=True)["keys"] == [leased_key(name)]
        call(node, login, "lease/revoke", ID=lease)
        assert "kvs" not in call(node, login, "kv/range", key=leased_key(name))
    disable(node)
