"""Deliberate bugs that give a client the response to another request, in the form of reverted_fixes.py.

They are built without assertions, and the seeds of CI must find each by a wrong response. If the daemons have
two guards against a bug, its mutant removes both.
"""

SCANS_FROM_1 = ("storaged/serve/scans.c", "scans->number_last = entropy_counter_start();", "")
SCANS_WITHOUT_OWNERS = ("storaged/serve/scans.c", "|| session->route.link != front))", "))")

# (name, pattern of the violation that counts, [(file, before, after)])
OWNERSHIP_MUTANTS = [
    ("two rounds of gets share the buffer of a reply", "a get of .* returns|is read as", [
        ("httpd/backend/reads/reads.c", "&& !reads->has_round &&", "&&"),
        ("httpd/backend/reads/reads.c", "|| list.left > batch->count)", ")"),
        ("httpd/backend/reads/reads.c", "struct buffer message;", "struct buffer message, reply;"),
        ("httpd/backend/reads/reads.c", "buffer_append(&batch->reply,", "buffer_append(&batch->reads->reply,"),
        ("httpd/backend/reads/reads.c",
         "struct buffer *reply = &batch->reply;",
         "struct buffer *reply = &batch->reply; *reply = batch->reads->reply; "
         "batch->reads->reply = (struct buffer){0};"),
    ]),
    ("a list continues with the scan of a later storaged", "a list returns", [
        ("httpd/backend/reads/parts.c",
         "&& parts->connection == upstream_connections(parts->front, UPSTREAM_STORAGED);", ";"),
        SCANS_FROM_1, SCANS_WITHOUT_OWNERS,
    ]),
    ("a range of etcd continues with the scan of a later storaged", "a list returns", [
        ("httpd/backend/reads/views.c", "&& slot->connection == upstream_connections(front, UPSTREAM_STORAGED);", ";"),
        SCANS_FROM_1, SCANS_WITHOUT_OWNERS,
    ]),
    ("a slot is free before the front end has read its reply", "a get of .* returns|is read as|a list returns", [
        ("common/bus/bus_slots.c", "writer->generations[writer->lent] = ++writer", "++writer"),
        ("common/bus/bus_slots.c", "!has_generation(slots, slot, generation) ||", ""),
    ]),
    ("a call has the id of an earlier one in its slot", "is acknowledged at", [
        ("common/bus/bus_client.c",
         "call->correlation = ++client->correlation_last;",
         "call->correlation = 1 + (uint64_t)(call - client->calls);"),
        ("httpd/backend/writes/writes.c", "|| list.left > batch->count)", ")"),
    ]),
]
