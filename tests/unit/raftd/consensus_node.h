/* The consensus of one node for the tests, with a real log and a leader that the test plays. */
#pragma once

#include "tests/unit/raftd/consensus_events.h"
#include "tests/unit/unit.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "proto/message.h"
#include "raftd/consensus/consensus.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define WAIT_MS TIMING_PATIENCE_MS

/* The consensus of one node with real files. Messages are recorded instead of sent. */

static char folder[] = "/tmp/conure-test-consensus-XXXXXX";
static struct config config;
static struct loop *loop;
static struct consensus *consensus;
static struct error error;

static inline int open_consensus(void)
{
    struct consensus_options options = {.loop = loop, .config = &config};
    error.text[0] = '\0';
    return consensus_open(&consensus, &options, &error);
}

static inline void setup(bool bootstrap)
{
    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_int_eq(chdir(folder), 0);
    ck_assert_int_eq(loop_new(&loop), 0);
    config = (struct config){.node_id = "node2",
                             .bootstrap = bootstrap,
                             .election_timeout_ms = 1000,
                             .heartbeat_interval_ms = 100,
                             .raft_advertise_address = {"h2", 7002},
                             .http_advertise_address = {"h2", 8082}};
    settled = -1;
    ck_assert_int_eq(open_consensus(), 0);
}

static inline void teardown(void)
{
    char command[128];
    consensus_close(consensus);
    loop_free(loop);
    ck_assert_int_eq(chdir("/"), 0);
    snprintf(command, sizeof(command), "rm -rf %s", folder);
    ck_assert_int_eq(system(command), 0);
}

/* Continues with the files as they are now. */
static inline void crash_and_reopen(void)
{
    pid_t child = fork();
    ck_assert_int_ge(child, 0);
    if (child == 0) { /* a copy of the files has its own lock */
        ck_assert_int_eq(system("mkdir copy && cp -r raft copy/"), 0);
        _exit(0);
    }
    int status;
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    consensus_close(consensus);
    ck_assert_int_eq(chdir("copy"), 0);
    ck_assert_int_eq(open_consensus(), 0);
}

/* Reports the status of storaged. */
static inline enum consensus_next place(uint64_t index, uint64_t term)
{
    enum consensus_next place = CONSENSUS_IDLE;
    int code = consensus_on_store_status(consensus, index, term, &place, &error);
    ck_assert_msg(code == 0, "%s", error.text);
    return place;
}

static inline void wait_persisted(uint64_t index)
{
    uint64_t until_ms = clock_monotonic_ms() + WAIT_MS;
    while (consensus_raft(consensus)->persisted_index < index) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        consensus_flush(consensus);
        loop_turn(loop, 10);
    }
}

static inline void wait_for_role(enum raft_role role)
{
    uint64_t until_ms = clock_monotonic_ms() + WAIT_MS;
    while (consensus_raft(consensus)->role != role) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        loop_turn(loop, 10);
    }
}

/* ---- messages of leaders ---- */

static const uint8_t cluster[16] = {7};
#define LEADER 1u
#define OTHER 3u

static inline uint64_t self(void)
{
    return consensus_identity(consensus)->number;
}

static inline struct invited invite(const uint8_t cluster_id[16], const char *node_id)
{
    struct invite invite = {0};
    struct invited invited;
    memcpy(invite.cluster_id, cluster_id, 16);
    snprintf(invite.node_id, sizeof(invite.node_id), "%s", node_id);
    consensus_invited(consensus, &invite, false, &invited);
    return invited;
}

/* An APPEND with `count` commands after index, log_term. */
static inline int append(uint64_t from, uint64_t term, uint64_t index, uint64_t log_term,
                         uint32_t count, uint64_t commit)
{
    struct raft_message message = {.type = RAFT_APPEND,
                                   .from = from,
                                   .to = self(),
                                   .term = term,
                                   .index = index,
                                   .log_term = log_term,
                                   .commit = commit,
                                   .count = count};
    struct buffer body = {0};
    struct message_list list;
    char command[64];
    peer_entries_begin(&body, &message);
    for (uint32_t i = 0; i < count; i++) {
        snprintf(command, sizeof(command), "%llu of term %llu", (unsigned long long)(index + 1 + i),
                 (unsigned long long)term);
        struct apply_entry entry = {.term = term,
                                    .kind = ENTRY_COMMAND,
                                    .data = (const uint8_t *)command,
                                    .data_bytes = strlen(command)};
        peer_entries_add(&body, &entry);
    }
    struct wire_reader reader = wire_reader_of(body.bytes, body.length);
    ck_assert_int_eq(peer_entries_decode(&reader, &message, &list), 0);
    int code = consensus_entries(consensus, &message, list);
    buffer_free(&body);
    return code;
}

static inline bool check_record(void *context, const struct record *record)
{
    uint64_t *index = context;
    char command[64];
    snprintf(command, sizeof(command), "%llu of term %llu", (unsigned long long)*index,
             (unsigned long long)record->term);
    ck_assert_uint_eq(record->index, (*index)++);
    ck_assert_uint_eq(record->data_bytes, strlen(command));
    ck_assert_int_eq(memcmp(record->data, command, record->data_bytes), 0);
    return true;
}

/* The command in each entry contains its index and term. */
static inline void check_log(uint64_t last)
{
    struct log *log = consensus_log(consensus);
    uint64_t index = log_first_index(log);
    ck_assert_uint_eq(log_last_index(log), last);
    ck_assert_int_eq(log_read(log, index, last, check_record, &index), 0);
    ck_assert_uint_eq(index, last + 1);
}

static inline void enter_cluster(void)
{
    setup(false);
    ck_assert_int_eq(place(0, 0), CONSENSUS_IDLE);
    ck_assert_uint_eq(invite(cluster, "node2").status, PROTO_STATUS_OK);
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    ck_assert(consensus_is_running(consensus));
}

/* ---- snapshots ---- */

static inline void put_membership(struct buffer *into, struct membership *membership)
{
    *membership = (struct membership){.count = 2, .numbers = {LEADER, self()}};
    membership->servers[0] =
        (struct raft_server){.id = "node1", .raft_address = "h1:1", .http_url = "u", .voter = true};
    consensus_own_server(&config, &membership->servers[1]);
    membership_encode(into, membership);
}

static inline void hear_of_snapshot(uint64_t index, uint64_t term)
{
    struct raft_message message = {
        .type = RAFT_SNAPSHOT, .from = LEADER, .to = self(), .term = term, .index = index};
    message.log_term = term;
    consensus_message(consensus, &message);
}

static inline void begin_install(uint64_t index, uint64_t term)
{
    struct membership membership;
    struct buffer configuration = {0};
    put_membership(&configuration, &membership);
    hear_of_snapshot(index, term);
    ck_assert_int_eq(
        consensus_install_begin(consensus, index, term, configuration.bytes, configuration.length),
        0);
    ck_assert(consensus_is_installing(consensus));
    buffer_free(&configuration);
}
