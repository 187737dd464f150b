"""Deliberate bugs in the removal of dead members, in the form of durability_mutants.py. CI's seeds must find them."""

SHRUNK = "has shrunk|removed without a replacement"

# (name, pattern of the violation that counts, [(file, before, after)])
MEMBER_MUTANTS: list[tuple[str, str, list[tuple[str, str, str]]]] = [
    ("a dead member is removed without a replacement", SHRUNK, [
        ("raftd/members/removal.c", "if (unreplaced == none) return;",
         "if (unreplaced != none) { *ret_removal = (struct removal){REMOVAL_REMOVE, unreplaced}; }"
         " if (membership->count) return;"),
    ]),
    ("one new node replaces two dead members", SHRUNK, [
        ("raftd/members/changes.c", "changed->servers[heir].traits.is_spare = false;", ""),
    ]),
    ("a new node votes while a member is silent", "endangers the quorum", [
        ("raftd/members/dead_members.c", "? removal_holders(membership) : 0;", "? 0 * membership->count : 0;"),
    ]),
    ("a new node replaces the member that died last", "has been silent longest", [
        ("raftd/members/removal.c", "contacts->reached_ms[i] < contacts->reached_ms[found]",
         "contacts->reached_ms[i] > contacts->reached_ms[found]"),
    ]),
    ("a member with a new disk takes the place of a dead one", SHRUNK, [
        ("raftd/members/edits.c", "membership->numbers[position] = number;",
         "membership->numbers[position] = number; server.traits.is_spare = !server.traits.stays_learner &&"
         " membership->version_min >= MEMBERSHIP_SPARES_SINCE;"),
    ]),
]
