#include "proto/status/nodes.h"

#include "proto/format_table.h"

const char *const node_daemon_names[NODE_DAEMONS] = {
    [NODE_HTTPD] = "httpd",
    [NODE_ETCDD] = "etcdd",
    [NODE_RAFTD] = "raftd",
    [NODE_STORAGED] = "storaged",
};
_Static_assert(NODE_DAEMONS == 4 && NODE_DAEMONS < NODE_DAEMONS_MAX, "each daemon has a name");

/* An array of numbers. */
#define NUMBERS(type, name)                                                                        \
    FORMAT_ROW(type, name, .kind = FORMAT_BYTES, .bytes = sizeof(FORMAT_MEMBER(type, name)))

const struct format node_sample_format = {
    sizeof(struct node_sample),
    MEMBERS(MEMBER(node_sample, server), MEMBER(node_sample, time_ms), MEMBER(node_sample, version),
            NUMBERS(node_sample, answers), MEMBER(node_sample, errors),
            NUMBERS(node_sample, read_buckets), NUMBERS(node_sample, write_buckets),
            MEMBER(node_sample, connections), MEMBER(node_sample, watches),
            NUMBERS(node_sample, restarts), NUMBERS(node_sample, memory_bytes),
            MEMBER(node_sample, memory_limit_bytes), NUMBERS(node_sample, cpu_us),
            MEMBER(node_sample, disk_free_bytes), MEMBER(node_sample, disk_bytes),
            MEMBER(node_sample, keys), MEMBER(node_sample, file_bytes),
            MEMBER(node_sample, clock_ms), MEMBER(node_sample, applied_index),
            MEMBER(node_sample, last_log_index), MEMBER(node_sample, log_bytes),
            MEMBER(node_sample, syncs), MEMBER(node_sample, sync_us),
            MEMBER(node_sample, entries_written), MEMBER(node_sample, lag_entries),
            MEMBER(node_sample, lag_ms), MEMBER(node_sample, health),
            MEMBER(node_sample, is_installing), MEMBER(node_sample, is_leader),
            NUMBERS(node_sample, started_ms))};

const struct format node_samples_format = {0, NO_MEMBERS, .record = &node_sample_format};

const struct format nodes_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT64_MAX))};

const struct format nodes_ok_format = {
    sizeof(struct nodes_head),
    MEMBERS(MEMBER(nodes_head, time_ms), BLOB(nodes_head, status, 0, 65536),
            NUMBERS(nodes_head, conditions), SNAPSHOT_PROGRESS_ROWS(nodes_head, snapshot.)),
    .record = &node_sample_format};
