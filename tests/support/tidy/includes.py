#!/usr/bin/env python3
"""Checks which folder includes which, and that the files of a folder do not include each other in a large cycle.

usage: includes.py SOURCE_ROOT

ALLOWED is the architecture: a folder may include its own headers and those of the folders in its row. So storaged, raftd and httpd never include each other; etcdd shares httpd/http and httpd/backend with
httpd. Tests may include everything. To allow a new include, add it here and explain in the commit why the folder needs
to know the other one.
"""

import os
import re
import sys

COMMON = ["common", "common/config", "common/process"]
CONTRACTS = "proto/contracts"
PROTO = ["proto", "proto/commands", "proto/raft", "proto/reads", "proto/status", "proto/convert", CONTRACTS]
MESSAGES = [*COMMON, "common/bus", *PROTO]
SHELL = ["repl/client", "repl/commands", "common", "common/config", CONTRACTS]
ADMIN = ["deploy/admin/base", "deploy/admin/node", "deploy/launch", *COMMON, CONTRACTS]
MIGRATION = "deploy/admin/migration"
ALLOWED = {
    "common": [],
    "common/config": ["common"],
    "common/process": ["common", "common/config"],
    "common/bus": COMMON,
    "proto": [*COMMON, "common/bus", CONTRACTS],
    "proto/raft": ["proto", *COMMON, "common/bus", CONTRACTS, "raftd/core"],  # the struct of a Raft message
    "proto/commands": ["proto", "proto/raft", "proto/reads", *COMMON],
    "proto/reads": ["proto", "common"],
    "proto/status": ["proto", "proto/raft", *COMMON, CONTRACTS],
    "proto/convert": ["proto", "common/bus", "proto/commands", "proto/reads", "proto/status"],
    CONTRACTS: ["common"],
    "storaged/tree": ["common"],
    "storaged/history": ["storaged/tree", *MESSAGES],
    "storaged/store": ["storaged/tree", "storaged/history", *MESSAGES],
    "storaged/etcd": ["storaged/tree", "storaged/history", "storaged/store", *MESSAGES],
    "storaged/serve/scan": ["storaged/tree", "storaged/history", "storaged/store", *MESSAGES],
    "storaged/serve": ["storaged/serve/scan", "storaged/tree", "storaged/history", "storaged/store", "storaged/etcd",
                       *MESSAGES],
    "storaged/backup": ["storaged/tree", "common", "proto/raft", CONTRACTS],
    "storaged/offline": ["storaged/tree", "storaged/history", "storaged/store", "storaged/etcd", "storaged/backup",
                         *MESSAGES],
    "storaged/archive": ["storaged/tree", "storaged/store", "storaged/offline", *MESSAGES],
    "storaged/salvage": ["storaged/tree", "storaged/store", "storaged/offline", *MESSAGES],
    "storaged": ["storaged/store", "storaged/serve", "storaged/offline", "storaged/archive", "storaged/salvage",
                 *MESSAGES],
    "raftd/core": [],
    "raftd/disk": ["raftd/core", "common", *PROTO],
    "raftd/peers": ["raftd/core", "raftd/disk", *MESSAGES],
    "raftd/consensus": ["raftd/core", "raftd/disk", *MESSAGES],
    "raftd/replication": ["raftd/core", "raftd/disk", "raftd/peers", "raftd/consensus", *MESSAGES],
    "raftd/health": ["raftd/core", "raftd/disk", "raftd/peers", "raftd/replication", *MESSAGES],
    "raftd/formation": ["common", "common/config", CONTRACTS],
    "raftd/members": ["raftd/core", "raftd/disk", "raftd/peers", "raftd/consensus", "raftd/replication",
                      "raftd/formation", "raftd/health", *MESSAGES],
    "raftd/status": ["raftd/core", "raftd/disk", "raftd/peers", "raftd/consensus", "raftd/replication", "raftd/members",
                     *MESSAGES],
    "raftd/requests": ["raftd/peers", "raftd/consensus", "raftd/replication", "raftd/members", "raftd/status",
                       *MESSAGES],
    "raftd": ["raftd/disk", "raftd/peers", "raftd/consensus", "raftd/replication", "raftd/members", "raftd/status",
              "raftd/requests", "raftd/health", *MESSAGES],
    "httpd/http": [*COMMON, CONTRACTS],
    "httpd/feed": ["common", *PROTO],
    "httpd/backend": ["httpd/feed", "httpd/http", *MESSAGES],
    "httpd/api": ["httpd/http", "httpd/backend", *MESSAGES],
    "httpd/etcd/codec": ["common"],
    "httpd/etcd/rpc": ["httpd/etcd/codec", "httpd/backend", "httpd/http", *MESSAGES],
    "httpd/etcd/txn": ["httpd/etcd/rpc", "httpd/backend", *MESSAGES],
    "httpd/etcd/kv": ["httpd/etcd/txn", "httpd/etcd/rpc", "httpd/etcd/codec", "httpd/backend",
                      "httpd/http", *MESSAGES],
    "httpd/etcd/lock": ["httpd/etcd/kv", "httpd/etcd/rpc", "httpd/etcd/codec", "httpd/backend", "httpd/http",
                        *MESSAGES],
    "httpd/etcd/watch": ["httpd/etcd/rpc", "httpd/etcd/codec", "httpd/backend", "httpd/http", *MESSAGES],
    "httpd/etcd/auth": ["httpd/etcd/rpc", "httpd/backend", "httpd/http", *MESSAGES],
    "httpd/etcd": ["httpd/etcd/auth", "httpd/etcd/watch",
                   "httpd/etcd/lock", "httpd/etcd/kv", "httpd/etcd/rpc", "httpd/etcd/codec", "httpd/backend", "httpd/http",
                   *MESSAGES],
    "httpd/console": ["httpd/http", "httpd/api"],
    "httpd/report": ["httpd/http", "httpd/backend", "httpd/api", *MESSAGES],
    "httpd": ["httpd/http", "httpd/backend", "httpd/api", "httpd/console", "httpd/report", *MESSAGES],
    "deploy/archive": [],
    "deploy/launch": ["common", "common/process"],  # neither configuration nor protocols
    "deploy/admin": ["deploy/admin/doctor", "deploy/admin/init", MIGRATION, f"{MIGRATION}/from_etcd",
                     f"{MIGRATION}/move", "common/bus", "httpd/http", "raftd/formation", *ADMIN],
    "deploy/admin/base": ["deploy/launch", *COMMON, CONTRACTS],
    "deploy/admin/node": ["deploy/admin/base", "deploy/launch", *COMMON, CONTRACTS,
                          "httpd/http", "raftd/disk"],  # the readers of TLS files and of hard_state
    "deploy/admin/doctor": ["common/bus", *ADMIN],
    "deploy/admin/init": ["common", "common/config", CONTRACTS],
    MIGRATION: ADMIN,
    f"{MIGRATION}/etcd": ["deploy/admin/base", "common", "httpd/etcd/codec"],
    f"{MIGRATION}/from_etcd": [f"{MIGRATION}/etcd", "httpd/etcd/codec", "deploy/admin/base", *COMMON, CONTRACTS],
    f"{MIGRATION}/move": [f"{MIGRATION}/etcd", f"{MIGRATION}/from_etcd", "httpd/etcd/codec", "httpd/http",
                          "common/bus", *ADMIN],
    "repl/client": ["common", "common/config", CONTRACTS],
    "repl/commands": ["repl/client", "common", "common/config"],
    "repl/commands/cluster": ["storaged/backup", *SHELL],
    "repl/commands/files": ["repl/commands/plan", *SHELL],
    "repl/commands/history": ["repl/commands/plan", *SHELL],
    "repl/commands/import": ["repl/commands/files", "repl/commands/plan", "storaged/backup", "storaged/tree", *SHELL],
    "repl/commands/keys": ["repl/commands/plan", *SHELL],
    "repl/commands/locks": SHELL,
    "repl/commands/plan": SHELL,
    "repl/commands/top": SHELL,
    "repl/shell": ["repl/client", "repl/commands", "common"],
    "repl": ["repl/client", "repl/commands", "repl/shell"],
}
UPWARD = {"raftd/consensus": "raftd/events.h", "raftd/peers": "raftd/events.h"}  # the only includes against that order
# The subfolders of these are subjects, not layers. They count as their parent, also in the search for cycles.
GROUPED = ["httpd/backend"]
# Whose code a folder of httpd/ is; the first match counts. Each part may use only itself and SHARED.
SHARED = "the shared front end"
FRONT_PARTS = [(("httpd/http/", "httpd/feed/", "httpd/backend/"), SHARED), ("httpd/etcd/", "etcdd"), ("httpd/", "httpd")]
# In these folders, a module may only include those before it. So no handler can call raftd's router.
LAYERS = {"raftd/requests": ["request", "writes", "quota_checks", "reads", "leases", "lease_barrier", "router"]}
# Of the files that ALLOWED admits, only this one may include the folder. The doctor is a command, not a library.
SOLE_USERS = {"deploy/admin/doctor": "deploy/admin/main.c"}
# Files of one folder that include each other in a cycle can only be understood together.
LARGEST_CYCLE = 5


def sources(root):
    """The text of every C file by its path."""
    texts = {}
    tops = [each for each in os.listdir(root) if not each.startswith((".", "build"))]
    for folder, _, names in (step for top in tops for step in os.walk(os.path.join(root, top))):
        for path in (os.path.join(folder, name) for name in names if name.endswith((".c", ".h"))):
            with open(path) as file:
                texts[os.path.relpath(path, root)] = file.read()
    return texts


def folder_of(file):
    """The row of ALLOWED that applies to a file."""
    return next((folder for folder in GROUPED if file.startswith(f"{folder}/")), os.path.dirname(file))


def missing(texts):
    """The folders with C files that ALLOWED does not know. Tests may include everything."""
    return sorted({folder_of(file) for file in texts if not file.startswith("tests/")} - set(ALLOWED))


def includes_of(text):
    return re.findall(r'^\s*#\s*include\s+"([^"]+)"', text, re.M)


def cycles(graph):
    """The groups of files that reach each other (Tarjan's algorithm)."""
    order, low, stack, groups = {}, {}, [], []

    def visit(file):
        order[file] = low[file] = len(order)
        stack.append(file)
        for other in graph[file]:
            if other not in order:
                visit(other)
            if other in stack:
                low[file] = min(low[file], low[other])
        if low[file] == order[file]:
            start = stack.index(file)
            groups.append(stack[start:])
            del stack[start:]

    for file in graph:
        if file not in order:
            visit(file)
    return [sorted(group) for group in groups if len(group) > 1]


def module(file):
    """A source and its header are one module."""
    return file.rsplit(".", 1)[0]


def part_of(path):
    return next((part for prefixes, part in FRONT_PARTS if path.startswith(prefixes)), None)


def private_uses(texts):
    """Where code uses what belongs to httpd or etcdd alone. A pointer to a struct needs no include, so names count."""
    codes = {file: re.sub(r"/\*.*?\*/", "", text, flags=re.S) for file, text in texts.items()
             if part_of(file) or file.startswith(("common/", "proto/"))}
    owners = {}
    for file, code in codes.items():
        for name in re.findall(r"\bstruct (\w+) {", code):
            owners.setdefault(name, set()).add(part_of(file) or SHARED)
    for file in filter(part_of, codes):
        names = re.findall(r"(?:\bstruct |_HEAD\(\w*, |_ENTRY\()(\w+)", codes[file])
        uses = {f"struct {name}": owners[name] for name in names if name in owners}
        uses.update({header: {part_of(header) or SHARED} for header in includes_of(codes[file])})
        for used, parts in uses.items():
            if not parts & {SHARED, part_of(file)}:
                yield f"{file} belongs to {part_of(file)}, but uses {used} of {' or '.join(sorted(parts))}"


def frozen_formats(texts):
    """Only local reads and status may get members. test_convert checks each message in their folders."""
    for file, text in texts.items():
        if re.search(r"\bSINCE\(\d", text) and not file.startswith(("proto/reads/", "proto/status/", "tests/")):
            yield f"{file} uses SINCE, but commands, files and messages between nodes are frozen"


def nettle_uses(texts):
    """Nettle 4 has changed its digests and decoders, but not the base64 encoder."""
    for file, text in texts.items():
        if file != "common/base64.c" and re.search(r"#\s*include\s*<nettle/", text):
            yield f"{file} includes Nettle, whose versions 3 and 4 are incompatible: use <gnutls/crypto.h>"


def json_by_hand(texts):
    pattern = r'cJSON_(Add|Create)|(printf|buffer_append)\([^;]*[{,"]\\"[\w%]+\\":(?! )'
    for file, text in texts.items():
        if not file.startswith("tests/") and re.search(pattern, text):
            yield f"{file} writes JSON with cJSON or a format string: use common/json_writer.h"


def layer_errors(texts):
    """Where a module includes one that LAYERS puts after it."""
    for folder, names in LAYERS.items():
        order = [f"{folder}/{name}" for name in names]
        for file in (file for file in texts if os.path.dirname(file) == folder):
            if module(file) not in order:
                yield f"LAYERS does not contain {file}"
                continue
            for included in includes_of(texts[file]):
                if module(included) in order[order.index(module(file)) + 1:]:
                    yield f"{file} includes {included}, which comes after it in LAYERS"


def main():
    root = sys.argv[1]
    texts = sources(root)
    errors = [f"ALLOWED does not say what {folder}/ may include" for folder in missing(texts)]
    errors += private_uses(texts)
    errors += layer_errors(texts)
    errors += frozen_formats(texts)
    errors += nettle_uses(texts)
    errors += json_by_hand(texts)
    graph = {module(file): set() for file in texts}
    for file, text in texts.items():
        folder = folder_of(file)
        for included in includes_of(text):
            other = folder_of(included)
            if included not in texts and not included.endswith((".def", ".inc")):
                errors.append(f'{file} includes "{included}": name the folder, as in "common/file.h"')
            elif folder in ALLOWED and other not in [folder, *ALLOWED[folder]] and included != UPWARD.get(folder):
                errors.append(f"{file} includes {included}, but {folder}/ may not include {other}/")
            elif folder in ALLOWED and other != folder and SOLE_USERS.get(other, file) != file:
                errors.append(f"{file} includes {included}, but only {SOLE_USERS[other]} may include {other}/")
            elif other == folder and included in texts:
                graph[module(file)].add(module(included))
    errors += [f"ALLOWED has a cycle between folders: {' '.join(group)}" for group in cycles(ALLOWED)]
    for group in cycles(graph):
        if len(group) > LARGEST_CYCLE and folder_of(group[0]) in ALLOWED:
            errors.append(f"{len(group)} files include each other in a cycle: {' '.join(group)}")
    print("\n".join(errors) or "All includes are allowed.")
    sys.exit(1 if errors else 0)


main()
