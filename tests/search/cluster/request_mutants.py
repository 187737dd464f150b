"""Deliberate bugs in transactions, lists, backups, elections and users, in the form of durability_mutants.py."""

WRONG_RECORDS = "a response has|has the count"

REQUEST_MUTANTS = [
    ("a large result of a transaction shows the state before its writes", WRONG_RECORDS, [
        ("httpd/etcd/txn/evaluation.c", "outcomes->result.entry, outcome.changes};", "outcomes->result.entry, 0};"),
    ]),
    ("a read-only transaction does not wait for its index", "a linearizable read", [
        ("httpd/etcd/txn/evaluation.c", ".index_min = call->index,", ".index_min = 0,"),
    ]),
    ("the next window of a sorted range repeats a record", WRONG_RECORDS, [
        ("httpd/etcd/rpc/selection.c", "window_compare(&selection->window, record, last) > 0",
         "window_compare(&selection->window, record, last) >= 0"),
    ]),
    ("the versions of a key omit its deletes", "the versions of", [
        ("storaged/serve/scan/versions.c", "if (code || change->kind == WATCH_PUT) return code;",
         "if (code || change->revision) return code;"),
    ]),
    ("etcd's Snapshot loses the rest of a large part", "a snapshot is invalid", [
        ("httpd/etcd/snapshot.c", "return part->part_bytes > 0;", "return false;"),
    ]),
    ("the candidate with the fewest writes leads", "wins a campaign|a response has", [
        ("httpd/etcd/lock/queue.c", ".sort_target = ETCD_SORT_CREATE};", ".sort_target = ETCD_SORT_VERSION};"),
    ]),
    ("a former leader of an election seems to proclaim", "proclaims .* without effect", [
        ("httpd/etcd/lock/election.c", "if (response->succeeded) txn_answer_header", "if (response) txn_answer_header"),
    ]),
    ("a stream outlives its user's permission", "without a permission", [
        ("httpd/etcd/rpc/duplex.c", "!call_identify_again(request) || !is_permitted(duplex)",
         "!call_identify_again(request)"),
    ]),
    ("a user who may only write gets the previous value", "although it was refused|expects 403", [
        ("httpd/etcd/kv/check.c", "return error || !put->prev_kv ? error", "return error || put->key.length ? error"),
    ]),
]
