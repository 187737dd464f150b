#include "tests/unit/raftd/whole/world.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "common/file.h"
#include "proto/commands/envelope.h"
#include "proto/commands/lease.h"
#include "proto/commands/work.h"
#include "raftd/consensus/private.h"
#include "tests/unit/raftd/proxy.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define FRONTS_MAX (3 * LIMIT_FRONTS_MAX)
#define CALLS_MAX 4096u

struct raftd raftd;
struct config config = {.node_id = "n1",
                        .bootstrap = true,
                        .follower_mode = FOLLOWER_FORWARD,
                        .election_timeout_ms = ELECTION_MS,
                        .heartbeat_interval_ms = STEP_MS,
                        .raft_address = {"127.0.0.1", 0},
                        .raft_advertise_address = {"127.0.0.1", 1},
                        .http_advertise_address = {"127.0.0.1", 1}};
uint64_t disk_free_bytes = 1ull << 40;
bool has_stopped;

static char folder[] = "/tmp/conure-test-raftd-XXXXXX";
static _Atomic uint64_t now_ms = 1000000;
static struct front {
    struct bus_client *client;
    unsigned in_flight;
} fronts[FRONTS_MAX];
static struct call calls[CALLS_MAX];
static unsigned calls_count;

REPLACE(uint64_t, clock_monotonic_ms, void)
{
    return now_ms;
}

REPLACE(uint64_t, clock_monotonic_us, void)
{
    return now_ms * 1000;
}

REPLACE(uint64_t, clock_wall_ms, void)
{
    return 1800000000000 + now_ms;
}

REPLACE(int, file_free_bytes, const char *point, const char *path, uint64_t *ret_bytes)
{
    *ret_bytes = disk_free_bytes;
    return 0;
}

/* The real lock lasts as long as the process, so world_restart could not take it. */
REPLACE(int, datadir_lock_directory, const char *path, const char *name, unsigned wait_ms,
        int *ret_fd, struct error *error)
{
    return 0;
}

REPLACE(void, loop_stop, struct loop *loop, int code)
{
    ck_assert_int_eq(code, EXIT_CODE_OK);
    has_stopped = true;
}

/* So the results of all commands pass through raftd. */
REPLACE(uint64_t, bus_route_name, const struct bus_route *route)
{
    return 0;
}

const struct raft *core(void)
{
    return consensus_raft(raftd.consensus);
}

/* ---- time ---- */

static void on_round_trip(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    *(bool *)context = true;
}

/* Afterwards, all earlier messages of this connection have arrived. */
static void round_trip(struct bus_client *client)
{
    bool has_ended = false;
    if (bus_call(client, PROTO_RAFT_STATUS, status_request_message(&(struct status_request){0}),
                 now_ms + 1, on_round_trip, &has_ended))
        return;
    WAIT_UNTIL(has_ended, loop_turn(raftd.loop, 1));
}

static uint64_t work_done(void)
{
    uint64_t sum = core()->terms.last_index + core()->commit_index;
    for (unsigned i = 0; i < PROTO_NUMBERS_END; i++)
        sum += storaged.calls[i];
    return sum;
}

void world_settle(void)
{
    for (unsigned quiet = 0; quiet < 2;) {
        uint64_t before = work_done();
        loop_turn(raftd.loop, 0);
        for (unsigned i = 0; i < FRONTS_MAX; i++)
            if (fronts[i].in_flight)
                round_trip(fronts[i].client);
        WAIT_UNTIL(core()->persisted_index >= core()->terms.last_index &&
                       !raftd.consensus->compaction.job.is_submitted,
                   loop_turn(raftd.loop, 1));
        round_trip(feed_storaged(raftd.feed));
        quiet = members_reply() || work_done() != before ? 0 : quiet + 1;
    }
}

void world_advance(uint64_t ms)
{
    world_settle();
    for (uint64_t end_ms = now_ms + ms; now_ms < end_ms; world_settle())
        now_ms = MIN(now_ms + STEP_MS, end_ms);
}

/* ---- front ends ---- */

static int on_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    *ret_epoch = raftd.hello.boot_epoch;
    return 0;
}

static void ignore(void *context)
{
}

/* Each one keeps a call for round_trip. */
static struct front *free_front(void)
{
    struct front *front = fronts;
    struct hello hello = hello_of(PROTO_ROLE_HTTPD, 100 + calls_count, config.node_id);
    struct buffer body = {0};
    while (front->in_flight == LIMIT_BUS_CALLS_MAX - 1)
        ck_assert(++front < fronts + FRONTS_MAX);
    if (front->client)
        return front;
    if (front == fronts + LIMIT_FRONTS_MAX)
        world_advance(STEP_MS); /* the bus limits the rate of new connections */
    hello_encode(&body, &hello);
    struct bus_client_options options = {.loop = raftd.loop,
                                         .url = DATADIR_RAFTD_URL,
                                         .hello = body.bytes,
                                         .hello_bytes = body.length,
                                         .on_welcome = on_welcome,
                                         .on_up = ignore,
                                         .on_down = ignore};
    ck_assert_int_eq(bus_client_new(&front->client, &options, NULL), 0);
    buffer_free(&body);
    WAIT_UNTIL(bus_client_is_up(front->client), loop_turn(raftd.loop, 1));
    return front;
}

static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct call *call = context;
    struct result_head head;
    struct message_list list;
    struct result_record record;
    struct members_reply reply;
    ck_assert_int_eq(end, BUS_REPLIED);
    --*call->in_flight;
    if (type == PROTO_RESULT) {
        ck_assert_int_eq(result_decode(body, &head, &list), 0);
        while (result_next(&list, &record))
            call->status = result_refusal(&record);
    } else if (type == PROTO_MEMBERS_OK) {
        ck_assert_int_eq(members_ok_decode(body, &reply), 0);
        call->status = reply.status;
        memcpy(call->reason, reply.reason, sizeof(call->reason));
    } else {
        call->status = type == PROTO_RETURNED ? HANDED_BACK : wire_get_u16(body);
    }
}

/* Frees the body. */
static struct call *send_call(uint16_t type, struct buffer *body)
{
    struct front *front = free_front();
    ck_assert_uint_lt(calls_count, CALLS_MAX);
    struct call *call = &calls[calls_count++];
    *call = (struct call){.status = PENDING, .in_flight = &front->in_flight};
    front->in_flight++;
    ck_assert_int_eq(bus_call(front->client, type, body, now_ms + 3600000, on_reply, call), 0);
    buffer_free(body);
    return call;
}

struct call *call_propose(unsigned count, size_t bytes)
{
    static uint8_t command[LIMIT_VALUE_BYTES_CAP];
    struct buffer body = {0};
    propose_begin(&body);
    for (unsigned i = 0; i < count; i++)
        propose_add(&body, &(struct propose_record){.command = command, .command_bytes = bytes});
    return send_call(PROTO_PROPOSE, &body);
}

struct call *call_command(struct buffer *command)
{
    struct buffer body = {0};
    propose_begin(&body);
    propose_take(&body, command, false);
    return send_call(PROTO_PROPOSE, &body);
}

struct call *call_propose_work(uint32_t steps)
{
    struct buffer command = {0};
    envelope_encode(&command, &(struct envelope){.work_limit = steps});
    return call_command(&command);
}

struct call *call_read(void)
{
    return send_call(PROTO_READ_INDEX, &(struct buffer){0});
}

struct call *call_availability(uint64_t known_version)
{
    struct buffer body = {0};
    availability_encode(&body, &(struct availability_call){known_version});
    return send_call(PROTO_AVAILABILITY, &body);
}

struct call *call_lease(void)
{
    struct buffer body = {0};
    lease_encode(&body, &(struct lease_request){.action = LEASE_SHOW, .id = 1});
    return send_call(PROTO_LEASE, &body);
}

struct call *call_renew(void)
{
    struct buffer body = {0};
    lease_encode(&body, &(struct lease_request){.action = LEASE_RENEW, .id = 1});
    return send_call(PROTO_LEASE, &body);
}

struct call *call_join(unsigned number)
{
    struct buffer body = {0};
    struct join join;
    snprintf(join.id, sizeof(join.id), "n%u", number);
    snprintf(join.raft_address, sizeof(join.raft_address), "127.0.0.1:%u", number);
    join_encode(&body, &join);
    return send_call(PROTO_JOIN, &body);
}

struct call *call_remove(unsigned number)
{
    struct buffer body = {0};
    struct member_name name;
    snprintf(name.id, sizeof(name.id), "n%u", number);
    remove_encode(&body, &name);
    return send_call(PROTO_REMOVE, &body);
}

struct call *call_edit(struct member_edit edit)
{
    struct buffer body = {0};
    member_edit_encode(&body, &edit);
    return send_call(PROTO_MEMBER_EDIT, &body);
}

unsigned calls_with(uint16_t status)
{
    unsigned count = 0;
    world_settle();
    for (unsigned i = 0; i < calls_count; i++)
        count += calls[i].status == status;
    return count;
}

uint16_t status_of(const struct call *call)
{
    world_settle();
    return call->status;
}

/* ---- start and end ---- */

void world_start(unsigned count)
{
    struct error error = {""};
    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_int_eq(datadir_enter(folder, &error), 0);
    ck_assert_int_eq(loop_new(&raftd.loop), 0);
    config.raft_address.port = proxy_free_port();
    raftd.config = &config;
    raftd.hello = hello_of(PROTO_ROLE_RAFTD, 5, config.node_id);
    storaged_start();
    ck_assert_msg(!raftd_open(&raftd, &error), "%s", error.text);
    WAIT_UNTIL(storaged.applied_index, loop_turn(raftd.loop, 1));
    world_settle();
    for (unsigned number = OTHER; number <= count; number++)
        ck_assert_uint_eq(status_of(call_join(number)), PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_OK);
    calls_count = 0;
}

static void close_raftd(void)
{
    for (unsigned i = 0; i < FRONTS_MAX; i++) {
        bus_client_free(fronts[i].client);
        fronts[i] = (struct front){0};
    }
    raftd_close(&raftd);
}

void world_restart(void)
{
    struct error error = {""};
    close_raftd();
    raftd = (struct raftd){.loop = raftd.loop, .config = &config, .hello = raftd.hello};
    ck_assert_msg(!raftd_open(&raftd, &error), "%s", error.text);
    WAIT_UNTIL(bus_client_is_up(feed_storaged(raftd.feed)), loop_turn(raftd.loop, 1));
}

void world_stop(void)
{
    char command[128];
    close_raftd();
    storaged_stop();
    loop_free(raftd.loop);
    ck_assert_int_eq(chdir("/"), 0);
    snprintf(command, sizeof(command), "rm -rf %s", folder);
    ck_assert_int_eq(system(command), 0);
}
