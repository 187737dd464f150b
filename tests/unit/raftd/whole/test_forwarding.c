/* Requests that wait for the leader or are forwarded to it. */
#include "tests/unit/raftd/whole/world.h"

#include "proto/contracts/applied_file.h"

#include <errno.h>

static void start_follower(void)
{
    world_start(3);
    members_lead(core()->hard_state.term + 1);
}

/* The leader sends an entry of the current term without a commit index. Returns its index. */
static uint64_t receive_entry(void)
{
    uint64_t last = core()->terms.last_index;
    struct raft_message message = {.type = RAFT_APPEND,
                                   .from = OTHER,
                                   .to = core()->self,
                                   .term = core()->hard_state.term,
                                   .index = last,
                                   .log_term = terms_at(&core()->terms, last)};
    struct buffer entries = {0};
    struct message_list list;
    peer_entries_begin(&entries, &message);
    peer_entries_add(&entries, &(struct apply_entry){.term = message.term,
                                                     .kind = ENTRY_COMMAND,
                                                     .data = (const uint8_t *)"x",
                                                     .data_bytes = 1});
    struct wire_reader body = wire_reader_of(entries.bytes, entries.length);
    ck_assert(!peer_entries_decode(&body, &message, &list));
    events_on_entries(&raftd, &message, list);
    buffer_free(&entries);
    ck_assert_uint_eq(core()->terms.last_index, last + 1);
    return last + 1;
}

/* Replies to the last FORWARD, and frees the body. */
static void reply(uint16_t type, struct buffer *body)
{
    struct wire_reader reader = wire_reader_of(body->bytes, body->length);
    members.on_reply(members.context, BUS_REPLIED, type, &reader);
    buffer_free(body);
}

static void reply_result(uint16_t status, uint64_t index)
{
    struct buffer body = {0};
    result_begin(&body, NULL);
    result_add(&body, &(struct result_record){.status = status, .index = index});
    reply(PROTO_RESULT, &body);
}

START_TEST(test_leader_appends_forwarded_commands_only_in_their_term)
{
    struct buffer commands = {0}, message = {0};
    world_start(3);
    uint64_t own = core()->hard_state.term;
    for (unsigned i = 0; i < 6; i++) {
        uint64_t term = own - 1 + i / 2, last = core()->terms.last_index;
        const struct format *format = i % 2 ? &propose_since_format : &propose_format;
        format_begin(&commands, format, &(struct propose_head){.since = MESSAGES_VERSION});
        format_add(&commands, format,
                   &(struct propose_record){.command = (const uint8_t *)"x", .command_bytes = 1});
        peer_forward_encode(&message,
                            &(struct peer_forward){i % 2 ? PROTO_PROPOSE_SINCE : PROTO_PROPOSE,
                                                   term, commands.bytes, commands.length});
        struct bus_request request = {.type = PROTO_FORWARD,
                                      .body = wire_reader_of(message.bytes, message.length)};
        ck_assert(!events_on_call(&raftd, OTHER, &request));
        world_advance(STEP_MS);
        ck_assert_uint_eq(core()->terms.last_index > last, term == own);
        buffer_free(&commands);
        buffer_free(&message);
    }
    world_stop();
}
END_TEST

START_TEST(test_follower_repeats_a_refused_write_but_not_a_lost_one)
{
    struct buffer refusal = {0};
    start_follower();
    struct call *call = call_propose(1, 1);
    ck_assert_uint_eq(status_of(call), PENDING);
    wire_put_u16(&refusal, PROTO_STATUS_NOT_LEADER);
    reply(PROTO_REFUSED, &refusal);
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, 2);
    members.on_reply(members.context, BUS_TIMED_OUT, 0, NULL);
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, 2);
    ck_assert_uint_eq(call->status, PROTO_STATUS_UNKNOWN);
    world_stop();
}
END_TEST

START_TEST(test_write_that_never_left_is_repeated)
{
    start_follower();
    struct call *call = call_propose(1, 1);
    ck_assert_uint_eq(status_of(call), PENDING);
    members.on_reply(members.context, BUS_NOT_SENT, 0, NULL);
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, 2);
    reply_result(PROTO_STATUS_OK, 0);
    ck_assert_uint_eq(status_of(call), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

static void follow_for(uint64_t ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += STEP_MS) {
        members_lead(core()->hard_state.term);
        world_advance(STEP_MS);
    }
}

/* Its clients must not wait for the election timeout. */
START_TEST(test_follower_that_is_told_of_its_removal_refuses_at_once)
{
    start_follower();
    struct call *call = call_propose(1, 1);
    ck_assert_uint_eq(status_of(call), PENDING);
    consensus_on_removed(raftd.consensus,
                         &(struct peer_removed){core()->hard_state.term,
                                                consensus_membership(raftd.consensus)->index + 1});
    ck_assert(consensus_is_removed(raftd.consensus));
    world_advance(STEP_MS);
    members.on_reply(members.context, BUS_NOT_SENT, 0, NULL);
    ck_assert_uint_eq(status_of(call), PROTO_STATUS_UNAVAILABLE);
    world_stop();
}
END_TEST

START_TEST(test_write_waits_before_a_full_socket_and_is_refused_in_time)
{
    start_follower();
    members.is_blocked = true;
    struct call *refused = call_propose(1, 1);
    ck_assert_uint_eq(status_of(refused), PENDING);
    follow_for(ROUTER_HELD_MS_MAX - STEP_MS);
    struct call *sent = call_propose(1, 1);
    ck_assert_uint_eq(status_of(refused), PENDING);
    follow_for(2 * STEP_MS);
    ck_assert_uint_eq(status_of(refused), PROTO_STATUS_BUSY);
    ck_assert_uint_eq(members.forwards, 0);
    members.is_blocked = false;
    follow_for(STEP_MS);
    ck_assert_uint_eq(members.forwards, 1);
    reply_result(PROTO_STATUS_OK, 0);
    ck_assert_uint_eq(status_of(sent), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

/* The leader is heard, but answers no PING. */
static void expect_held_longer_only_just_after_a_silence(void)
{
    start_follower();
    members.are_silent = true;
    struct call *early = call_propose(1, 1);
    ck_assert_uint_eq(status_of(early), PENDING);
    follow_for(ELECTION_MS);
    events_on_silent(&raftd, OTHER);
    follow_for(2 * ELECTION_MS - STEP_MS);
    struct call *late = call_propose(1, 1);
    ck_assert_uint_eq(status_of(early), PENDING);
    follow_for(2 * STEP_MS);
    ck_assert_uint_eq(status_of(early), PROTO_STATUS_UNAVAILABLE);
    follow_for(2 * ELECTION_MS);
    ck_assert_uint_eq(status_of(late), PROTO_STATUS_UNAVAILABLE);
    ck_assert_uint_eq(members.forwards, 0);
    world_stop();
}

START_TEST(test_write_is_held_longer_only_just_after_a_silence)
{
    expect_held_longer_only_just_after_a_silence();
}
END_TEST

START_TEST(test_short_election_timeout_does_not_shorten_the_wait_for_a_known_leader)
{
    config.election_timeout_ms = 2 * STEP_MS;
    expect_held_longer_only_just_after_a_silence();
}
END_TEST

START_TEST(test_write_outlasts_a_short_outage_in_which_the_leader_is_lost)
{
    config.election_timeout_ms = 2 * STEP_MS;
    start_follower();
    members.are_silent = true;
    struct call *call = call_propose(1, 1);
    follow_for(2 * config.election_timeout_ms);
    WAIT_UNTIL(!core()->leader, world_advance(ROUTER_POLL_MS));
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(status_of(call), PENDING);
    members.are_silent = false;
    follow_for(STEP_MS);
    ck_assert_uint_eq(members.forwards, 1);
    reply_result(PROTO_STATUS_OK, 0);
    ck_assert_uint_eq(status_of(call), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_write_waits_for_a_silent_leader_until_another_one_leads)
{
    start_follower();
    struct call *call = call_propose(1, 1);
    ck_assert_uint_eq(status_of(call), PENDING);
    members.are_silent = true;
    events_on_silent(&raftd, OTHER);
    world_advance(3 * ELECTION_MS);
    ck_assert_uint_eq(core()->leader, 0);
    ck_assert_uint_eq(call->status, PENDING);
    ck_assert_uint_eq(members.abandoned, 0);
    events_on_message(&raftd, &(struct raft_message){.type = RAFT_HEARTBEAT,
                                                     .from = OTHER + 1,
                                                     .to = core()->self,
                                                     .term = core()->hard_state.term + 1});
    ck_assert_uint_eq(members.abandoned, OTHER);
    ck_assert_uint_eq(members.forwards, 1);
    world_stop();
}
END_TEST

static void reply_index(uint16_t status)
{
    struct buffer body = {0};
    read_index_ok_encode(&body, &(struct read_index_reply){.status = status});
    reply(PROTO_READ_INDEX_OK, &body);
}

/* The first attempt is answered while its retry is held, or after that was forwarded. */
static void expect_late_reply(uint16_t status, bool is_retry_sent, uint16_t expected)
{
    start_follower();
    struct call *call = call_read();
    ck_assert_uint_eq(status_of(call), PENDING);
    void *first = members.context;
    events_on_silent(&raftd, OTHER);
    if (is_retry_sent)
        world_advance(ROUTER_POLL_MS);
    void *second = members.context;
    members.context = first;
    reply_index(status);
    ck_assert_uint_eq(status_of(call), expected);
    ck_assert(router_is_idle(raftd.router) == (expected != PENDING));
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, 1u + is_retry_sent);
    members.context = second;
    if (is_retry_sent)
        reply_index(PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(call), PROTO_STATUS_OK);
    world_stop();
}

START_TEST(test_late_success_ends_a_held_retry)
{
    expect_late_reply(PROTO_STATUS_OK, false, PROTO_STATUS_OK);
}
END_TEST

START_TEST(test_late_success_overtakes_a_forwarded_retry)
{
    expect_late_reply(PROTO_STATUS_OK, true, PROTO_STATUS_OK);
}
END_TEST

START_TEST(test_late_failure_waits_for_the_retry)
{
    expect_late_reply(PROTO_STATUS_UNAVAILABLE, true, PENDING);
}
END_TEST

START_TEST(test_read_does_not_wait_for_a_silent_connection)
{
    start_follower();
    ck_assert_uint_eq(status_of(call_read()), PENDING);
    events_on_silent(&raftd, OTHER + 1);
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, 1);
    events_on_silent(&raftd, OTHER);
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, 2);
    world_stop();
}
END_TEST

static void reply_status(uint16_t type, uint16_t status)
{
    struct buffer body = {0};
    wire_put_u16(&body, status);
    reply(type, &body);
}

/* The call waits at this leader, at the next one, and at a third one, which loses it once. */
static void expect_retried(struct call *(*send)(void), uint16_t reply_type)
{
    world_start(3);
    members.are_silent = true;
    struct call *call = send();
    ck_assert_uint_eq(status_of(call), PENDING);
    members_lead(core()->hard_state.term + 1);
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, 1);

    members_lead(core()->hard_state.term + 1);
    reply_status(reply_type, PROTO_STATUS_BUSY); /* too late */
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, 2);

    members.on_reply(members.context, BUS_PEER_GONE, 0, NULL);
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, 3);
    ck_assert(!router_is_idle(raftd.router));
    reply_status(reply_type, PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(call), PROTO_STATUS_OK);
    ck_assert(router_is_idle(raftd.router));
    world_stop();
}

START_TEST(test_read_follows_the_leaders)
{
    expect_retried(call_read, PROTO_READ_INDEX_OK);
}
END_TEST

START_TEST(test_lease_call_follows_the_leaders)
{
    expect_retried(call_lease, PROTO_LEASE_OK);
}
END_TEST

START_TEST(test_changes_are_not_repeated_for_a_new_leader)
{
    start_follower();
    for (unsigned i = 1; i <= 2; i++) {
        struct call *call = i == 1 ? call_propose(1, 1) : call_remove(3);
        ck_assert_uint_eq(status_of(call), PENDING);
        members_lead(core()->hard_state.term + 1);
        world_advance(ROUTER_POLL_MS);
        members.on_reply(members.context, BUS_PEER_GONE, 0, NULL);
        world_advance(ROUTER_POLL_MS);
        ck_assert_uint_eq(members.forwards, i);
        ck_assert_uint_eq(call->status, PROTO_STATUS_UNKNOWN);
    }
    world_stop();
}
END_TEST

static int receive_forward(uint16_t type)
{
    struct buffer message = {0};
    peer_forward_encode(&message,
                        &(struct peer_forward){.type = type, .term = core()->hard_state.term});
    struct bus_request request = {.type = PROTO_FORWARD,
                                  .body = wire_reader_of(message.bytes, message.length)};
    int code = events_on_call(&raftd, OTHER, &request);
    buffer_free(&message);
    return code;
}

START_TEST(test_forwarded_read_is_not_forwarded_again)
{
    world_start(5); /* the forwarder and the leader are no quorum */
    members.are_silent = true;
    ck_assert_int_eq(receive_forward(PROTO_READ_INDEX), 0);
    members_lead(core()->hard_state.term + 1);
    ck_assert_int_eq(receive_forward(PROTO_READ_INDEX), 0);
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, 0);
    ck_assert(router_is_idle(raftd.router));
    world_stop();
}
END_TEST

START_TEST(test_only_requests_for_the_leader_can_be_forwarded)
{
    world_start(3);
    ck_assert_int_eq(receive_forward(PROTO_AVAILABILITY), -EPROTO);
    ck_assert_int_eq(receive_forward(PROTO_RESULT), -EPROTO);
    ck_assert_int_eq(receive_forward(UINT16_MAX), -EPROTO);
    world_stop();
}
END_TEST

START_TEST(test_follower_learns_the_commit_index_from_a_result)
{
    static const struct {
        uint16_t status;
        bool is_missing, has_other_term, is_committed;
    } rows[] = {
        {.is_committed = true},   {.status = PROTO_STATUS_UNKNOWN}, {.is_missing = true},
        {.has_other_term = true}, {.is_committed = true},
    };
    start_follower();
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        uint64_t before = core()->commit_index, index = receive_entry();
        members_lead(core()->hard_state.term + rows[i].has_other_term);
        struct call *call = call_propose(1, 1);
        ck_assert_uint_eq(status_of(call), PENDING);
        reply_result(rows[i].status, index + rows[i].is_missing);
        ck_assert_uint_eq(status_of(call), rows[i].status);
        ck_assert_uint_eq(core()->commit_index, rows[i].is_committed ? index : before);
        ck_assert_uint_eq(storaged.applied_index, core()->commit_index);
    }
    world_stop();
}
END_TEST

/* Reads wait for the entry in any case, but only the leader's own entry may be applied without it. */
START_TEST(test_follower_remembers_a_result_after_a_restart)
{
    static const struct {
        bool is_missing, has_other_term;
    } rows[] = {{false}, {.has_other_term = true}, {.is_missing = true}};
    world_start(3);
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        members_lead(core()->hard_state.term + 1);
        uint64_t index = receive_entry() + rows[i].is_missing;
        members_lead(core()->hard_state.term + rows[i].has_other_term);
        ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
        storaged.hangs = true;
        reply_result(PROTO_STATUS_OK, index);
        world_restart();
        storaged_resume();
        world_settle();
        uint64_t cluster = raftd.node_state.sent.cluster;
        ck_assert_uint_eq(applied_file_read_acknowledged(cluster).index, index);
        ck_assert_uint_eq(applied_file_read_acknowledged(cluster + 1).index, 0);
        ck_assert_int_eq(core()->commit_index >= index, i == 0);
    }
    world_stop();
}
END_TEST

START_TEST(test_calls_of_all_front_ends_are_held)
{
    const unsigned count = 2 * LIMIT_FRONTS_MAX * LIMIT_BUS_CALLS_MAX;
    start_follower();
    members.are_silent = true;
    for (unsigned i = 0; i < count; i++)
        call_propose(1, 1);
    ck_assert_uint_eq(calls_with(PENDING), count);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_UNAVAILABLE);
    ck_assert_uint_eq(members.forwards, 0);
    members.are_silent = false;
    ck_assert_uint_eq(calls_with(PENDING), count);
    ck_assert_uint_eq(members.forwards, count);
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, count);
    members.are_silent = true; /* no slot is in use any more */
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
    world_stop();
}
END_TEST

START_TEST(test_held_calls_keep_their_slots_when_they_are_repeated)
{
    start_follower();
    members.is_full = true;
    for (unsigned i = 0; i < ROUTER_HELD_MAX; i++)
        call_propose(1, 1);
    world_advance(2 * STEP_MS);
    ck_assert_uint_eq(calls_with(PENDING), ROUTER_HELD_MAX);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_BUSY);
    members.is_full = false;
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(members.forwards, ROUTER_HELD_MAX);
    world_stop();
}
END_TEST

static void expect_held_for(uint64_t ms)
{
    start_follower();
    members.are_silent = true;
    struct call *call = call_propose(1, 1);
    world_advance(ms);
    ck_assert_uint_eq(call->status, PENDING);
    world_advance(ROUTER_POLL_MS);
    ck_assert_uint_eq(call->status, PROTO_STATUS_UNAVAILABLE);
    members.are_silent = false;
    members_lead(core()->hard_state.term + 1);
    call = call_propose(1, 1);
    world_settle();
    ck_assert_uint_eq(members.forwards, 1);
    reply_result(PROTO_STATUS_OK, receive_entry());
    ck_assert_uint_eq(status_of(call), PROTO_STATUS_OK);
}

START_TEST(test_calls_are_held_for_two_election_timeouts)
{
    expect_held_for(2 * ELECTION_MS);
    world_stop();
}
END_TEST

START_TEST(test_calls_are_not_held_until_the_front_end_gives_up)
{
    config.election_timeout_ms = LIMIT_WRITE_MS_MAX;
    expect_held_for(ROUTER_HELD_MS_MAX);
    world_stop();
}
END_TEST

/* The front ends may connect before storaged has reported its status. */
START_TEST(test_calls_are_held_while_raftd_starts)
{
    world_start(1);
    storaged.hangs = true;
    world_restart();
    struct call *read = call_read(), *write = call_propose(1, 1);
    ck_assert_uint_eq(calls_with(PENDING), 2);
    storaged_resume();
    ck_assert_uint_eq(status_of(read), PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(write), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

static void expect_refusal_after_two_election_timeouts_without_a_leader(void)
{
    world_start(1);
    storaged.hangs = true;
    world_restart();
    struct call *read = call_read();
    world_advance(2 * config.election_timeout_ms);
    ck_assert_uint_eq(read->status, PROTO_STATUS_UNAVAILABLE);
    storaged_resume();
    world_stop();
}

START_TEST(test_calls_are_refused_if_the_start_takes_long)
{
    expect_refusal_after_two_election_timeouts_without_a_leader();
}
END_TEST

START_TEST(test_short_election_timeout_shortens_the_wait_without_a_leader)
{
    config.election_timeout_ms = 2 * STEP_MS;
    expect_refusal_after_two_election_timeouts_without_a_leader();
}
END_TEST

UNIT_MAIN("forwarding", test_leader_appends_forwarded_commands_only_in_their_term,
          test_follower_repeats_a_refused_write_but_not_a_lost_one,
          test_write_that_never_left_is_repeated,
          test_follower_that_is_told_of_its_removal_refuses_at_once,
          test_write_waits_before_a_full_socket_and_is_refused_in_time,
          test_write_waits_for_a_silent_leader_until_another_one_leads,
          test_read_does_not_wait_for_a_silent_connection, test_late_success_ends_a_held_retry,
          test_late_success_overtakes_a_forwarded_retry, test_late_failure_waits_for_the_retry,
          test_write_is_held_longer_only_just_after_a_silence,
          test_short_election_timeout_does_not_shorten_the_wait_for_a_known_leader,
          test_write_outlasts_a_short_outage_in_which_the_leader_is_lost,

          test_read_follows_the_leaders, test_lease_call_follows_the_leaders,
          test_changes_are_not_repeated_for_a_new_leader,
          test_forwarded_read_is_not_forwarded_again,
          test_only_requests_for_the_leader_can_be_forwarded,
          test_follower_learns_the_commit_index_from_a_result,
          test_follower_remembers_a_result_after_a_restart, test_calls_of_all_front_ends_are_held,
          test_held_calls_keep_their_slots_when_they_are_repeated,
          test_calls_are_held_for_two_election_timeouts,
          test_calls_are_not_held_until_the_front_end_gives_up,
          test_calls_are_held_while_raftd_starts, test_calls_are_refused_if_the_start_takes_long,
          test_short_election_timeout_shortens_the_wait_without_a_leader)
