#include "tests/search/fuzz/front/backend.h"

#include "common/datadir.h"
#include "proto/commands/envelope.h"
#include "proto/commands/token.h"
#include "proto/message.h"
#include "proto/raft/propose.h"
#include "proto/status/availability.h"
#include "proto/status/status.h"
#include "storaged/dispatch.h"
#include "tests/search/fuzz/front/bus.h"
#include "tests/search/fuzz/front/world.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HANG_MS_MAX 20000u /* longer than calls may take */
#define RECOVERY_MS 1500u

struct backend_write backend_writes[WRITES_MAX];
static struct storaged storaged;
static struct bus_server *raftd;
static struct buffer reply;
static bool has_lost_replies; /* which may have named scans */

/* ---- commands ---- */

void skip_checkpoint(struct checkpointer *checkpointer) __asm__("__wrap_checkpointer_check");
void skip_checkpoint(struct checkpointer *checkpointer)
{
    (void)checkpointer;
}

static struct result_record apply(const uint8_t *command, size_t length)
{
    static struct buffer encoded;
    struct command_result result;
    struct apply_entry entry = {1, ENTRY_COMMAND, command, length};
    REQUIRE(!store_apply(storaged.store, &entry, &result), "%s", store_damage(storaged.store));
    token_calls_on_applied(storaged.token_calls);
    storaged.has_applied = true;
    struct bytes of_txn = store_txn_result(storaged.store);
    encoded.length = 0;
    if (of_txn.length)
        buffer_append(&encoded, of_txn.bytes, of_txn.length);
    else
        command_result_encode(&encoded, &result);
    return (struct result_record){PROTO_STATUS_OK, store_applied_index(storaged.store),
                                  encoded.bytes, encoded.length};
}

uint64_t backend_apply(struct buffer *command)
{
    struct buffer outer = {0};
    envelope_encode(&outer, &(struct envelope){.token = TOKEN_ADMIN});
    buffer_append(&outer, command->bytes, command->length);
    uint64_t revision = apply(outer.bytes, outer.length).index;
    buffer_free(&outer);
    buffer_free(command);
    return revision;
}

static void note_write(const struct propose_record *record, const struct result_record *result)
{
    const char *mark =
        memmem(record->command, record->command_bytes, WRITE_MARK, strlen(WRITE_MARK));
    if (!mark)
        return;
    struct backend_write *write = &backend_writes[strtoul(mark + strlen(WRITE_MARK), NULL, 10)];
    REQUIRE(!write->is_refused, "a refused write has reached the backend");
    REQUIRE(!write->is_applied, "a write was sent twice");
    write->is_applied = wire_load_u16(result->result) != PROTO_STATUS_AGAIN;
}

/* ---- raftd ---- */

static void on_propose(struct bus_request *request)
{
    struct propose_head head;
    struct propose_record record;
    struct message_list list;
    REQUIRE(!propose_decode_any(request->type, &request->body, &head, &list), "invalid PROPOSE");
    result_begin(&reply, &(struct result_head){0});
    while (propose_next(&list, &record)) {
        struct result_record result = apply(record.command, record.command_bytes);
        note_write(&record, &result);
        result_add(&reply, &result);
    }
    bus_reply(&request->route, PROTO_RESULT, &reply);
}

static void on_read_index(struct bus_request *request)
{
    read_index_ok_encode(&reply,
                         &(struct read_index_reply){.index = store_applied_index(storaged.store)});
    bus_reply(&request->route, PROTO_READ_INDEX_OK, &reply);
}

static void on_availability(struct bus_request *request)
{
    static const struct availability_reply member = {.version = 1,
                                                     .state.kind = AVAILABILITY_MEMBER};
    struct availability_call call;
    REQUIRE(!availability_decode(&request->body, &call), "invalid AVAILABILITY");
    availability_ok_encode(&reply, &member);
    if (call.known_version != member.version)
        bus_reply(&request->route, PROTO_AVAILABILITY_OK, &reply);
}

static void on_status(struct bus_request *request)
{
    static const struct raft_status status;
    raft_status_encode(&reply, &raft_status_format, &status);
    bus_reply(&request->route, PROTO_RAFT_STATUS_OK, &reply);
}

static void on_request(void *context, struct bus_request *request)
{
    static void (*const handlers[PROTO_NUMBERS_END])(struct bus_request *) = {
        [PROTO_PROPOSE] = on_propose,
        [PROTO_PROPOSE_SINCE] = on_propose,
        [PROTO_READ_INDEX] = on_read_index,
        [PROTO_AVAILABILITY] = on_availability,
        [PROTO_RAFT_STATUS] = on_status};
    (void)context;
    REQUIRE(handlers[request->type], "no client may cause %s", proto_entry_of(request->type)->name);
    handlers[request->type](request);
}

static int on_hello(void *context, struct wire_reader *body, uint32_t *ret_peer,
                    struct buffer *welcome, struct error *error)
{
    struct hello own = hello_of(PROTO_ROLE_RAFTD, 7, "node1");
    (void)context, (void)body, (void)error;
    *ret_peer = PROTO_ROLE_HTTPD;
    hello_encode(welcome, &own);
    return 0;
}

/* ---- both ---- */

/* Their numbers begin again. */
static void restart_scans(void)
{
    scans_free(storaged.scans);
    result_views_free(storaged.readers.views);
    storaged.readers.views = result_views_new();
    storaged.scans = scans_new(storaged.loop, storaged.wait_queue, storaged.steps, storaged.store,
                               storaged.readers.views);
    has_lost_replies = false;
}

void backend_open(void)
{
    char folder[] = "/tmp/conure-fuzz-XXXXXX";
    struct error error = {""};
    struct bus_server_options options = {
        .url = DATADIR_RAFTD_URL, .on_hello = on_hello, .on_request = on_request};
    REQUIRE(mkdtemp(folder) && !chdir(folder) && !loop_new(&storaged.loop), "cannot start");
    REQUIRE(!store_open(&storaged.store, DATADIR_TREE_NAME, &error), "%s", error.text);
    REQUIRE(!unlink(DATADIR_TREE_NAME) && !rmdir(folder) && !chdir("/"), "cannot remove %s",
            folder);
    storaged.hello = hello_of(PROTO_ROLE_STORAGED, 8, "node1");
    storaged.readers.has_proposer = true;
    storaged.steps = steps_new(storaged.loop, NULL);
    storaged.wait_queue = wait_queue_new(storaged.loop, storaged.store, NULL);
    storaged.reads = reads_new(storaged.wait_queue, storaged.store, NULL);
    storaged.evaluations = evaluations_new(storaged.loop, storaged.wait_queue, storaged.store);
    storaged.old_changes = old_changes_new(storaged.loop, storaged.steps, storaged.store);
    storaged.watches = watches_new(storaged.wait_queue, storaged.old_changes, storaged.store);
    storaged.downloads = downloads_new(storaged.loop, storaged.store);
    storaged.lock_waits = lock_waits_new(storaged.store);
    storaged.token_calls = token_calls_new(storaged.store);
    restart_scans();
    REQUIRE(!storaged_listen(&storaged, &error) && !bus_server_new(&raftd, &options, &error), "%s",
            error.text);
}

void backend_step(void)
{
    loop_turn(storaged.loop, 0);
}

void backend_fault(void)
{
    struct bus_server *server = world_one_in(3) ? raftd : storaged.server;
    bool hangs = world_one_in(5);
    unsigned ms = world_below(hangs ? HANG_MS_MAX : 300);
    world.fault_end_ms = clock_monotonic_ms() + ms + (hangs ? RECOVERY_MS : 300);
    if (hangs) {
        has_lost_replies |= server != raftd;
        bus_hang(server, ms);
        return;
    }
    world.reached[GOAL_RESTART]++;
    bus_break(server, ms);
    if (server != raftd)
        restart_scans();
}

/* Nobody claims the view of a result whose client has left. Scans have later deadlines. */
void backend_check_idle(void)
{
    views_expire(store_pager(storaged.store), clock_monotonic_ms() + LIMIT_RESULT_VIEW_MS_MAX + 1);
    REQUIRE(has_lost_replies || !views_open(store_pager(storaged.store)),
            "storaged still has a view");
}
