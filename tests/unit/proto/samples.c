#include "tests/unit/proto/samples.h"

#include "tests/support/lib/message_formats.h"

#define TEXT_AT(text) ((const uint8_t *)(text))
#define TEXT(text) TEXT_AT(text), sizeof(text) - 1
#define NUMBER(number)                                                                             \
    &(const uint64_t)                                                                              \
    {                                                                                              \
        number                                                                                     \
    }
#define HEAD(type, ...) &(const struct type)__VA_ARGS__
#define RECORDS(type, ...)                                                                         \
    (const struct type[]) __VA_ARGS__,                                                             \
        sizeof((const struct type[])__VA_ARGS__) / sizeof(struct type)

/* PUT k=vv if the revision is 7. */
#define COMMAND_BYTES                                                                              \
    TEXT_AT("\x01\x01\x07\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x6b\x02\x00\x00\x00\x76"     \
            "\x76")
/* One waiting_call: of the front end 7, with the correlation 9, for the entry 5. */
#define WAITING_CALLS_BYTES                                                                        \
    TEXT_AT("\x01\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x09\x00\x00\x00\x00\x00\x00\x00\x05" \
            "\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00")
/* A token with the id "ci". */
#define TOKEN_BYTES                                                                                \
    TEXT_AT("\x01\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00" \
            "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x04\x02\x00\x00\x00\x63\x69\x02\x00\x00" \
            "\x00\x01\x00\x00\x00\x00\x02\x02\x00\x00\x00\x61\x2f")
/* The records k=vv and l, with their checksum. */
#define CHUNK_BYTES                                                                                \
    TEXT_AT("\x64\x11\x42\x47\x02\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x6b" \
            "\x02\x00\x00\x00\x76\x76\x08\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x6c\x00\x00" \
            "\x00\x00")

#define SCAN_OPEN_GOLDEN                                                                           \
    "0500000000000000b80b000003070000000000000004000000000000000100000061010000006200000000"       \
    "01000600010000002f01000000730000000000000000000200000000000000010300000000000000040000"       \
    "0000000000050000000000090000000000000101"
#define STORE_STATUS_GOLDEN                                                                        \
    "0000000000000100000000000000020000000000000007000000000000000100000000000000030000000000"     \
    "000000100000000000000500000000000000060000000000000008000000000000000900000000000000aa00"     \
    "00000000000000000000000000bb010500000000000000060000000000000001000000780100000000000000"     \
    "0200000000000000030000000000000001000000000000000200000000000000030000000000000004000000"     \
    "0000000005000000000000000600000000000000"                                                     \
    "0a000000000000000b000000000000000c0000000000000001010d00000000000000"

#define NODE_SAMPLE                                                                                \
    {                                                                                              \
        .server = 1, .time_ms = 2, .version = "0.3.0", .answers = {3, 4, 5, 6, 7}, .errors = 8,    \
        .read_buckets = {9, [14] = 10}, .write_buckets = {11, [14] = 12}, .connections = 13,       \
        .watches = 14, .restarts = {15, 16, 17, 18}, .memory_bytes = {19, 20, 21, 22},             \
        .cpu_us = {23, 24, 25, 26}, .disk_free_bytes = 27, .disk_bytes = 28, .keys = 29,           \
        .file_bytes = 30, .clock_ms = 31, .applied_index = 32, .last_log_index = 33,               \
        .log_bytes = 34, .syncs = 35, .sync_us = 36, .entries_written = 37, .lag_entries = 38,     \
        .lag_ms = 39, .health = 15, .is_installing = true, .is_leader = true, .started_ms = {      \
            40,                                                                                    \
            41,                                                                                    \
            42,                                                                                    \
            43                                                                                     \
        }                                                                                          \
    }
#define NODE_SAMPLE_GOLDEN                                                                         \
    "01020000000000000005000000302e332e3003000000000000000400000000000000050000000000"             \
    "00000600000000000000070000000000000008000000000000000900000000000000000000000000"             \
    "00000000000000000000000000000000000000000000000000000000000000000000000000000000"             \
    "00000000000000000000000000000000000000000000000000000000000000000000000000000000"             \
    "0000000000000000000000000000000000000a000000000000000b00000000000000000000000000"             \
    "00000000000000000000000000000000000000000000000000000000000000000000000000000000"             \
    "00000000000000000000000000000000000000000000000000000000000000000000000000000000"             \
    "0000000000000000000000000000000000000c000000000000000d000000000000000e0000000000"             \
    "00000f00000000000000100000000000000011000000000000001200000000000000000000000000"             \
    "00000000000000000000000000000000000000000000000000001300000000000000140000000000"             \
    "00001500000000000000160000000000000000000000000000000000000000000000000000000000"             \
    "000000000000000000001700000000000000180000000000000019000000000000001a0000000000"             \
    "000000000000000000000000000000000000000000000000000000000000000000001b0000000000"             \
    "00001c000000000000001d000000000000001e000000000000001f00000000000000200000000000"             \
    "00002100000000000000220000000000000023000000000000002400000000000000250000000000"             \
    "0000260000000000000027000000000000000f000101280000000000000029000000000000002a00"             \
    "0000000000002b000000000000000000000000000000000000000000000000000000000000000000"             \
    "000000000000"

#define RAFT_STATUS_GOLDEN                                                                         \
    "020000006e310400000030306666030200000000000000020000006e3103000000683a310100000075030000"     \
    "0000000000040000000000000002000000000000000400000000000000040000000000000003000000000000"     \
    "0000000000000000000000000000000000000000000000000001000000000000000500000000000000060000"     \
    "0000000000070000000000000008000000000000000900000000000000010b00000000000000030300000077"     \
    "6879010c000000000000000d0000000000000000000000000000000000000000000000000000000000000000"     \
    "0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000"     \
    "0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000"     \
    "00000000000000000000000000000000000000000000000e0000000000000001000000000000000200000000"     \
    "0000000300000000000000040000000000000005000000000000000600000000000000070000000000000004"     \
    "000000636f64650001"                                                                           \
    "1300000000000000"                                                                             \
    "1400000000000000"
#define STATUS_MEMBERS_GOLDEN                                                                      \
    "01000000020000006e3103000000683a3101000000750101000a000000000000000b00"                       \
    "0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000"     \
    "00000500000000000000060001000f0000000000000010000000000000001100000000000000000000000000"     \
    "0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000"     \
    "0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000"     \
    "0000000000000000000000000000000000000000000000000000000000000000000000000000000000001200"     \
    "000000000000"
#define NODES_HEAD_GOLDEN                                                                          \
    "e9030000000000000100000073"                                                                   \
    "0200000000000000000000000000000000000000000000000000000000000000"                             \
    "0000000000000000000000000000000000000000000000000000000000000000"
#define PROGRESS_SAMPLE                                                                            \
    {                                                                                              \
        SNAPSHOT_KEYS, "n2", 1, 2, 3, 4, 5                                                         \
    }
#define PROGRESS_GOLDEN                                                                            \
    "01020000006e32"                                                                               \
    "01000000000000000200000000000000030000000000000004000000000000000500000000000000"

const struct sample samples[] = {
    {PROTO_HELLO,
     HEAD(hello, {.version_min = 3,
                  .version_max = 4,
                  .role = PROTO_ROLE_HTTPD,
                  .boot_epoch = 0x1122334455667788,
                  .node_id = "node1"}),
     NULL, 0, "03000400038877665544332211050000006e6f646531"},
    {PROTO_WELCOME,
     HEAD(hello, {.version_min = 3,
                  .version_max = 4,
                  .role = PROTO_ROLE_HTTPD,
                  .boot_epoch = 0x1122334455667788,
                  .node_id = "node1"}),
     NULL, 0, "03000400038877665544332211050000006e6f646531"},
    {PROTO_REFUSED, HEAD(refusal, {PROTO_STATUS_STALE_EPOCH, "gone"}), NULL, 0,
     "0e0004000000676f6e65"},
    {PROTO_SLOTS, HEAD(slots_message, {7, 8, 2u << 20}), NULL, 0, "07000000000000000800002000"},
    {PROTO_IN_SLOT, HEAD(in_slot, {8, 1, PROTO_READ_OK, 65536}), NULL, 0,
     "080000000000000001230000000100"},
    {PROTO_SLOTS_READ, NUMBER(8), NULL, 0, "0800000000000000"},
    {PROTO_PROPOSE, NULL,
     RECORDS(propose_record, {{.command = COMMAND_BYTES, .command_bytes = 21},
                              {.may_use_reserve = true, .command = TEXT_AT("")}}),
     "02000000001500000001010700000000000000010000006b0200000076760100000000"},
    {PROTO_PROPOSE_SINCE, HEAD(propose_head, {6, true}),
     RECORDS(propose_record, {{.command = TEXT_AT("\16"), .command_bytes = 1}}),
     "0600010100000000010000000e"},
    {PROTO_RESULT, HEAD(result_head, {{.id = "n1", .raft_address = "h:1", .http_url = "u"}}),
     RECORDS(result_record, {{PROTO_STATUS_NOT_LEADER, 9, TEXT("r")}}),
     "020000006e3103000000683a31010000007501000000050009000000000000000100000072"},
    {PROTO_READ_INDEX, NULL, NULL, 0, ""},
    {PROTO_READ_INDEX_OK,
     HEAD(read_index_reply,
          {.index = 12, .hint = {.id = "n1", .raft_address = "h:1", .http_url = "u"}}),
     NULL, 0, "00000c00000000000000020000006e3103000000683a310100000075"},
    {PROTO_RAFT_STATUS, HEAD(status_request, {.wants_metrics = true}), NULL, 0, "0100"},
    {PROTO_RAFT_STATUS_OK,
     HEAD(raft_status, {.node_id = "n1",
                        .cluster_id = "00ff",
                        .state = RAFT_STATE_LEADER,
                        .term = 2,
                        .leader = {.id = "n1", .raft_address = "h:1", .http_url = "u"},
                        .first_log_index = 3,
                        .last_log_index = 4,
                        .last_log_term = 2,
                        .commit_index = 4,
                        .applied_index = 4,
                        .durable_index = 3,
                        .configuration_index = 1,
                        .log_bytes = 5,
                        .syncs = 6,
                        .entries_written = 7,
                        .diverged_index = 8,
                        .state_differences = 9,
                        .storaged_up = true,
                        .instance = 11,
                        .availability = {AVAILABILITY_MEMBER, {"code", "why"}, .is_behind = true},
                        .is_empty = true,
                        .scrubbed_ms = 19,
                        .repairs = 20,
                        .snapshot = PROGRESS_SAMPLE,
                        .metrics = {12, {{13}, 14}, 7},
                        .process = {1, 2, 3, 4, 5, 6}}),
     RECORDS(status_member, {{{.id = "n1",
                               .raft_address = "h:1",
                               .http_url = "u",
                               .voter = true,
                               .traits = {5, 6, true, false}},
                              {.connected = true,
                               .incompatible = true,
                               .match_index = 10,
                               .silence_ms = 11,
                               .bytes_sent = 15,
                               .bytes_received = 16,
                               .round_trips = {{17}, 18}}}}),
     RAFT_STATUS_GOLDEN PROGRESS_GOLDEN STATUS_MEMBERS_GOLDEN "01"},
    {PROTO_MEMBER_EDIT, HEAD(member_edit, {MEMBER_ADD, 5, "n", "h:2", false, true}), NULL, 0,
     "010500000000000000010000006e03000000683a320001"},
    {PROTO_ETCD_PORT, NUMBER(2379), NULL, 0, "4b09000000000000"},
    {PROTO_MEMBER_LIST, NULL, NULL, 0, ""},
    {PROTO_MEMBER_LIST_OK, HEAD(member_list, {"n1,n2"}), NULL, 0, "050000006e312c6e32"},
    {PROTO_JOIN, HEAD(join, {.id = "n2", .raft_address = "h:2"}), NULL, 0,
     "020000006e3203000000683a32"},
    {PROTO_REMOVE, HEAD(member_name, {"n2"}), NULL, 0, "020000006e32"},
    {PROTO_TRANSFER, HEAD(member_name, {""}), NULL, 0, "00000000"},
    {PROTO_RESET_CLOCK, NULL, NULL, 0, ""},
    {PROTO_MEMBERS_OK,
     HEAD(members_reply, {.status = PROTO_STATUS_UNREACHABLE,
                          .hint = {.id = "n1", .raft_address = "h:1", .http_url = "u"},
                          .reason = "no way"}),
     NULL, 0, "1100020000006e3103000000683a310100000075060000006e6f20776179"},
    {PROTO_AVAILABILITY, HEAD(availability_call, {3, true}), NULL, 0, "030000000000000001"},
    {PROTO_AVAILABILITY_OK,
     HEAD(availability_reply, {.version = 4,
                               .state = {AVAILABILITY_WAITING, {"code", "why"}, .has_doubt = true},
                               .proofs = {32, "hash of a proof"},
                               .ailment = {"ill", "how"},
                               .others = OTHERS_MAY_SERVE,
                               .conditions = IS(disk_full)}),
     NULL, 0,
     "040000000000000001030000007768792000000068617368206f6620612070726f6f66000000000000000000"
     "000000000000000004000000636f64650103000000696c6c03000000686f770200080000"},
    {PROTO_LEASE, HEAD(lease_request, {.action = LEASE_RENEW, .id = 1024}), NULL, 0,
     "010004000000000000000000000000000000000000"},
    {PROTO_LEASE_OK, HEAD(lease_reply, {.ttl_ms = 5000, .remaining_ms = 4000, .keys_count = 2}),
     RECORDS(lease_key, {{TEXT("a")}, {TEXT("bc")}}),
     "00008813000000000000a00f00000000000000000000000000000200000002000000010000006102000000"
     "6263"},
    {PROTO_LEASE_LIST,
     HEAD(lease_list, {.is_of_locks = true,
                       .count_max = 10,
                       .prefix = "jo",
                       .prefix_bytes = 2,
                       .after = "job",
                       .after_bytes = 3}),
     NULL, 0, "010a0000000000000000000000020000006a6f030000006a6f62"},
    {PROTO_LEASE_LISTED, HEAD(lease_listed_head, {.more = true}),
     RECORDS(listed_lease,
             {{1024, 5000, 4000, 3, 0, TEXT("jobs"), TEXT("ann")}, {2048, 5000, 5000}}),
     "0000010200000000040000000000008813000000000000a00f000000000000030000000000000000000000"
     "040000006a6f627303000000616e6e00080000000000008813000000000000881300000000000000000000"
     "00000000000000000000000000000000"},
    {PROTO_APPLY, HEAD(apply_head, {5}),
     RECORDS(apply_entry, {{3, ENTRY_COMMAND, TEXT("d")}, {4, ENTRY_CLOCK, TEXT("")}}),
     "050000000000000002000000030000000000000001010000006404000000000000000200000000"},
    {PROTO_APPLIED,
     HEAD(applied_head, {.applied_index = 6,
                         .durable_index = 4,
                         .state_hash = {0xaa},
                         .mark_index = 5,
                         .mark_hash = {[15] = 0xbb}}),
     RECORDS(applied_result, {{TEXT("\0\0\5\0\0\0\0\0\0\0\1")}, {TEXT("")}}),
     "0000060000000000000004000000000000000000aa00000000000000000000000000000005000000000000"
     "00000000000000000000000000000000bb020000000b000000000005000000000000000100000000"},
    {PROTO_APPLY_AND_ANSWER, HEAD(apply_and_answer_head, {5, WAITING_CALLS_BYTES, 32}),
     RECORDS(apply_entry, {{3, ENTRY_COMMAND, TEXT("d")}}),
     "05000000000000002000000001000000070000000000000009000000000000000500000000000000010000"
     "00010000000300000000000000010100000064"},
    {PROTO_APPLIED_AND_ANSWERED,
     HEAD(applied_and_answered_head, {.applied = {.applied_index = 6,
                                                  .durable_index = 4,
                                                  .state_hash = {0xaa},
                                                  .mark_index = 5,
                                                  .mark_hash = {[15] = 0xbb}},
                                      .answered_index = 5}),
     RECORDS(applied_result, {{TEXT("r")}, {TEXT("")}}),
     "0000060000000000000004000000000000000000aa00000000000000000000000000000005000000000000"
     "00000000000000000000000000000000bb050000000000000002000000010000007200000000"},
    {PROTO_CALL_RESULT, HEAD(call_result, {9, TEXT("result")}), NULL, 0,
     "0900000000000000726573756c74"},
    {PROTO_READ, HEAD(read_head, {5, 3000, true, true}), RECORDS(read_key, {{TEXT("key"), 4}}),
     "0500000000000000b80b0000010101000000030000006b65790400000000000000"},
    {PROTO_READ_OK, HEAD(read_ok_head, {6, true}),
     RECORDS(read_record,
             {{PROTO_STATUS_OK, 5, TEXT("val"), {3, 2, 1}}, {PROTO_STATUS_NOT_FOUND, 0, TEXT("")}}),
     "06000000000000000102000000000005000000000000000300000076616c0300000000000000020000000000"
     "00000100000000000000010000000000000000000000000000000000000000000000000000000000000000"
     "0000000000"},
    {PROTO_STORE_STATUS, HEAD(status_request, {.omits_hash = true}), NULL, 0, "0001"},
    {PROTO_STORE_STATUS_OK,
     HEAD(store_status, {.applied_index = 1,
                         .applied_term = 2,
                         .clock_ms = 7,
                         .durable_index = 1,
                         .keys = 3,
                         .file_bytes = 4096,
                         .dirty_bytes = 5,
                         .checkpoints = 6,
                         .history_bytes = 8,
                         .oldest_revision = 9,
                         .oldest_ms = 13,
                         .state_hash = {0xaa, [15] = 0xbb},
                         .archive = {true, 5, 6, "x"},
                         .history = {1, 2, 3, 4},
                         .free_bytes = 10,
                         .scrub_percent = 14,
                         .quota = {11, 12, true, true},
                         .process = {1, 2, 3, 4, 5, 6}}),
     NULL, 0, STORE_STATUS_GOLDEN "04000000000000000e"},
    {PROTO_SNAPSHOT_OPEN, HEAD(snapshot_open, {1000}), NULL, 0, "e8030000"},
    {PROTO_SNAPSHOT_OPENED,
     HEAD(snapshot_opened, {.view = 1,
                            .index = 2,
                            .term = 3,
                            .keys = 4,
                            .state_hash = {0xaa, [15] = 0xbb},
                            .configuration = TEXT_AT("c"),
                            .configuration_bytes = 1}),
     NULL, 0,
     "00000100000000000000020000000000000003000000000000000400000000000000aa0000000000000000"
     "000000000000bb0100000063"},
    {PROTO_SNAPSHOT_READ, HEAD(snapshot_read, {1, 2}), NULL, 0, "010000000000000002000000"},
    {PROTO_SNAPSHOT_CHUNK, HEAD(snapshot_part, {PROTO_STATUS_OK, true, CHUNK_BYTES, 44}), NULL, 0,
     "00000164114247020000000700000000000000010000006b0200000076760800000000000000010000006c"
     "00000000"},
    {PROTO_SNAPSHOT_CLOSE, NUMBER(1), NULL, 0, "0100000000000000"},
    {PROTO_SNAPSHOT_CLOSED, NULL, NULL, 0, ""},
    {PROTO_INSTALL_BEGIN, HEAD(install_begin, {2, 3}), NULL, 0, "02000000000000000300000000000000"},
    {PROTO_INSTALL_CHUNK, HEAD(install_chunk, {5, CHUNK_BYTES, 44}), NULL, 0,
     "0500000064114247020000000700000000000000010000006b020000007676080000000000000001000000"
     "6c00000000"},
    {PROTO_INSTALL_END,
     HEAD(install_end, {.index = 2,
                        .term = 3,
                        .keys = 4,
                        .state_hash = {0xaa, [15] = 0xbb},
                        .configuration = TEXT_AT("c"),
                        .configuration_bytes = 1}),
     NULL, 0,
     "020000000000000003000000000000000400000000000000aa0000000000000000000000000000bb010000"
     "0063"},
    {PROTO_INSTALL_OK, HEAD(install_reply, {PROTO_STATUS_REFUSED, "no"}), NULL, 0,
     "1000020000006e6f"},
    {PROTO_INVITE, HEAD(invite, {.cluster_id = {1, [15] = 2}, .number = 3, .node_id = "n2"}), NULL,
     0, "010000000000000000000000000000020300000000000000000000000000000000020000006e32"},
    {PROTO_INVITED,
     HEAD(invited, {.status = PROTO_STATUS_REFUSED,
                    .reason = "no",
                    .number = 3,
                    .node_id = "n2",
                    .http_url = "u"}),
     NULL, 0, "1000020000006e6f0300000000000000020000006e320100000075"},
    {PROTO_RAFT, NULL,
     RECORDS(raft_message, {{.type = 6,
                             .from = 1,
                             .to = 2,
                             .term = 3,
                             .index = 4,
                             .log_term = 5,
                             .rejected = 6,
                             .commit = 7,
                             .round = 8,
                             .ok = true,
                             .transfer = true}}),
     "01000000060100000000000000020000000000000003000000000000000400000000000000050000000000"
     "0000060000000000000007000000000000000800000000000000000000000101"},
    {PROTO_ENTRIES,
     HEAD(raft_message, {.type = 6,
                         .from = 1,
                         .to = 2,
                         .term = 3,
                         .index = 4,
                         .log_term = 5,
                         .rejected = 6,
                         .commit = 7,
                         .round = 8,
                         .count = 1,
                         .ok = true,
                         .transfer = true}),
     RECORDS(apply_entry, {{3, ENTRY_COMMAND, TEXT("d")}}),
     "06010000000000000002000000000000000300000000000000040000000000000005000000000000000600"
     "00000000000007000000000000000800000000000000010000000101010000000300000000000000010100"
     "000064"},
    {PROTO_SNAPSHOT_BEGIN_TO, HEAD(snapshot_begin, {2, 3, 4}), NULL, 0,
     "020000000000000003000000000000000400000000000000"},
    {PROTO_SNAPSHOT_CHUNK_TO, HEAD(install_chunk, {5, CHUNK_BYTES, 44}), NULL, 0,
     "0500000064114247020000000700000000000000010000006b020000007676080000000000000001000000"
     "6c00000000"},
    {PROTO_SNAPSHOT_END_TO,
     HEAD(install_end, {.index = 2,
                        .term = 3,
                        .keys = 4,
                        .state_hash = {0xaa, [15] = 0xbb},
                        .configuration = TEXT_AT("c"),
                        .configuration_bytes = 1}),
     NULL, 0,
     "020000000000000003000000000000000400000000000000aa0000000000000000000000000000bb010000"
     "0063"},
    {PROTO_SNAPSHOT_TAKEN, HEAD(install_reply, {PROTO_STATUS_REFUSED, "no"}), NULL, 0,
     "1000020000006e6f"},
    {PROTO_PING, NULL, NULL, 0, ""},
    {PROTO_PONG, NULL, NULL, 0, ""},
    {PROTO_REPORT, HEAD(peer_state, {0, 1, {0xaa}, 2, {[15] = 0xbb}, IS(state_differs), 3}), NULL,
     0,
     "00000100000000000000aa0000000000000000000000000000000200000000000000000000000000000000"
     "000000000000bb800000000300000000000000"},
    {PROTO_SNAPSHOT_PROGRESS, HEAD(snapshot_progress, PROGRESS_SAMPLE), NULL, 0, PROGRESS_GOLDEN},
    {PROTO_DIVERGED, NUMBER(9), NULL, 0, "0900000000000000"},
    {PROTO_REMOVED, HEAD(peer_removed, {2, 9}), NULL, 0, "02000000000000000900000000000000"},
    {PROTO_FORWARD, HEAD(peer_forward, {PROTO_REMOVE, 3, TEXT("\2\0\0\0n2")}), NULL, 0,
     "17000300000000000000020000006e32"},
    {PROTO_RETURNED, HEAD(peer_forward, {PROTO_REMOVE, 0, TEXT("\2\0\0\0n2")}), NULL, 0,
     "17000000000000000000020000006e32"},
    {PROTO_MOVED, HEAD(peer_moved, {"n2", "h:1"}), NULL, 0, "020000006e3203000000683a31"},
    {PROTO_CLOCK, NUMBER(0x0102030405060708), NULL, 0, "0807060504030201"},
    {PROTO_SCAN_OPEN,
     HEAD(scan_open, {.index_min = 5,
                      .wait_ms = 3000,
                      .flags = SCAN_REVERSE | SCAN_KEYS_ONLY,
                      .keys_max = 7,
                      .at = 4,
                      .start = TEXT_AT("a"),
                      .start_bytes = 1,
                      .end = TEXT_AT("b"),
                      .end_bytes = 1,
                      .is_time = true,
                      .delimiter_from = 6,
                      .delimiter = TEXT_AT("/"),
                      .delimiter_bytes = 1,
                      .search = TEXT_AT("s"),
                      .search_bytes = 1,
                      .scan = 2,
                      .shows_compacted = true,
                      .sizes_only = true,
                      .entry = {3, 4, 5},
                      .usage = {.rows_max = 9, .with_colons = true, .keeps_folders = true}}),
     NULL, 0, SCAN_OPEN_GOLDEN "01"},
    {PROTO_SCAN_CHUNK,
     HEAD(scan_chunk_head, {.scan = 1, .index = 9, .oldest = 4, .keys = 3, .more = true}),
     RECORDS(scan_record, {{.revision = 8,
                            .key = TEXT_AT("k"),
                            .key_bytes = 1,
                            .value = TEXT_AT("vv"),
                            .value_bytes = 2,
                            .lineage = {3, 2, 1},
                            .author = TEXT_AT("admin"),
                            .author_bytes = 5},
                           {.revision = 8,
                            .deletion = WATCH_DELETE,
                            .time_ms = 10,
                            .key = TEXT_AT("k"),
                            .key_bytes = 1}}),
     "00000100000000000000090000000000000004000000000000000300000000000000010200000008000000"
     "00000000000000000000000000010000006b02000000767603000000000000000200000000000000010000"
     "00000000000500000061646d696e0800000000000000020a00000000000000010000006b00000000000000"
     "00000000000000000000000000000000000000000000000000"},
    {PROTO_SCAN_NEXT, HEAD(scan_next, {1, 2, true}), NULL, 0, "01000000000000000200000001"},
    {PROTO_SCAN_CLOSE, NUMBER(1), NULL, 0, "0100000000000000"},
    {PROTO_SCAN_CLOSED, NULL, NULL, 0, ""},
    {PROTO_WATCH,
     HEAD(watch, {.from = 5,
                  .skip = 2,
                  .filter = WATCH_PREFIX,
                  .with_replaced = true,
                  .wait_ms = 3000,
                  .bytes_soft = 65536,
                  .key = TEXT_AT("a"),
                  .key_bytes = 1,
                  .end = TEXT_AT("b"),
                  .end_bytes = 1,
                  .with_lineage = true,
                  .with_authors = true}),
     NULL, 0, "0500000000000000020000000201b80b00000000010001000000610100000062010001"},
    {PROTO_WATCH_OK, HEAD(watch_head, {.oldest = 2, .applied = 9, .next = 8, .next_skip = 1}),
     RECORDS(watch_change, {{.index = 7,
                             .ordinal = 3,
                             .kind = WATCH_PUT,
                             .key = TEXT_AT("k"),
                             .key_bytes = 1,
                             .value = TEXT_AT("vv"),
                             .value_bytes = 2,
                             .lineage = {3, 2, 1},
                             .author = TEXT_AT("admin"),
                             .author_bytes = 5},
                            {.index = 7,
                             .kind = WATCH_DELETE,
                             .time_ms = 10,
                             .replaced_revision = 6,
                             .replaced_lineage = {6, 1, 4},
                             .key = TEXT_AT("k"),
                             .key_bytes = 1,
                             .replaced_value = TEXT_AT("old"),
                             .replaced_value_bytes = 3}}),
     "00000200000000000000090000000000000008000000000000000100000002000000070000000000000003"
     "0000000100000000000000000000000000000000010000006b020000007676000000000300000000000000"
     "02000000000000000100000000000000000000000000000000000000000000000000000000000000050000"
     "0061646d696e070000"
     "000000000000000000020a000000000000000600000000000000010000006b00000000030000006f6c6400"
     "00000000000000000000000000000000000000000000000600000000000000010000000000000004000000"
     "0000000000000000"},
    {PROTO_LEASE_USE, HEAD(lease_use, {3, 9, {.id = 1024, .lock = "job", .lock_bytes = 3}}), NULL,
     0, "030000000000000009000000000000000000040000000000000000000000000000030000006a6f62"},
    {PROTO_LEASE_USED, HEAD(lease_reply, {.ttl_ms = 5000, .remaining_ms = 4000, .keys_count = 2}),
     RECORDS(lease_key, {{TEXT("a")}, {TEXT("bc")}}),
     "00008813000000000000a00f00000000000000000000000000000200000002000000010000006102000000"
     "6263"},
    {PROTO_LEASE_LIST_USE,
     HEAD(lease_list_use, {3,
                           9,
                           {.is_of_locks = true,
                            .count_max = 10,
                            .prefix = "jo",
                            .prefix_bytes = 2,
                            .after = "job",
                            .after_bytes = 3}}),
     NULL, 0,
     "03000000000000000900000000000000010a0000000000000000000000020000006a6f030000006a6f62"},
    {PROTO_LEASE_LIST_USED, HEAD(lease_listed_head, {.more = true}),
     RECORDS(listed_lease,
             {{1024, 5000, 4000, 3, 0, TEXT("jobs"), TEXT("ann")}, {2048, 5000, 5000}}),
     "0000010200000000040000000000008813000000000000a00f000000000000030000000000000000000000"
     "040000006a6f627303000000616e6e00080000000000008813000000000000881300000000000000000000"
     "00000000000000000000000000000000"},
    {PROTO_RENEW, HEAD(renew_head, {true}), RECORDS(renew_record, {{1024, 7}}),
     "010100000000040000000000000700000000000000"},
    {PROTO_RENEWED, HEAD(renewed_head, {0}), RECORDS(renewed_record, {{1, 5000, 9, 2}}),
     "00000100000001008813000000000000090000000000000002000000"},
    {PROTO_RENEW_USE, HEAD(renew_use, {3, 9, TEXT("\0\0\0\0\0")}), NULL, 0,
     "030000000000000009000000000000000000000000"},
    {PROTO_RENEW_KEYS, HEAD(renew_head, {true}), RECORDS(renew_record, {{0, 7, TEXT("k"), true}}),
     "0101000000010000006b070000000000000001"},
    {PROTO_KEYS_RENEWED, HEAD(renewed_head, {0}),
     RECORDS(renewed_record, {{1, 5000, 0, 0, 4000, 9, 1024, true}}),
     "00000100000001008813000000000000a00f0000000000000900000000000000000400000000000001"},
    {PROTO_RENEW_KEYS_USE, HEAD(renew_use, {3, 9, TEXT("\0\0\0\0\0")}), NULL, 0,
     "030000000000000009000000000000000000000000"},
    {PROTO_LEASE_DUE, NUMBER(5000), NULL, 0, "8813000000000000"},
    {PROTO_LEASE_DUE_OK, NUMBER(6000), NULL, 0, "7017000000000000"},
    {PROTO_BARRIER, HEAD(barrier, {5, BARRIER_ASKED}), NULL, 0, "050000000000000000"},
    {PROTO_BARRIER_PASSED, HEAD(barrier, {5, BARRIER_PASSED}), NULL, 0, "050000000000000002"},
    {PROTO_MEMBER_BARRIER, HEAD(barrier, {5, BARRIER_WAITING}), NULL, 0, "050000000000000001"},
    {PROTO_LEASE_POLL, HEAD(lease_poll, {3, 4, true, 1024}), NULL, 0,
     "030000000000000004000000000000000100040000"},
    {PROTO_STORE_DAMAGED, HEAD(store_damaged, {"page"}), NULL, 0, "0400000070616765"},
    {PROTO_QUOTA_STATE, NUMBER(1), NULL, 0, "0100000000000000"},
    {PROTO_QUOTA_CHECK, HEAD(quota_check, {7}), RECORDS(propose_record, {{true, TEXT("\16")}}),
     "07000000000000000100000001010000000e"},
    {PROTO_QUOTA_CHECKED, HEAD(quota_checked, {TEXT("\0\4\27")}), NULL, 0, "03000000000417"},
    {PROTO_SNAPSHOT_WANTED, NUMBER(5000), NULL, 0, "8813000000000000"},
    {PROTO_SNAPSHOT_OFFERED, NUMBER(6000), NULL, 0, "7017000000000000"},
    {PROTO_APPLYING, NULL, NULL, 0, ""},
    {PROTO_LEASE_POLLED, NULL, RECORDS(propose_record, {{true, TEXT("\6\0\4\0\0\0\0\0\0\1")}}),
     "01000000010a00000006000400000000000001"},
    {PROTO_LOCK_WAIT, NULL, RECORDS(lock_lease, {{1024, 1}, {2048, 2}}),
     "020000000004000000000000010000000000000000080000000000000200000000000000"},
    {PROTO_LOCK_WAIT_OK, NULL, RECORDS(lock_lease, {{1024, 1}, {2048, 2}}),
     "020000000004000000000000010000000000000000080000000000000200000000000000"},
    {PROTO_USERS, HEAD(users_head, {true}),
     RECORDS(users_record, {{RECORD_ROLE, true, (const uint8_t *)"r", (const uint8_t *)"v", 1, 1}}),
     "0101000000520101000000720100000076"},
    {PROTO_NEWER_TOKENS, NULL, RECORDS(newer_token, {{3, 5000, true, TOKEN_BYTES, 55}}),
     "010000000300000000000000881300000000000001"
     "3700000001020000000000000000000000000000000000"
     "00000000000000000000000000040200000063690200000001000000000202000000612f"},
    {PROTO_TOKEN_TIMES, NULL, NULL, 0, ""},
    {PROTO_TOKEN_TIMES_USE, HEAD(lease_list_use, {3, 9}), NULL, 0,
     "03000000000000000900000000000000"},
    {PROTO_TOKENS, NUMBER(3), NULL, 0, "0300000000000000"},
    {PROTO_TOKENS_CHANGED, HEAD(tokens_head, {5}), RECORDS(tokens_record, {{3, TOKEN_BYTES, 55}}),
     "05000000000000000100000003000000000000003700000001020000000000000000000000000000000000"
     "00000000000000000000000000040200000063690200000001000000000202000000612f"},
    {PROTO_TOKENS_OK, HEAD(tokens_head, {4}), RECORDS(tokens_record, {{3, TOKEN_BYTES, 55}}),
     "04000000000000000100000003000000000000003700000001020000000000000000000000000000000000"
     "00000000000000000000000000040200000063690200000001000000000202000000612f"},
    {PROTO_BACKUP, HEAD(backup_request, {1, 2}), NULL, 0, "010000000000000002000000"},
    {PROTO_BACKUP_PART, HEAD(backup_part, {PROTO_STATUS_OK, true, 3, TEXT("k")}), NULL, 0,
     "0000010300000000000000010000006b"},
    {PROTO_BACKUP_CLOSE, NUMBER(1), NULL, 0, "0100000000000000"},
    {PROTO_BACKUP_CLOSED, NULL, NULL, 0, ""},
    {PROTO_EXPORT, HEAD(backup_request, {1, 2}), NULL, 0, "010000000000000002000000"},
    {PROTO_EXPORT_PART, HEAD(export_part, {PROTO_STATUS_OK, 3, 4, TEXT("k")}), NULL, 0,
     "000003000000000000000400000000000000010000006b"},
    {PROTO_EXPORT_CLOSE, NUMBER(1), NULL, 0, "0100000000000000"},
    {PROTO_EXPORT_CLOSED, NULL, NULL, 0, ""},
    {PROTO_SAMPLE, HEAD(node_sample, NODE_SAMPLE), NULL, 0, NODE_SAMPLE_GOLDEN},
    {PROTO_SAMPLES, NULL, RECORDS(node_sample, {NODE_SAMPLE}), "01000000" NODE_SAMPLE_GOLDEN},
    {PROTO_LOAD, HEAD(load_report, {TEXT("{}")}), NULL, 0, "020000007b7d"},
    {PROTO_LOADS, NULL, NULL, 0, ""},
    {PROTO_LOADS_OK, NULL, RECORDS(member_load, {{"a", TEXT("{}")}, {"b", TEXT("")}}),
     "020000000100000061020000007b7d010000006200000000"},
    {PROTO_SCRUB, NUMBER(1), NULL, 0, "0100000000000000"},
    {PROTO_SCRUB_OK, HEAD(scrub_report, {2, SCRUB_DAMAGED, {"p"}}), NULL, 0,
     "0200000000000000030100000070"},
    {PROTO_SCRUB_STEP, NUMBER(2), NULL, 0, "0200000000000000"},
    {PROTO_SCRUB_STEPPED, HEAD(scrub_report, {2, SCRUB_RUNNING, {""}}), NULL, 0,
     "02000000000000000100000000"},
    {PROTO_MEMBER_LOAD, NULL, NULL, 0, ""},
    {PROTO_MEMBER_LOAD_OK, HEAD(load_report, {TEXT("{}")}), NULL, 0, "020000007b7d"},
    {PROTO_NODES, NUMBER(1000), NULL, 0, "e803000000000000"},
    {PROTO_NODES_OK,
     HEAD(nodes_head, {.time_ms = 1001,
                       .status = TEXT_AT("s"),
                       .status_bytes = 1,
                       .conditions = {2},
                       .snapshot = PROGRESS_SAMPLE}),
     RECORDS(node_sample, {NODE_SAMPLE}),
     NODES_HEAD_GOLDEN PROGRESS_GOLDEN "01000000" NODE_SAMPLE_GOLDEN},
    {PROTO_EVALUATE, HEAD(evaluate, {1, 2, TEXT_AT("c"), 1, true}), NULL, 0,
     "010000000000000002000000010000006301"},
    {PROTO_EVALUATED, HEAD(eval_result, {3, 2, true, 4, 5}),
     RECORDS(eval_outcome, {{6, 7, TEXT_AT("c"), 1}}),
     "03000201040000000000000005000000000000000100000006000000070000000100000063"},
    {PROTO_NODE_STATE, HEAD(node_state, {1, 2, 3, true, 7, 1024, true, 9, true, 10, 2048}), NULL, 0,
     "0100000000000000020000000000000003000000000000000107000004000001090000000000000001"
     "0a0000000000000000080000"},
    {0},
};
