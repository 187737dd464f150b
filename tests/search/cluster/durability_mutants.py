"""Deliberate bugs that lose data in a power loss, in the form of reverted_fixes.py. The seeds of CI must find them."""

LOST_WRITE = "applies another change|lost_entries|data_lost|foreign_data|no fault has damaged|log_damaged"
LOST_STORE = "older than the first entry|foreign_data"

# (name, pattern of the violation that counts, [(file, before, after)])
DURABILITY_MUTANTS = [
    ("entries that wait for the writer count as durable", LOST_WRITE, [
        ("raftd/disk/log_write.c",
         "log->options.context, log->durable_index, last_term);",
         "log->options.context, log->last_index, log->last_term);"),
    ]),
    ("run/applied is no proof of a lost write", "lost_entries|entries_lost", [
        ("raftd/disk/log_load.c", "code = log_check_proven(log, error);", "(void)log_check_proven;"),
    ]),
    ("the name of an installed snapshot is not synced", LOST_STORE, [
        ("storaged/tree/bulk.c", 'code = file_code_of_sync(file_sync_name("bulk.directory.sync", bulk->path));', ""),
    ]),
    ("the log is compacted beyond the checkpoint", LOST_STORE, [
        ("raftd/replication/feed.c",
         "consensus_on_store_durable(feed->options.consensus, durable_index);",
         "consensus_on_store_durable(feed->options.consensus, applied_index);"),
    ]),
    ("the log is compacted without a checkpoint", LOST_STORE, [
        ("raftd/replication/feed.c",
         "consensus_on_store_durable(feed->options.consensus, durable_index); }",
         "} consensus_on_store_durable(feed->options.consensus, applied_index);"),
    ]),
]
