"""Deliberate bugs in the removal of dead members, in the form of durability_mutants.py. CI's seeds must find them."""

SHRUNK = "has shrunk|removed without a replacement"

# (name, pattern of the violation that counts, [(file, before, after)])
MEMBER_MUTANTS: list[tuple[str, str, list[tuple[str, str, str]]]] = [
    ("a dead member is removed without a replacement", SHRUNK, [
        ("raftd/members/removal.c",
         "if (is_replaced(membership, i)) {", "if (is_replaced(membership, i) || dead) {"),
    ]),
    ("one new node replaces two dead members", SHRUNK, [
        ("raftd/disk/membership.c", "&= (member_set)~voters;", "&= (member_set)(voters | ~voters);"),
    ]),
    ("a dead member that has returned keeps its replacement", SHRUNK, [
        ("raftd/members/dead_members.c", "if (forget_returned(changes))", "if (!changes && forget_returned(changes))"),
    ]),
    ("a new node replaces a dead member only under the same leader", "stays after its replacement", [
        ("raftd/members/dead_members.c", "(has_replied && !changes_is_silent(changes, progress) &&"
         " peers_counters(changes->options.peers, progress->member).is_connected);",
         "(!changes_is_silent(changes, progress) && (has_replied || position < 99));"),
    ]),
]
