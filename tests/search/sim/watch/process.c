/* What the simulated code needs of its process. The linker takes these functions in place of the real ones. */
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/refresh.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/backend/status/liveness.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/deadline.h"
#include "httpd/etcd/rpc/etcd.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/http/share.h"
#include "proto/message.h"
#include "tests/search/sim/watch/sim.h"

#include <stdlib.h>

/* ---- the event loop ---- */

static struct loop_timer *timers[32];
static unsigned timers_count;
static bool needs_turn;

uint64_t loop_now_ms(const struct loop *loop)
{
    return sim.now_ms;
}

void loop_again(struct loop *loop)
{
    needs_turn = true;
}

void loop_timer_cancel(struct loop *loop, struct loop_timer *timer)
{
    if (!timer->slot)
        return;
    timers[timer->slot - 1] = timers[--timers_count];
    timers[timer->slot - 1]->slot = timer->slot;
    timer->slot = 0;
}

void loop_timer_set(struct loop *loop, struct loop_timer *timer, uint64_t due_ms, loop_fn *fn,
                    void *context)
{
    loop_timer_cancel(loop, timer);
    CHECK(timers_count < COUNT_OF(timers), "there are too many timers");
    timers[timers_count++] = timer;
    *timer =
        (struct loop_timer){.due_ms = due_ms, .slot = timers_count, .fn = fn, .context = context};
}

void loop_again_at(struct loop *loop, struct loop_timer *timer, uint64_t due_ms)
{
    loop_timer_set(loop, timer, due_ms, NULL, NULL);
}

bool process_pass_time(uint64_t ms)
{
    bool has_fired = false;
    sim.now_ms += ms;
    for (unsigned i = timers_count; i--;) {
        struct loop_timer *timer = timers[i];
        if (timer->due_ms > sim.now_ms)
            continue;
        loop_timer_cancel(NULL, timer);
        if (timer->fn)
            timer->fn(timer->context);
        has_fired = true;
    }
    return has_fired;
}

bool process_turn(void)
{
    needs_turn = false;
    changes_tell(sim.etcd.front.changes);
    needs_turn |= owners_run();
    needs_turn |= streams_run();
    changes_ask(sim.etcd.front.changes);
    return needs_turn;
}

/* ---- calls: storaged answers in any order, and its replies arrive in that order ---- */

struct rpc {
    struct rpc_options options;
    struct buffer body, reply;
    struct watch watch;
    bool has_waited;
};

static struct rpc *rpcs[256]; /* first those that have a reply */
static unsigned rpcs_count, replies_count;

bool upstream_is_up(const struct front *front, enum upstream_peer peer)
{
    return store.is_up;
}

/* storaged always returns. */
enum drain_action drain_action(const struct front *front, enum request_kind kind)
{
    return store.is_up ? DO_SERVE : DO_WAIT;
}

uint64_t upstream_connections(const struct front *front, enum upstream_peer peer)
{
    return store.epoch;
}

void rpc_call(struct front *front, const struct rpc_options *options)
{
    struct rpc *rpc = memory_new_zeroed(1, sizeof(*rpc));
    rpc->options = *options;
    buffer_append(&rpc->body, options->body->bytes, options->body->length);
    struct wire_reader body = wire_reader_of(rpc->body.bytes, rpc->body.length);
    CHECK(!watch_decode(&body, &rpc->watch), "a call is not valid");
    CHECK(rpc->watch.with_lineage, "a call does not ask for the lineage");
    CHECK(rpcs_count < COUNT_OF(rpcs), "there are too many calls");
    rpcs[rpcs_count++] = rpc;
    if (options->slot)
        *options->slot = rpc;
}

void rpc_cancel(struct rpc *rpc)
{
    if (rpc->options.slot)
        *rpc->options.slot = NULL;
    rpc->options.slot = NULL;
    rpc->options.on_end = NULL;
}

static void end_rpc(unsigned i, unsigned status)
{
    struct rpc *rpc = rpcs[i];
    struct wire_reader reply = wire_reader_of(rpc->reply.bytes, rpc->reply.length);
    rpc_fn *on_end = rpc->options.on_end;
    TRACE("%s %lu.%u %s", rpc->watch.wait_ms ? "tail" : "read", rpc->watch.from, rpc->watch.skip,
          status ? "is lost" : "returns");
    replies_count -= i < replies_count;
    for (rpcs_count--; i < rpcs_count; i++)
        rpcs[i] = rpcs[i + 1];
    rpc_cancel(rpc);
    if (on_end)
        on_end(rpc->options.context, status, status ? NULL : &reply);
    buffer_free(&rpc->body);
    buffer_free(&rpc->reply);
    free(rpc);
}

bool process_answer(void)
{
    unsigned count = store.is_up ? rpcs_count - replies_count : 0, first = below(count + 1);
    for (unsigned i = 0; i < count; i++) {
        struct rpc **slot = &rpcs[replies_count + (first + i) % count], *rpc = *slot;
        if (rpc->watch.wait_ms && rpc->watch.from > store.applied && !rpc->has_waited)
            continue;
        store_answer(&rpc->watch, &rpc->reply);
        *slot = rpcs[replies_count];
        rpcs[replies_count++] = rpc;
        return true;
    }
    return false;
}

bool process_deliver(void)
{
    if (!replies_count)
        return false;
    end_rpc(0, PROTO_STATUS_OK);
    return true;
}

void process_lose_one(void)
{
    if (rpcs_count)
        end_rpc(below(rpcs_count), PROTO_STATUS_TIMEOUT);
}

void process_lose_all(void)
{
    while (rpcs_count)
        process_lose_one();
}

void process_end_waits(void)
{
    for (unsigned i = 0; i < rpcs_count; i++)
        rpcs[i]->has_waited = true;
}

/* ---- the budget, which is short at random ---- */

bool budget_admits(const struct budget_claim *claim, size_t bytes)
{
    return !chance_is(&sim.chance, sim.shortage_per_mille);
}

bool budget_has_spare(const struct budget_claim *claim, size_t bytes)
{
    return true;
}

void budget_hold(struct budget_claim *claim, size_t *held, size_t bytes)
{
    claim->bytes += bytes - *held;
    *held = bytes;
}

void budget_release(struct budget_claim *claim)
{
    budget_hold(claim, &claim->reserved, 0);
}

bool budget_reserve(struct budget_claim *claim, size_t bytes,
                    void (*on_granted)(struct request *request))
{
    if (claim->on_granted)
        return false;
    bool is_granted = claim->reserved >= bytes || budget_admits(claim, bytes);
    budget_hold(claim, &claim->reserved, is_granted ? bytes : 0);
    claim->wanted = bytes;
    claim->on_granted = is_granted ? NULL : on_granted;
    return is_granted;
}

void process_grant(struct budget_claim *claim)
{
    request_fn *on_granted = claim->on_granted;
    if (!on_granted)
        return;
    claim->on_granted = NULL;
    budget_hold(claim, &claim->reserved, claim->wanted);
    on_granted(claim->request);
}

/* ---- requests, which may do everything ---- */

void request_answer(struct request *request, unsigned status, struct reply answer)
{
    request->answer = answer;
}

void request_trace(struct request *request, enum trace_phase phase)
{
}

void request_use_body(struct request *request, size_t length)
{
    request->body.length -= length;
    if (length)
        memmove(request->body.bytes, request->body.bytes + length, request->body.length);
}

void request_overrun(struct request *request, enum overrun limit)
{
    violation("a client has reached a limit");
}

const char *overrun_name(enum overrun limit)
{
    return "";
}

struct reply reply_grpc_stream(struct stream *stream)
{
    return (struct reply){.stream = stream};
}

struct reply reply_stream(struct stream *stream, const char *type)
{
    return reply_grpc_stream(stream);
}

void liveness_add_stream(struct liveness *liveness)
{
}

void liveness_remove_stream(struct liveness *liveness)
{
}

bool liveness_has(const struct liveness *liveness, enum liveness_fault fault)
{
    return false;
}

uint64_t liveness_oldest(const struct liveness *liveness)
{
    return UINT64_MAX; /* so each watch gets a last notification */
}

bool drain_reports_partition(const struct request *request)
{
    return false;
}

bool liveness_reports_no_leader(const struct request *request)
{
    return false;
}

enum drain_action drain_grpc_action(const struct request *request, enum request_kind kind)
{
    return DO_SERVE;
}

bool call_has_access(const struct request *request)
{
    return true;
}

const struct etcd_error *call_lost_access(const struct request *request)
{
    return &etcd_no_token;
}

void etcd_answer_status(struct request *request, unsigned status, const struct leader_hint *hint)
{
    abort(); /* there is always a leader */
}

bool call_is_of_user(const struct request *request)
{
    return false;
}

bool call_identify_again(struct request *request)
{
    return false;
}

const char *access_credentials(const struct request *request)
{
    return "";
}

uint64_t access_version(const struct front *)
{
    return 0;
}

const struct access_token *access_token_of(const struct request *)
{
    return nullptr;
}

bool refresh_hold(struct request *request)
{
    return false;
}

int access_check_key(struct request *request, uint8_t right, const uint8_t *key, size_t key_bytes,
                     struct problem *problem)
{
    return 0;
}

int access_check_range(struct request *request, uint8_t right, const struct scan_open *range,
                       struct problem *problem)
{
    return 0;
}

const struct etcd_error *deadline_set(const struct request *request, struct loop_timer *timer,
                                      loop_fn *on_deadline, void *context)
{
    return NULL;
}

uint64_t writes_acknowledged(const struct front *front)
{
    return one_in(2) ? store.applied : 0;
}

void identity_on_applied(struct front *front, uint64_t revision)
{
}

struct etcd_response_header identity_header(struct front *front, uint64_t revision)
{
    return (struct etcd_response_header){.revision =
                                             (int64_t)(revision ? revision : store.applied)};
}

struct share_part *share_own(void)
{
    static struct share_part part;
    return &part;
}

struct share_gauges share_now(void)
{
    return share_own()->figures.now;
}

bool pool_admits(const struct pool_client *client, enum pool pool, size_t used, size_t more,
                 size_t limit)
{
    CHECK(client->held[pool] == used, "the watches of the client are miscounted");
    return used + more <= limit;
}

/* ---- life ---- */

void process_open(void)
{
    static const struct config config = {.etcd_progress_interval_ms = NOTIFY_MS};
    struct front *front = &sim.etcd.front;
    front->availability.state.kind = AVAILABILITY_MEMBER;
    TAILQ_INIT(&sim.etcd.streams);
    TAILQ_INIT(&front->server.streaming);
    front->config = &config;
    front->needs_lineage = true;
    front->changes = changes_new(front);
    struct feed_options tiny = {.reply = &watch_ok_format, .context = front->changes};
    tiny.cache_bytes_max = (size_t)256 << below(8);
    tiny.cache_chunks_max = 1 + below(8);
    feed_free(front->feed);
    front->feed = feed_new(&tiny);
}

void process_close(void)
{
    process_lose_all();
    (void)process_pass_time(HTTPD_WATCH_PAUSE_MS_MAX);
    (void)process_turn();
    CHECK(!rpcs_count, "storaged is called although nobody watches");
    CHECK(!feed_bytes(sim.etcd.front.feed) && !share_now().watches, "memory is left");
    changes_free(sim.etcd.front.changes);
    CHECK(!timers_count, "a timer is left");
}
