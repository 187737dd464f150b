#include "tests/unit/unit.h"

#include "common/buffer.h"
#include "proto/message.h"
#include "proto/raft/snapshot.h"
#include "raftd/replication/snapshot_out.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

/* Tests snapshot_out.c alone: this file replaces storaged, the member and the core. Every call can
 * be refused, lost, late, or answered with an invalid message. */

#define MEMBER 9u
#define VIEW 5u
#define INDEX 100u
#define CHUNKS_MAX 200u
#define PENDING_MAX (SNAPSHOT_OUT_WINDOW_MAX + 4)

enum fault { FAULT_NONE, NOT_SENT, TIMED_OUT, GONE, WRONG_TYPE, CUT_SHORT, BAD_STATUS, FAULTS };

static struct loop *loop;
static struct snapshot_out *out;
static struct raft raft = {.self = 1, .hard_state = {.term = 4}};
static struct membership membership = {.count = 1, .numbers = {MEMBER}, .servers = {{.id = "n9"}}};

static struct pending {
    bus_reply_fn *fn; /* NULL: free */
    void *context;
    bool to_member;
    uint16_t type;
    uint64_t order, sent_ms;
    enum fault fault;
    struct buffer body;
} pending[PENDING_MAX];

static struct {
    unsigned calls, fault_at; /* the number of the call that fails, from 1; 0: none */
    enum fault fault;
    unsigned chunks;
    size_t chunk_bytes[CHUNKS_MAX];
    unsigned chunks_read, chunks_given, window, window_allowed;
    size_t window_bytes, window_bytes_max;
    unsigned opened, closed, begun, ended, sent_ok, sent_failed;
    bool failed; /* as reported to consensus */
    struct hello storaged;
} world;

/* ---- replaced functions ---- */

static uint64_t now_ms = 1;

uint64_t __wrap_loop_now_ms(const struct loop *of);
uint64_t __wrap_loop_now_ms(const struct loop *of)
{
    (void)of;
    return now_ms;
}

struct bus_client *feed_storaged(struct feed *feed)
{
    return (struct bus_client *)feed;
}

const struct hello *feed_storaged_hello(const struct feed *feed)
{
    (void)feed;
    return &world.storaged;
}

const struct raft *consensus_raft(const struct consensus *consensus)
{
    (void)consensus;
    return &raft;
}

const struct membership *consensus_membership(const struct consensus *consensus)
{
    (void)consensus;
    return &membership;
}

void consensus_snapshot_sent(struct consensus *consensus, uint64_t member, uint64_t index, bool ok)
{
    (void)consensus;
    ck_assert_uint_eq(member, MEMBER);
    ck_assert(!snapshot_out_is_sending(out, MEMBER));
    ck_assert(!ok || index == INDEX);
    world.sent_ok += ok;
    world.sent_failed += !ok;
    world.failed = world.failed || !ok;
}

static int call(bool to_member, uint16_t type, const struct buffer *body, bus_reply_fn *fn,
                void *context)
{
    struct pending *place = pending;
    enum fault fault = ++world.calls == world.fault_at ? world.fault : FAULT_NONE;
    if (fault == NOT_SENT)
        return BUS_DOWN;
    while (place->fn)
        place++;
    ck_assert(place < pending + PENDING_MAX);
    *place = (struct pending){.fn = fn,
                              .context = context,
                              .to_member = to_member,
                              .type = type,
                              .order = world.calls,
                              .sent_ms = now_ms,
                              .fault = fault};
    buffer_append(&place->body, body->bytes, body->length);
    return 0;
}

int bus_call(struct bus_client *client, uint16_t type, struct buffer *body, uint64_t deadline_ms,
             bus_reply_fn *fn, void *context)
{
    (void)client;
    (void)deadline_ms;
    return call(false, type, body, fn, context);
}

static void member_looks(uint16_t type, const struct buffer *body);

int peers_call(struct peers *peers, uint64_t number, uint16_t type, const struct buffer *body,
               uint64_t deadline_ms, bus_reply_fn *fn, void *context)
{
    (void)peers;
    (void)deadline_ms;
    ck_assert_uint_eq(number, MEMBER);
    ck_assert_msg(!world.failed, "a stream that failed goes on");
    int code = call(true, type, body, fn, context);
    if (!code)
        member_looks(type, body);
    return code;
}

/* ---- storaged and the member ---- */

/* A chunk with arbitrary bytes, except for the number of keys. */
static void make_chunk(struct buffer *into, unsigned chunk)
{
    wire_put_u32(into, chunk * 7);
    wire_put_u32(into, chunk + 1);
    while (into->length < world.chunk_bytes[chunk])
        wire_put_u8(into, (uint8_t)(chunk + into->length));
}

static void member_takes_chunk(struct wire_reader *body)
{
    struct buffer want = {0};
    struct install_chunk given;
    ck_assert_int_eq(install_chunk_decode(body, &given), 0);
    ck_assert_uint_eq(given.number, world.chunks_given++);
    make_chunk(&want, given.number);
    ck_assert_uint_eq(given.chunk_bytes, want.length);
    ck_assert_mem_eq(given.chunk, want.bytes, want.length);
    world.window_bytes += want.length;
    if (world.window_bytes > world.window_bytes_max)
        world.window_bytes_max = world.window_bytes;
    ck_assert_uint_le(++world.window, world.window_allowed);
    buffer_free(&want);
}

static void member_looks(uint16_t type, const struct buffer *bytes)
{
    struct wire_reader body = wire_reader_of(bytes->bytes, bytes->length);
    struct snapshot_begin begin;
    struct install_end end;
    if (type == PROTO_SNAPSHOT_BEGIN_TO) {
        world.begun++;
        ck_assert_int_eq(snapshot_begin_decode(&body, &begin), 0);
        ck_assert(begin.index == INDEX && begin.term == 3 && begin.leader_term == 4);
    } else if (type == PROTO_SNAPSHOT_CHUNK_TO) {
        member_takes_chunk(&body);
    } else {
        ck_assert_uint_eq(type, PROTO_SNAPSHOT_END_TO);
        world.ended++;
        ck_assert_uint_eq(world.chunks_given, world.chunks);
        ck_assert_uint_eq(world.window, 0);
        ck_assert_int_eq(install_end_decode(&body, &end), 0);
        ck_assert(end.index == INDEX && end.term == 3 && end.keys == 77 && end.state_hash[3] == 8);
        ck_assert_uint_eq(end.configuration_bytes, 4);
        ck_assert_mem_eq(end.configuration, "conf", 4);
    }
}

static uint16_t storaged_opens(struct buffer *reply, uint16_t status)
{
    struct snapshot_opened opened = {.status = status,
                                     .view = VIEW,
                                     .index = INDEX,
                                     .term = 3,
                                     .keys = 77,
                                     .state_hash = {[3] = 8},
                                     .configuration = (const uint8_t *)"conf",
                                     .configuration_bytes = 4};
    world.opened += status == PROTO_STATUS_OK;
    snapshot_opened_encode(reply, &opened);
    return PROTO_SNAPSHOT_OPENED;
}

static uint16_t storaged_reads(struct wire_reader *body, struct buffer *reply, uint16_t status)
{
    struct snapshot_read read;
    ck_assert_int_eq(snapshot_read_decode(body, &read), 0);
    ck_assert_uint_eq(read.view, VIEW);
    ck_assert_uint_eq(read.chunk, world.chunks_read++);
    ck_assert_uint_lt(read.chunk, world.chunks);
    wire_put_u16(reply, status);
    wire_put_u8(reply, read.chunk + 1 == world.chunks);
    struct buffer chunk = {0};
    make_chunk(&chunk, read.chunk);
    wire_put_bytes(reply, chunk.bytes, chunk.length);
    buffer_free(&chunk);
    return PROTO_SNAPSHOT_CHUNK;
}

static uint16_t reply_of(struct pending *call_, struct buffer *reply)
{
    struct wire_reader body = wire_reader_of(call_->body.bytes, call_->body.length);
    uint16_t status = call_->fault == BAD_STATUS ? PROTO_STATUS_TIMEOUT : PROTO_STATUS_OK;
    uint64_t view;
    if (call_->type == PROTO_SNAPSHOT_OPEN)
        return storaged_opens(reply, status);
    if (call_->type == PROTO_SNAPSHOT_READ)
        return storaged_reads(&body, reply, status);
    if (call_->type == PROTO_SNAPSHOT_CLOSE) {
        ck_assert_int_eq(snapshot_close_decode(&body, &view), 0);
        ck_assert_uint_eq(view, VIEW);
        world.closed++;
        return PROTO_SNAPSHOT_CLOSED;
    }
    install_ok_encode(reply, &(struct install_reply){.status = status, .reason = ""});
    return PROTO_SNAPSHOT_TAKEN;
}

/* Ends the call, with a fault if there is one. */
static void answer(struct pending *place)
{
    struct pending call_ = *place;
    struct buffer reply = {0};
    place->fn = NULL;
    if (call_.type == PROTO_SNAPSHOT_CHUNK_TO) {
        world.window--;
        world.window_bytes -= call_.body.length - 4;
    }
    if (call_.fault == TIMED_OUT || call_.fault == GONE) {
        call_.fn(call_.context, call_.fault == GONE ? BUS_PEER_GONE : BUS_TIMED_OUT, 0, NULL);
    } else {
        uint16_t type = reply_of(&call_, &reply);
        size_t length = call_.fault == CUT_SHORT && reply.length ? 1 : reply.length;
        struct wire_reader body = wire_reader_of(reply.bytes, length);
        call_.fn(call_.context, BUS_REPLIED, call_.fault == WRONG_TYPE ? PROTO_REFUSED : type,
                 &body);
    }
    buffer_free(&reply);
    buffer_free(&call_.body);
}

/* The oldest call to storaged or to the member. Both answer in order. */
static struct pending *oldest(bool to_member)
{
    struct pending *found = NULL;
    for (struct pending *place = pending; place < pending + PENDING_MAX; place++)
        if (place->fn && place->to_member == to_member && (!found || place->order < found->order))
            found = place;
    return found;
}

/* Runs until no call is in flight. A slow member answers only when storaged has no more calls. */
static void run(bool slow_member)
{
    for (;;) {
        struct pending *place = oldest(!slow_member);
        if (!place)
            place = oldest(slow_member);
        if (!place)
            return;
        answer(place);
    }
}

static void begin(unsigned chunks, size_t chunk_bytes)
{
    memset(&world, 0, sizeof(world));
    world.chunks = chunks;
    world.window_allowed = SNAPSHOT_OUT_WINDOW_MIN;
    for (unsigned i = 0; i < chunks; i++)
        world.chunk_bytes[i] = chunk_bytes;
    ck_assert_int_eq(loop_new(&loop), 0);
    loop_turn(loop, 0);
    static const uint32_t conditions;
    out = snapshot_out_new(
        &(struct snapshot_out_options){.loop = loop, .feed = (void *)1, .conditions = &conditions});
}

static void end(void)
{
    snapshot_out_free(out);
    loop_free(loop);
    for (unsigned i = 0; i < PENDING_MAX; i++)
        if (pending[i].fn)
            buffer_free(&pending[i].body);
    memset(pending, 0, sizeof(pending));
}

START_TEST(test_snapshot_out_sends_everything_in_order)
{
    for (unsigned slow = 0; slow < 2; slow++) {
        begin(CHUNKS_MAX, 1000);
        ck_assert_uint_eq(snapshot_out_keep_after(out), UINT64_MAX);
        snapshot_out_begin(out, MEMBER);
        ck_assert(snapshot_out_is_sending(out, MEMBER));
        ck_assert(!snapshot_out_is_sending(out, MEMBER + 1));
        unsigned calls = world.calls;
        snapshot_out_begin(out, MEMBER); /* one is being sent already */
        snapshot_out_begin(out, MEMBER + 1);
        ck_assert_uint_eq(world.calls, calls);
        answer(oldest(false));
        ck_assert_uint_eq(snapshot_out_keep_after(out), INDEX);
        run(slow);
        ck_assert_uint_eq(world.sent_ok, 1);
        ck_assert_uint_eq(world.sent_failed, 0);
        ck_assert_uint_eq(world.ended, 1);
        ck_assert_uint_eq(world.closed, 1);
        /* Until the member requests the next entries. */
        ck_assert_uint_eq(snapshot_out_keep_after(out), INDEX);
        end();
    }
}
END_TEST

/* Chunk n has n + 1 records, and the first 77 of them are keys. */
START_TEST(test_snapshot_out_progress_counts_what_the_member_has_accepted)
{
    begin(20, 1000);
    snapshot_out_begin(out, MEMBER);
    answer(oldest(false));
    ck_assert_uint_eq(snapshot_out_progress(out).phase, SNAPSHOT_NONE); /* it may refuse */
    answer(oldest(true));
    for (unsigned chunks = 0; chunks <= 20; chunks++) {
        while (oldest(false))
            answer(oldest(false));
        now_ms += 7;
        struct snapshot_progress progress = snapshot_out_progress(out);
        ck_assert_str_eq(progress.node_id, "n9");
        ck_assert_uint_eq(progress.bytes, chunks * 1000);
        ck_assert_uint_eq(progress.keys, MIN(chunks * (chunks + 1) / 2, 77));
        ck_assert_uint_eq(progress.phase, chunks < 12   ? SNAPSHOT_KEYS
                                          : chunks < 20 ? SNAPSHOT_HISTORY
                                                        : SNAPSHOT_INSTALLING);
        ck_assert(progress.idle_ms == 7 && progress.elapsed_ms == 7 * (chunks + 1));
        world.window_allowed = SNAPSHOT_OUT_WINDOW_MAX;
        answer(oldest(true));
    }
    ck_assert_uint_eq(snapshot_out_progress(out).phase, SNAPSHOT_NONE);
    end();
}
END_TEST

START_TEST(test_snapshot_out_sends_large_chunks_alone)
{
    begin(40, 300000);
    world.chunk_bytes[3] = world.chunk_bytes[4] = 17u << 20;
    world.chunk_bytes[20] = 17u << 20;
    snapshot_out_begin(out, MEMBER);
    run(true);
    ck_assert_uint_eq(world.sent_ok, 1);
    ck_assert_uint_lt(world.window_bytes_max, (17u << 20) + (1u << 20));
    end();
}
END_TEST

/* Runs until so many chunks were sent. The link or disk needs `chunk_ms` for one after the other. */
static void run_at_distance(uint64_t round_trip_ms, uint64_t chunk_ms, unsigned chunks)
{
    snapshot_out_begin(out, MEMBER);
    while (world.chunks_given < chunks) {
        struct pending *place = oldest(!oldest(false));
        if (place->to_member)
            now_ms = MAX(now_ms, place->sent_ms + round_trip_ms);
        now_ms += place->type == PROTO_SNAPSHOT_CHUNK_TO ? chunk_ms : 0;
        answer(place);
    }
}

START_TEST(test_snapshot_out_window_grows_with_distance_and_shrinks_in_a_queue)
{
    begin(CHUNKS_MAX, 100);
    world.window_allowed = SNAPSHOT_OUT_WINDOW_MAX;
    run_at_distance(50, 1, CHUNKS_MAX / 2);
    ck_assert_uint_eq(world.window, SNAPSHOT_OUT_WINDOW_MAX);
    run_at_distance(50, 250, CHUNKS_MAX / 2 + 1);
    world.window_allowed = SNAPSHOT_OUT_WINDOW_MIN;
    run_at_distance(50, 250, CHUNKS_MAX);
    run(false);
    ck_assert_uint_eq(world.sent_ok, 1);
    end();
}
END_TEST

START_TEST(test_snapshot_out_window_stays_small_for_a_slow_member)
{
    begin(CHUNKS_MAX, 100);
    run_at_distance(50, 250, CHUNKS_MAX);
    ck_assert_uint_eq(world.window, SNAPSHOT_OUT_WINDOW_MIN);
    end();
}
END_TEST

/* Every call, with every fault. */
START_TEST(test_snapshot_out_any_failure_ends_the_transfer_once)
{
    begin(6, 100);
    snapshot_out_begin(out, MEMBER);
    run(false);
    unsigned calls = world.calls, tried = 0;
    end();
    for (unsigned at = 1; at <= calls; at++)
        for (enum fault fault = NOT_SENT; fault < FAULTS; fault++) {
            bool slow = (at + fault) % 2;
            begin(6, 100);
            world.fault_at = at;
            world.fault = fault;
            snapshot_out_begin(out, MEMBER);
            run(slow);
            bool is_close = world.sent_ok; /* the last call is CLOSE, whose answer is ignored */
            ck_assert_msg(world.sent_ok + world.sent_failed == 1, "call %u, fault %u: %u, %u", at,
                          fault, world.sent_ok, world.sent_failed);
            ck_assert(!snapshot_out_is_sending(out, MEMBER));
            if (!is_close && world.opened && world.fault_at > 1)
                ck_assert_uint_eq(world.closed, 1);
            unsigned before = world.calls;
            snapshot_out_begin(out, MEMBER); /* only after a pause */
            ck_assert(is_close || world.calls == before);
            tried += !is_close;
            end();
        }
    ck_assert_uint_gt(tried, 6 * 10);
}
END_TEST

/* In the new process, the same number may name the view of a backup. */
START_TEST(test_snapshot_out_neither_reads_nor_closes_a_view_of_an_earlier_storaged)
{
    begin(6, 100);
    snapshot_out_begin(out, MEMBER);
    answer(oldest(false));
    world.storaged.boot_epoch++;
    run(false);
    ck_assert_uint_eq(world.sent_failed, 1);
    ck_assert_uint_eq(world.chunks_read + world.closed, 0);
    end();
}
END_TEST

START_TEST(test_snapshot_out_sends_nothing_after_it_was_stopped)
{
    for (unsigned after = 0; after < 20; after++) {
        begin(6, 100);
        snapshot_out_begin(out, MEMBER);
        for (unsigned i = 0; i < after; i++) {
            struct pending *place = oldest(i % 2);
            place = place ? place : oldest(!(i % 2));
            if (place)
                answer(place);
        }
        bool was_through = world.sent_ok;
        snapshot_out_stop_all(out, "test");
        world.failed = true; /* there must be no further call to the member */
        ck_assert(!snapshot_out_is_sending(out, MEMBER));
        if (after % 3)
            run(false); /* otherwise it is freed while calls are in flight */
        ck_assert_uint_eq(world.sent_ok + world.sent_failed, was_through);
        if (!was_through)
            ck_assert_uint_eq(snapshot_out_keep_after(out), UINT64_MAX);
        end();
    }
}
END_TEST

START_TEST(test_snapshot_out_pause_and_kept_entries_end)
{
    begin(6, 100);
    world.fault_at = 1;
    world.fault = NOT_SENT;
    snapshot_out_begin(out, MEMBER);
    world.failed = false;
    now_ms += SNAPSHOT_OUT_PAUSE_MS - 1;
    for (unsigned sent = 0; sent < 2; sent++) {
        now_ms += sent;
        snapshot_out_begin(out, MEMBER);
        run(false);
        ck_assert_uint_eq(world.sent_ok, sent);
    }
    now_ms += SNAPSHOT_OUT_KEEP_MS(raft.timing.election_ms) - 1;
    ck_assert_uint_eq(snapshot_out_keep_after(out), INDEX);
    now_ms++;
    ck_assert_uint_eq(snapshot_out_keep_after(out), UINT64_MAX);
    end();
}
END_TEST

START_TEST(test_snapshot_out_keeps_the_log_until_the_member_has_caught_up)
{
    raft.configuration.members_count = 1;
    raft.configuration.members[0].number = MEMBER;
    raft.commit_index = INDEX + 10;
    for (unsigned stalls = 0; stalls < 2; stalls++) {
        uint64_t *match = &raft.progress[0].match;
        *match = 0;
        begin(6, 100);
        snapshot_out_begin(out, MEMBER);
        run(false);
        ck_assert_uint_eq(snapshot_out_keep_bytes(out), LIMIT_LOG_HELD_BYTES + 6 * 100);
        snapshot_out_begin(out, MEMBER + 1); /* its view is not open yet */
        for (*match = INDEX + 1; *match < raft.commit_index; ++*match) {
            now_ms += SNAPSHOT_OUT_KEEP_MS(raft.timing.election_ms) - 1;
            ck_assert_uint_eq(snapshot_out_keep_after(out), *match);
        }
        *match -= stalls;
        now_ms += stalls ? SNAPSHOT_OUT_KEEP_MS(raft.timing.election_ms) : 0;
        ck_assert_uint_eq(snapshot_out_keep_after(out), UINT64_MAX);
        end();
    }
    raft.configuration.members_count = 0;
}
END_TEST

/* Otherwise, a member with a full disk would keep all that follow it from catching up. */
START_TEST(test_snapshot_out_pause_concerns_only_one_member)
{
    begin(6, 100);
    world.fault_at = 2;
    world.fault = BAD_STATUS;
    snapshot_out_begin(out, MEMBER);
    run(false);
    ck_assert_uint_eq(world.sent_failed, 1);
    snapshot_out_begin(out, MEMBER);
    snapshot_out_begin(out, MEMBER + 1);
    ck_assert(snapshot_out_is_sending(out, MEMBER + 1));
    end();
}
END_TEST

UNIT_MAIN("snapshot_out", test_snapshot_out_pause_concerns_only_one_member,
          test_snapshot_out_pause_and_kept_entries_end, test_snapshot_out_sends_everything_in_order,
          test_snapshot_out_sends_large_chunks_alone,
          test_snapshot_out_progress_counts_what_the_member_has_accepted,
          test_snapshot_out_window_grows_with_distance_and_shrinks_in_a_queue,
          test_snapshot_out_window_stays_small_for_a_slow_member,
          test_snapshot_out_keeps_the_log_until_the_member_has_caught_up,
          test_snapshot_out_any_failure_ends_the_transfer_once,
          test_snapshot_out_neither_reads_nor_closes_a_view_of_an_earlier_storaged,
          test_snapshot_out_sends_nothing_after_it_was_stopped)
