"""Sequences with auth enabled. The field "as" of a request names its user; without it, root sends the request."""

import generator
from fields import covers
from generator import EVERYTHING, KEYS, LEASES
from protocols import Grpc

USERS, ROLES = ["alice", "bob"], ["first", "second", "third"]
# A run must have permitted and denied each of them.
DECIDED = ["Range", "Put", "DeleteRange", "Txn", "Watch", "LeaseRevoke", "LeaseTimeToLive", "LeaseKeepAlive",
           "AuthRoleGet"]
SPARE = "carol"  # is added and deleted, and sends nothing
# A grant replaces the type of an earlier one for the same keys.
REVOKING = {"AuthUserRevokeRole", "AuthRoleDelete", "AuthRoleRevokePermission", "AuthRoleGrantPermission"}


def enable(address):
    """Returns the tokens by user."""
    client, names = Grpc(address), ["root", *USERS]
    for method, request in [*(("AuthUserAdd", {"name": name, "password": name}) for name in names),
                            ("AuthRoleAdd", {"name": "root"}), ("AuthUserGrantRole", {"user": "root", "role": "root"}),
                            ("AuthEnable", {})]:
        response = client.call(method, **request)
        assert "error" not in response, f"{method} at {address}: {response}"
    return {"nobody": None, **{name: client.call("Authenticate", name=name, password=name)["token"] for name in names}}


def reset(require):
    """Afterwards, each user has one empty role of its own."""
    for role in set(require("AuthRoleList")["roles"]) - {"root"}:
        require("AuthRoleDelete", role=role)
    if SPARE in require("AuthUserList")["users"]:
        require("AuthUserDelete", name=SPARE)
    for user, role in zip(USERS, ROLES):
        if "root" in require("AuthUserGet", name=user).get("roles", []):
            require("AuthUserRevokeRole", name=user, role="root")
        require("AuthRoleAdd", name=role)
        require("AuthUserGrantRole", user=user, role=role)


class Generator(generator.Generator):
    def __init__(self, seed):
        super().__init__(seed)
        self.granted = [(ROLES[0], EVERYTHING)]
        self.opening = [("AuthRoleGrantPermission", self.grant(role)) for role in ROLES[:2] * 3]
        self.opening += [step for lease in LEASES[:2] for step in (
            ("LeaseGrant", {"ID": lease, "TTL": 3600}), ("Put", {"key": self.pick(KEYS), "lease": lease}))]

    def keys(self):
        """No empty range: whether etcd permits one is an accident of its interval tree, and 3.4 even grants it."""
        return next(keys for keys in iter(super().keys, None) if keys["key"] and covers(keys, keys["key"]))

    def user(self):
        return self.pick([*USERS, *USERS, SPARE])

    def role(self):
        return self.pick(ROLES)

    def grant(self, role=None):
        role, keys = role or self.role(), self.keys()
        self.granted.append((role, keys))
        return {"name": role, "perm": {**keys, "permType": self.pick(["READ", "WRITE", "READWRITE", "READWRITE"])}}

    def revoke(self):
        role, keys = self.pick(self.granted)
        return {"role": role, **keys}

    def methods(self):
        def sent_by(senders, name, make):
            senders = [user for user in senders if (user, name) != ("nobody", "Watch")]  # they refuse it differently
            return lambda: {**make(), "as": self.pick(senders)}

        changes = [
            (6, "AuthRoleGrantPermission", self.grant),
            (3, "AuthRoleRevokePermission", self.revoke),
            (3, "AuthUserGrantRole", lambda: {"user": self.user(), "role": self.pick([*ROLES * 3, "root"])}),
            (2, "AuthUserRevokeRole", lambda: {"name": self.user(), "role": self.pick([*ROLES, "root"])}),
            (2, "AuthRoleAdd", lambda: {"name": self.role()}),
            (0.5, "AuthRoleDelete", lambda: {"role": self.role()}),
            (1, "AuthUserAdd", lambda: {"name": self.user(), "options": {"no_password": True}}),
            (0.5, "AuthUserDelete", lambda: {"name": SPARE}),
        ]
        others = [
            (2, "AuthUserGet", lambda: {"name": self.user()}),
            (2, "AuthRoleGet", lambda: {"role": self.role()}),
            (0.5, "AuthUserList", dict),
            (0.5, "AuthRoleList", dict),
            *((max(weight, 5) if name.startswith("Lease") else weight, name, make)
              for weight, name, make in super().methods()),
        ]
        return [(weight, name, sent_by(senders, name, make))
                for senders, rows in ((["root"] * 16 + USERS + ["nobody"], changes),
                                      (["root"] * 4 + USERS * 8 + ["nobody"], others)) for weight, name, make in rows]
