/* Sends random messages to the port for other nodes. A stranger, who knows the cluster id but no
 * member number, and a faulty member send valid and invalid messages in any order. Meanwhile
 * clients write, time passes, and raftd and storaged restart.
 *
 * A finding is a failed assertion, a report of the sanitizers, a node that does not start again, a
 * reply that tells a stranger the number of this node, or a stranger that is accepted as a
 * member. */
#include "tests/search/fuzz/scratch.h"
#include "tests/search/fuzz/session_node.h"

#include "common/limits.h"
#include "proto/raft/members.h"
#include "proto/raft/snapshot.h"
#include "proto/status/availability.h"

#include <string.h>

#define STEPS_MAX 100u
/* More entries than the core remembers terms, and than a small segment can contain. */
#define MANY 600u

static uint64_t member_link, member_number, stranger_link;
static bool is_stranger_active;

static const struct raft *raft(void)
{
    return consensus_raft(session_node.raftd.consensus);
}

static const struct identity *identity(void)
{
    return consensus_identity(session_node.raftd.consensus);
}

/* ---- values that the input chooses ---- */

/* A number near an important one. */
static uint64_t pick(struct script *script)
{
    const uint64_t numbers[] = {2,
                                raft()->hard_state.term,
                                terms_last(&raft()->terms),
                                raft()->terms.last_index,
                                raft()->commit_index,
                                raft()->round,
                                LIMIT_RAFT_NUMBER_MAX,
                                UINT64_MAX - 2};
    uint32_t which = script_next(script, 1);
    return numbers[which % 8] + which / 8 % 5 - 2;
}

/* Most bits are 0. */
static uint32_t pick_flags(struct script *script)
{
    return script_next(script, 1) & script_next(script, 1);
}

static uint32_t pick_count(struct script *script)
{
    uint32_t count = script_next(script, 1);
    return count < 240 ? count % 8 : MANY;
}

static uint64_t pick_member(struct script *script)
{
    const uint64_t numbers[] = {SESSION_MEMBER, identity()->number, SESSION_MEMBER + 1};
    return numbers[script_next(script, 1) % 3];
}

static void put_configuration(struct script *script, struct buffer *into)
{
    struct membership membership = {.count = script_next(script, 1) % 4};
    for (uint32_t i = 0; i < membership.count; i++) {
        membership.numbers[i] = pick_member(script);
        membership.servers[i] = (struct raft_server){.voter = !pick_flags(script)};
        snprintf(membership.servers[i].id, sizeof(membership.servers[i].id), "node%u", i + 1);
        snprintf(membership.servers[i].raft_address, LIMIT_ADDRESS_BYTES_MAX, "127.0.0.1:%u",
                 7001 + i);
    }
    membership_encode(into, &membership);
}

/* A message that a correct member, or a leader of the next term with a slightly shorter log, could
 * send now. The input may replace some fields. */
static struct raft_message message_of(struct script *script, enum raft_message_type type)
{
    uint64_t last_index = raft()->terms.last_index, back = script_next(script, 1) % 8;
    bool is_next_term = raft()->leader == raft()->self || script_next(script, 1) % 4 == 0;
    struct raft_message message = {.type = type,
                                   .from = member_number,
                                   .to = identity()->number,
                                   .term = raft()->hard_state.term + is_next_term,
                                   .index = last_index - (back < last_index ? back : 0),
                                   .rejected = last_index,
                                   .commit = raft()->commit_index,
                                   .round = raft()->round};
    uint64_t *const fields[] = {&message.term,     &message.index,  &message.log_term,
                                &message.rejected, &message.commit, &message.round};
    uint32_t replaced = pick_flags(script);
    message.ok = !(replaced & 64);
    message.transfer = replaced & 128;
    message.log_term = terms_at(&raft()->terms, message.index);
    for (unsigned i = 0; i < sizeof(fields) / sizeof(*fields); i++)
        if (replaced & 1u << i)
            *fields[i] = pick(script);
    return message;
}

/* ---- greetings ---- */

/* Returns the number of the connection, or 0 if the greeting was refused. */
static uint64_t greet(struct peer_hello *hello, enum proto_role role, const char *node_id)
{
    struct buffer body = {0};
    hello->hello = hello_of(role, 1, node_id);
    memcpy(hello->cluster_id, identity()->cluster_id, sizeof(hello->cluster_id));
    /* is_listed matters only in a greeting of another cluster */
    hello->cluster_id[0] ^= hello->is_listed;
    snprintf(hello->raft_address, sizeof(hello->raft_address), "127.0.0.1:7002");
    peer_hello_encode(&body, hello);
    uint64_t link = session_greet("tcp", &body);
    buffer_free(&body);
    return link;
}

static void member_greets(struct script *script)
{
    struct peer_hello hello = {.number = pick_flags(script) ? pick_member(script) : SESSION_MEMBER,
                               .expected_number = identity()->number,
                               .channel = PEER_CONTROL + script_next(script, 1) % 2};
    member_number = hello.number;
    member_link = greet(&hello, PROTO_ROLE_MEMBER, "node2");
}

static void stranger_greets(struct script *script)
{
    struct peer_hello hello = {.number = pick_member(script), .channel = PEER_INVITATION};
    if (script_next(script, 1) % 2) {
        stranger_link = greet(&hello, PROTO_ROLE_INVITER, "stranger");
        return;
    }
    hello.expected_number = pick(script);
    hello.is_listed = pick_flags(script) & 1;
    hello.channel = PEER_CONTROL;
    session_must(!greet(&hello, PROTO_ROLE_MEMBER, "stranger"), "a stranger greets as a member");
}

/* The number of a node without members is not secret yet: the node that invites it receives it. */
static void on_reply(const struct buffer *body)
{
    const uint64_t *number = &identity()->number;
    bool is_secret = consensus_membership(session_node.raftd.consensus)->count > 0;
    session_must(!is_stranger_active || !is_secret || !body->length ||
                     !memmem(body->bytes, body->length, number, sizeof(*number)),
                 "a stranger is told the number of this node");
}

/* ---- messages ---- */

static void stranger_invites(struct script *script)
{
    struct invite invite = {.number = pick_flags(script) ? pick(script) : 0, .node_id = "node1"};
    struct buffer body = {0};
    if (!pick_flags(script))
        memcpy(invite.cluster_id, identity()->cluster_id, sizeof(invite.cluster_id));
    invite_encode(&body, &invite);
    session_send(stranger_link, PROTO_INVITE, &body);
    buffer_free(&body);
}

static void member_sends_messages(struct script *script)
{
    struct buffer body = {0};
    peer_raft_begin(&body);
    for (uint32_t count = 1 + script_next(script, 1) % 3; count > 0; count--) {
        enum raft_message_type type = script_next(script, 1) % RAFT_TIMEOUT_NOW + 1;
        struct raft_message message = message_of(script, type);
        peer_raft_add(&body, &message);
    }
    session_send(member_link, PROTO_RAFT, &body);
    buffer_free(&body);
}

/* Entries of one kind, with the same term or increasing terms. */
static void member_sends_entries(struct script *script)
{
    struct raft_message message = message_of(script, RAFT_APPEND);
    struct buffer configuration = {0}, body = {0};
    uint32_t what = script_next(script, 1);
    struct apply_entry entry = {.term = pick_flags(script) ? pick(script) : message.term,
                                .kind = (enum entry_kind)(1 + what % 3)};
    put_configuration(script, &configuration);
    if (entry.kind == ENTRY_CONFIGURATION) {
        entry.data = configuration.bytes;
        entry.data_bytes = configuration.length;
    }
    peer_entries_begin(&body, &message);
    for (uint32_t count = pick_count(script); count > 0; count--, entry.term += what >> 7)
        peer_entries_add(&body, &entry);
    session_send(member_link, PROTO_ENTRIES, &body);
    buffer_free(&configuration);
    buffer_free(&body);
}

/* There may be other messages in between. */
static void member_sends_snapshot(struct script *script)
{
    struct raft_message message = message_of(script, RAFT_SNAPSHOT);
    struct snapshot_begin begin = {.index = message.index + script_next(script, 1),
                                   .term = message.log_term,
                                   .leader_term = message.term};
    struct buffer configuration = {0}, body = {0};
    snapshot_begin_encode(&body, &begin);
    session_send(member_link, PROTO_SNAPSHOT_BEGIN_TO, &body);
    session_node_settle();
    if (pick_flags(script) & 1)
        member_sends_entries(script);
    body.length = 0;
    put_configuration(script, &configuration);
    struct install_end end = {.index = begin.index,
                              .term = begin.term,
                              .configuration = configuration.bytes,
                              .configuration_bytes = configuration.length};
    install_end_encode(&body, &end);
    session_send(member_link, PROTO_SNAPSHOT_END_TO, &body);
    if (pick_flags(script) & 1)
        member_sends_messages(script);
    buffer_free(&configuration);
    buffer_free(&body);
}

static void member_sends_state(struct script *script)
{
    struct peer_state state = {.applied_index = pick(script), .mark_index = pick(script)};
    struct buffer body = {0};
    peer_report_encode(&body, &state);
    session_send(member_link, PROTO_REPORT, &body);
    body.length = 0;
    peer_diverged_encode(&body, pick(script));
    session_send(member_link, PROTO_DIVERGED, &body);
    body.length = 0;
    peer_clock_encode(&body, pick(script));
    session_send(member_link, PROTO_CLOCK, &body);
    body.length = 0;
    peer_removed_encode(&body, &(struct peer_removed){pick(script), pick(script)});
    session_send(member_link, PROTO_REMOVED, &body);
    body.length = 0;
    peer_moved_encode(&body, &(struct peer_moved){"n2", "127.0.0.1:1"});
    session_send(member_link, PROTO_MOVED, &body);
    buffer_free(&body);
}

/* Answers like a correct follower, so that the node can become the leader. */
static void member_agrees(struct script *script)
{
    static const enum raft_message_type types[] = {RAFT_PREVOTE_REPLY, RAFT_VOTE_REPLY,
                                                   RAFT_APPEND_REPLY, RAFT_HEARTBEAT_REPLY};
    struct buffer body = {0};
    (void)script;
    for (unsigned i = 0; i < sizeof(types) / sizeof(*types); i++) {
        struct raft_message message = {.type = types[i],
                                       .from = member_number,
                                       .to = raft()->self,
                                       .term = raft()->hard_state.term + (i == 0),
                                       .index = raft()->terms.last_index,
                                       .round = raft()->round,
                                       .ok = true};
        peer_raft_begin(&body);
        peer_raft_add(&body, &message);
        session_send(member_link, PROTO_RAFT, &body);
    }
    buffer_free(&body);
}

/* ---- other events ---- */

/* The same request comes from httpd, and from a member that forwards it. */
static void client_calls(uint16_t type, const struct buffer *body)
{
    struct peer_forward forward = {.type = type,
                                   .term = raft()->hard_state.term,
                                   .body = body->bytes,
                                   .body_bytes = body->length};
    struct buffer message = {0};
    peer_forward_encode(&message, &forward);
    session_send(member_link, PROTO_FORWARD, &message);
    buffer_free(&message);
    struct hello hello = hello_of(PROTO_ROLE_HTTPD, 1, "node1");
    struct buffer greeting = {0};
    hello_encode(&greeting, &hello);
    uint64_t link = session_greet("ipc", &greeting);
    session_send(link, type, body);
    session_hang_up(link);
    buffer_free(&greeting);
}

static void client_writes(struct script *script)
{
    struct propose_record record = {.command = (const uint8_t *)"command", .command_bytes = 7};
    struct buffer body = {0};
    propose_begin(&body);
    for (uint32_t count = 1 + pick_count(script); count > 0; count--)
        propose_add(&body, &record);
    client_calls(PROTO_PROPOSE, &body);
    buffer_free(&body);
}

static void client_reads(struct script *script)
{
    static const uint16_t types[] = {PROTO_READ_INDEX, PROTO_RAFT_STATUS, PROTO_AVAILABILITY};
    struct buffer body = {0};
    uint16_t type = types[script_next(script, 1) % 3];
    if (type == PROTO_AVAILABILITY)
        availability_encode(&body, &(struct availability_call){0, false});
    if (type == PROTO_RAFT_STATUS)
        status_request_encode(&body, &(struct status_request){0});
    client_calls(type, &body);
    buffer_free(&body);
}

static void client_changes_members(struct script *script)
{
    struct join join = {.id = "node2", .raft_address = "127.0.0.1:7002"};
    struct member_name name = {"node2"};
    struct buffer body = {0};
    uint32_t what = script_next(script, 1) % 8;
    if (what >= 4) {
        uint32_t bits = script_next(script, 1);
        struct member_edit edit = {.kind = MEMBER_ADD + what - 4,
                                   .member_id = bits % 4,
                                   .id = "node2",
                                   .stays_learner = bits & 4};
        edit.member_id += edit.kind == MEMBER_ADD;
        snprintf(edit.raft_address, sizeof(edit.raft_address), "127.0.0.1:%u", 7002 + bits / 128);
        member_edit_encode(&body, &edit);
        client_calls(PROTO_MEMBER_EDIT, &body);
    } else if (what < 2) {
        join_encode(&body, &join);
        client_calls(PROTO_JOIN, &body);
    } else {
        remove_encode(&body, &name); /* TRANSFER has the same body */
        client_calls(what == 2 ? PROTO_REMOVE : PROTO_TRANSFER, &body);
    }
    buffer_free(&body);
}

static void time_passes(struct script *script)
{
    session_node.now_ms += 50 * (1 + script_next(script, 1) % 64);
}

/* If the disk has little space, the log is compacted up to the last checkpoint of storaged. If it
 * is full, there is no space for the next segment. */
static void storaged_checkpoints(struct script *script)
{
    static const uint64_t free_bytes[] = {UINT64_MAX, LIMIT_DISK_TIGHT_BYTES - 1, 0};
    session_node.free_bytes = free_bytes[script_next(script, 1) % 3];
    session_node.durable_index = session_node.applied_index;
    session_node.durable_term = session_node.applied_term;
}

static void storaged_restarts(struct script *script)
{
    (void)script;
    session_node_restart_storaged();
}

static void raftd_restarts(struct script *script)
{
    session_node_restart();
    member_greets(script);
}

/* ---- one session ---- */

static void (*const steps[])(struct script *script) = {
    member_sends_messages, member_sends_messages, member_sends_entries,   member_sends_entries,
    member_sends_snapshot, member_sends_state,    member_agrees,          member_agrees,
    member_greets,         stranger_greets,       stranger_invites,       client_writes,
    client_reads,          time_passes,           client_changes_members, storaged_checkpoints,
    storaged_restarts,     raftd_restarts,
};
#define STEPS_COUNT (sizeof(steps) / sizeof(*steps))

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length)
{
    static bool is_ready;
    struct script script = {bytes, bytes + length};
    if (!is_ready)
        scratch_enter();
    is_ready = true;
    member_link = stranger_link = 0;
    session_watch_replies(on_reply);
    session_node_new(script_next(&script, 1) % 8 > 0);
    member_greets(&script);
    for (unsigned i = 0; i < STEPS_MAX && script.at < script.end; i++) {
        uint32_t step = script_next(&script, 1) % STEPS_COUNT;
        is_stranger_active = steps[step] == stranger_greets || steps[step] == stranger_invites;
        steps[step](&script);
        is_stranger_active = false;
        session_node_settle();
    }
    session_node_restart();
    session_node_free();
    return 0;
}
