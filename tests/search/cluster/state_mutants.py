"""Bugs that leave the bytes and the state hash valid, and that a test of CI must find, mostly with store_verify.

The rows have the form of misses.py.
"""

VERIFY = "tests/unit/storaged/storaged_test_verify"

# What struct store derives from the file. In each mutant, one of them keeps its value from before the snapshot.
FACTS = ["keys", "state_hash", "has_leased_keys", "has_lease_clock", "has_owned_leases", "lease_id_max", "locks_index",
         "counts_versions", "compacted", "has_separate_origins", "has_tokens", "is_auth_enabled", "tokens_index",
         "admitted_token", "version_min", "names_expiry", "may_write_origins", "live_size", "mark_index"]

STATE_MUTANTS = [
    ("state: a deleted key stays in its lease", None,
     "tests/unit/storaged/storaged_test_lease_records", "test_lease_records_agree", [
         ("storaged/store/leases.c", "code = system_remove(apply->store, system_bytes(&member));", "(void)member;"),
     ]),
    ("state: an import does not count the keys of a lease", None, VERIFY, "test_records_survive_etcds_format", [
        ("storaged/etcd/import.c", "import->lease.keys_count++;", ""),
    ]),
    ("state: a salvage does not count the leases", None,
     "tests/system/damage/remedies.py", "Alone.test_page_of_leases_costs_only_those", [
         ("storaged/salvage/lease_records.c", "leases->count++;", ""),
     ]),
    ("state: the key of the shown hash is outdated after a snapshot", None, VERIFY, "test_facts_follow_a_snapshot", [
        ("storaged/store/store.c", "memtable_free(&store->memtable); store_forget_rights(store); *store = fresh;",
         "fresh.has_hash_key = store->has_hash_key; memcpy(fresh.hash_key, store->hash_key, 32); *store = fresh;"),
    ]),
    ("state: the clock is unknown after a snapshot", None, VERIFY, "test_facts_follow_a_snapshot", [
        ("storaged/store/store.c", "history_reset(store->history, store->applied_index);",
         "history_reset(store->history, store->applied_index); store->recorder.clock_ms *= !store->replacements;"),
    ]),
    ("state: the recent changes are outdated after a snapshot", None, VERIFY, "test_facts_follow_a_snapshot", [
        ("storaged/store/store.c", "history_reset(store->history, store->applied_index);", ""),
    ]),
    ("state: the keys are not counted for the quota after a snapshot", None,
     "tests/unit/storaged/storaged_test_quota", "test_a_snapshot_is_counted_again", [
         ("storaged/dispatch.c", "quota_start(&storaged->quota, storaged->quota.bytes);", ""),
     ]),
    *((f"state: {fact} is outdated after a snapshot", None, VERIFY, "test_facts_follow_a_snapshot", [
        ("storaged/store/store.c", "*store = fresh;",
         f"memcpy(&fresh.{fact}, &store->{fact}, sizeof(fresh.{fact})); *store = fresh;"),
    ]) for fact in FACTS),
]
