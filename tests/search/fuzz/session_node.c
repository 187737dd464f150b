#define LOG_MUTANT_OWN
#include "tests/search/crash/log_mutant.h"

#include "tests/search/fuzz/session_node.h"

#include "tests/search/crash/random.h"
#include "tests/search/fuzz/scratch.h"

#include "common/bus/frame.h"
#include "common/limits.h"
#include "common/logger.h"
#include "proto/raft/snapshot.h"

#include <string.h>

struct session_node session_node;
static struct config config = {.node_id = "node1",
                               .election_timeout_ms = 1000,
                               .heartbeat_interval_ms = 100,
                               .raft_address = {"127.0.0.1", 7001},
                               .raft_advertise_address = {"127.0.0.1", 7001},
                               .http_advertise_address = {"127.0.0.1", 8081}};
static struct random chance;
static struct install_begin begun; /* the snapshot that storaged is receiving */

void session_must(bool holds, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "fuzz_session: %s\n", what);
    abort();
}

/* ---- replacements of real functions (--wrap) ---- */

uint64_t __wrap_clock_monotonic_ms(void);
uint64_t __wrap_clock_monotonic_us(void);
uint64_t __real_clock_monotonic_ms(void);
int __wrap_datadir_lock_directory(const char *path, const char *name, unsigned wait_ms, int *ret_fd,
                                  struct error *error);
void __wrap_loop_stop(struct loop *loop, int code);
void __wrap__exit(int code);
ssize_t __wrap_getrandom(void *into, size_t bytes, unsigned flags);
int __wrap_file_free_bytes(const char *point, const char *path, uint64_t *ret_bytes);
void __wrap_logger_event(enum logger_level level, const char *event, const char *format, ...);

uint64_t __wrap_clock_monotonic_ms(void)
{
    return session_node.now_ms;
}

uint64_t __wrap_clock_monotonic_us(void)
{
    return session_node.now_ms * 1000;
}

/* Not needed: raftd restarts within the same process. */
int __wrap_datadir_lock_directory(const char *path, const char *name, unsigned wait_ms, int *ret_fd,
                                  struct error *error)
{
    (void)path, (void)name, (void)wait_ms, (void)error;
    *ret_fd = -1;
    return 0;
}

void __wrap_loop_stop(struct loop *loop, int code)
{
    (void)loop, (void)code;
    session_must(false, "raftd stops because store and log do not belong together");
}

void __wrap__exit(int code)
{
    (void)code;
    session_must(false, "raftd exits because of its disk");
}

/* The same numbers for each input, so that a finding can be repeated. */
ssize_t __wrap_getrandom(void *into, size_t bytes, unsigned flags)
{
    uint8_t *at = into;
    (void)flags;
    for (size_t i = 0; i < bytes; i++)
        at[i] = (uint8_t)(random_next(&chance) >> 40);
    return (ssize_t)bytes;
}

int __wrap_file_free_bytes(const char *point, const char *path, uint64_t *ret_bytes)
{
    (void)point, (void)path;
    *ret_bytes = session_node.free_bytes;
    return 0;
}

void __wrap_logger_event(enum logger_level level, const char *event, const char *format, ...)
{
    (void)level, (void)event, (void)format;
}

/* ---- storaged ---- */

typedef void answer_fn(struct wire_reader *body, struct buffer *reply);

static void storaged_greets(struct wire_reader *body, struct buffer *reply)
{
    struct hello hello = hello_of(PROTO_ROLE_STORAGED, 1, config.node_id);
    (void)body;
    hello_encode(reply, &hello);
}

static void storaged_tells_status(struct wire_reader *body, struct buffer *reply)
{
    struct store_status status = {.applied_index = session_node.applied_index,
                                  .applied_term = session_node.applied_term,
                                  .durable_index = session_node.durable_index};
    (void)body;
    store_status_encode(reply, &status);
}

/* Both replies begin with an applied_head. */
static void apply_entries(struct message_list *list, uint64_t first_index,
                          const struct format *format, struct applied_head *head,
                          struct buffer *reply)
{
    struct apply_entry entry;
    format_begin(reply, format, NULL);
    if (first_index != session_node.applied_index + 1)
        head->status = PROTO_STATUS_GAP;
    while (!head->status && apply_next(list, &entry)) {
        session_must(entry.term >= session_node.applied_term, "the term of an entry goes down");
        session_node.applied_index++;
        session_node.applied_term = entry.term;
        format_add(reply, format, &(struct applied_result){0});
    }
    head->applied_index = session_node.applied_index;
    head->durable_index = session_node.durable_index;
    format_finish(reply, format, head);
}

static void storaged_applies(struct wire_reader *body, struct buffer *reply)
{
    struct applied_head head = {0};
    struct message_list list;
    struct apply_head apply;
    session_must(!apply_decode(body, &apply, &list), "storaged cannot decode an APPLY");
    apply_entries(&list, apply.first_index, &applied_format, &head, reply);
}

/* It answers all calls, or none. */
static void storaged_applies_and_answers(struct wire_reader *body, struct buffer *reply)
{
    struct applied_and_answered_head head = {0};
    struct message_list list;
    struct apply_and_answer_head apply;
    session_must(!apply_and_answer_decode(body, &apply, &list),
                 "storaged cannot decode an APPLY_AND_ANSWER");
    if (apply.first_index % 2)
        head.answered_index = apply.first_index - 1 + list.left;
    apply_entries(&list, apply.first_index, &applied_and_answered_format, &head.applied, reply);
}

static void storaged_gives_snapshot(struct wire_reader *body, struct buffer *reply)
{
    struct buffer configuration = {0};
    (void)body;
    membership_encode(&configuration, consensus_membership(session_node.raftd.consensus));
    struct snapshot_opened opened = {.view = 1,
                                     .index = session_node.applied_index,
                                     .term = session_node.applied_term,
                                     .configuration = configuration.bytes,
                                     .configuration_bytes = configuration.length};
    snapshot_opened_encode(reply, &opened);
    buffer_free(&configuration);
}

static void storaged_gives_chunk(struct wire_reader *body, struct buffer *reply)
{
    (void)body;
    snapshot_chunk_begin(reply, NULL);
    snapshot_chunk_seal(reply, PROTO_STATUS_OK, true);
}

static void storaged_begins_install(struct wire_reader *body, struct buffer *reply)
{
    struct install_reply answer = {.status = PROTO_STATUS_OK};
    session_must(!install_begin_decode(body, &begun), "storaged cannot decode an INSTALL_BEGIN");
    install_ok_encode(reply, &answer);
}

static void takes(struct wire_reader *body, struct buffer *reply)
{
    struct install_reply answer = {.status = PROTO_STATUS_OK};
    (void)body;
    install_ok_encode(reply, &answer);
}

static void storaged_ends_install(struct wire_reader *body, struct buffer *reply)
{
    struct install_reply answer = {.status = PROTO_STATUS_REFUSED};
    struct install_end end;
    session_must(!install_end_decode(body, &end), "storaged cannot decode an INSTALL_END");
    if (end.index == begun.index && end.term == begun.term) {
        answer.status = PROTO_STATUS_OK;
        session_node.applied_index = session_node.durable_index = end.index;
        session_node.applied_term = session_node.durable_term = end.term;
    }
    install_ok_encode(reply, &answer);
}

/* ---- the other nodes ---- */

/* The other node greets as the member that raftd expects. */
static void member_greets(struct wire_reader *body, struct buffer *reply)
{
    struct peer_hello hello;
    session_must(!peer_hello_decode(body, &hello), "a member cannot decode a HELLO");
    hello.number = hello.expected_number;
    peer_hello_encode(reply, &hello);
}

static void member_is_invited(struct wire_reader *body, struct buffer *reply)
{
    struct invited invited = {
        .status = PROTO_STATUS_OK, .number = SESSION_MEMBER, .node_id = "node2"};
    (void)body;
    invited_encode(reply, &invited);
}

static void says_nothing(struct wire_reader *body, struct buffer *reply)
{
    (void)body, (void)reply;
}

static const struct {
    const char *scheme; /* of the URL to which raftd has connected */
    uint16_t type, reply_type;
    answer_fn *fn;
} answers[] = {
    {"ipc", FRAME_TYPE_HELLO, FRAME_TYPE_WELCOME, storaged_greets},
    {"ipc", PROTO_STORE_STATUS, PROTO_STORE_STATUS_OK, storaged_tells_status},
    {"ipc", PROTO_APPLY, PROTO_APPLIED, storaged_applies},
    {"ipc", PROTO_APPLY_AND_ANSWER, PROTO_APPLIED_AND_ANSWERED, storaged_applies_and_answers},
    {"ipc", PROTO_SNAPSHOT_OPEN, PROTO_SNAPSHOT_OPENED, storaged_gives_snapshot},
    {"ipc", PROTO_SNAPSHOT_READ, PROTO_SNAPSHOT_CHUNK, storaged_gives_chunk},
    {"ipc", PROTO_LEASE_DUE, PROTO_REFUSED, says_nothing},
    {"ipc", PROTO_RENEW_USE, PROTO_REFUSED, says_nothing},
    {"ipc", PROTO_RENEW_KEYS_USE, PROTO_REFUSED, says_nothing},
    {"ipc", PROTO_LEASE_POLL, PROTO_REFUSED, says_nothing},
    {"ipc", PROTO_LEASE_USE, PROTO_REFUSED, says_nothing},
    {"ipc", PROTO_LEASE_LIST_USE, PROTO_REFUSED, says_nothing},
    {"ipc", PROTO_TOKEN_TIMES_USE, PROTO_REFUSED, says_nothing},
    {"ipc", PROTO_QUOTA_CHECK, PROTO_REFUSED, says_nothing},
    {"ipc", PROTO_SCRUB_STEP, PROTO_REFUSED, says_nothing},
    {"ipc", PROTO_SNAPSHOT_CLOSE, PROTO_SNAPSHOT_CLOSED, says_nothing},
    {"ipc", PROTO_INSTALL_BEGIN, PROTO_INSTALL_OK, storaged_begins_install},
    {"ipc", PROTO_INSTALL_CHUNK, PROTO_INSTALL_OK, takes},
    {"ipc", PROTO_INSTALL_END, PROTO_INSTALL_OK, storaged_ends_install},
    {"tcp", FRAME_TYPE_HELLO, FRAME_TYPE_WELCOME, member_greets},
    {"tcp", PROTO_INVITE, PROTO_INVITED, member_is_invited},
    {"tcp", PROTO_FORWARD, PROTO_REFUSED, says_nothing},
    {"tcp", PROTO_PING, PROTO_PONG, says_nothing},
    {"tcp", PROTO_SNAPSHOT_BEGIN_TO, PROTO_SNAPSHOT_TAKEN, takes},
    {"tcp", PROTO_SNAPSHOT_CHUNK_TO, PROTO_SNAPSHOT_TAKEN, takes},
    {"tcp", PROTO_SNAPSHOT_END_TO, PROTO_SNAPSHOT_TAKEN, takes},
};

static uint16_t answer(const char *url, uint16_t type, struct wire_reader *body,
                       struct buffer *reply)
{
    unsigned i = 0;
    while (answers[i].type != type || strncmp(url, answers[i].scheme, 3))
        i++;
    answers[i].fn(body, reply);
    return answers[i].reply_type;
}

/* ---- starting and stopping ---- */

static bool disk_is_busy(void)
{
    const struct consensus *consensus = session_node.raftd.consensus;
    const struct raft *raft = consensus_raft(consensus);
    return consensus_is_running(consensus) && raft->persisted_index < raft->terms.last_index;
}

void session_node_settle(void)
{
    uint64_t until_ms = __real_clock_monotonic_ms() + 10000;
    for (unsigned turn = 0; turn < 4; turn++) {
        session_answer(answer);
        loop_turn(session_node.raftd.loop, 0);
        while (disk_is_busy()) {
            session_must(__real_clock_monotonic_ms() < until_ms, "the disk takes ten seconds");
            loop_turn(session_node.raftd.loop, 1);
        }
    }
}

/* A node without a cluster may wait for an invitation. */
static bool has_started(void)
{
    const struct consensus *consensus = session_node.raftd.consensus;
    return consensus_is_running(consensus) ||
           (!config.bootstrap && !consensus_identity(consensus)->number);
}

static void node_start(void)
{
    struct raftd *raftd = &session_node.raftd;
    struct error error = {""};
    *raftd = (struct raftd){.config = &config, .hello = hello_of(PROTO_ROLE_RAFTD, 1, "node1")};
    session_must(!loop_new(&raftd->loop), "there is no loop");
    session_must(!raftd_open(raftd, &error), error.text);
    for (unsigned i = 0; i < 100 && !has_started(); i++, session_node.now_ms += 50)
        session_node_settle();
    session_must(has_started(), "the node does not start again");
}

void session_node_free(void)
{
    raftd_close(&session_node.raftd);
    loop_free(session_node.raftd.loop);
}

void session_node_new(bool bootstraps)
{
    scratch_empty("raft");
    chance = random_of(1);
    config.bootstrap = bootstraps;
    session_node = (struct session_node){.now_ms = 1000000, .free_bytes = UINT64_MAX};
    node_start();
}

void session_node_restart(void)
{
    session_node_free();
    node_start();
}

void session_node_restart_storaged(void)
{
    session_node.applied_index = session_node.durable_index;
    session_node.applied_term = session_node.durable_term;
    session_break("ipc");
}
