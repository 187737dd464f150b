#include "httpd/report/sampling.h"

#include "common/bus/bus.h"
#include "common/clock.h"
#include "httpd/backend/status/collector.h"
#include "httpd/backend/status/figures.h"
#include "httpd/http/route.h"
#include "httpd/http/share.h"
#include "httpd/report/load.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

_Static_assert(NODE_BUCKETS == METRICS_BUCKETS_COUNT, "the buckets are those of the metrics");

struct sampling {
    struct front *front;
    struct loop_timer timer, load_timer;
    struct node_sample sample;
    bool is_collecting; /* the status of storaged */
};

/* ---- clients ---- */

/* The routes with a kind of their own. A list is any GET /kv with a query. Lists, and requests that may
 * wait, would say nothing about how long reads and writes take. */
static const struct {
    const char *path;
    unsigned method;
    enum node_requests kind;
} kinds[] = {
    {"/kv/{key}", METHOD_GET, NODE_READS},
    {"/kv/{key}", METHOD_PUT, NODE_WRITES},
    {"/kv/{key}", METHOD_DELETE, NODE_WRITES},
    {"/kv", METHOD_GET, NODE_LISTS},
    {"/kv", METHOD_PUT, NODE_WRITES},
    {"/kv", METHOD_DELETE, NODE_WRITES},
    {"/txn", METHOD_POST, NODE_WRITES},
    {"/watch", METHOD_GET, NODE_WATCHES},
    {"/etcdserverpb.KV/Range", METHOD_POST, NODE_READS},
    {"/etcdserverpb.KV/Put", METHOD_POST, NODE_WRITES},
    {"/etcdserverpb.KV/DeleteRange", METHOD_POST, NODE_WRITES},
    {"/etcdserverpb.KV/Txn", METHOD_POST, NODE_WRITES},
    {"/etcdserverpb.Watch/Watch", METHOD_POST, NODE_WATCHES},
};

static enum node_requests kind_of(const struct share_route *route)
{
    for (size_t i = 0; i < sizeof(kinds) / sizeof(*kinds); i++)
        if (route->method == kinds[i].method && !strcmp(route->path, kinds[i].path))
            return kinds[i].kind;
    return NODE_OTHERS;
}

static void add_route(struct node_sample *sample, enum node_requests kind,
                      const struct metrics_route *route)
{
    uint64_t *buckets = kind == NODE_READS    ? sample->read_buckets
                        : kind == NODE_WRITES ? sample->write_buckets
                                              : NULL;
    for (unsigned i = 0; i < METRICS_STATUSES_COUNT; i++) {
        sample->answers[kind] += route->answers[i];
        sample->errors += metrics_statuses[i] >= 500 ? route->answers[i] : 0;
    }
    for (unsigned i = 0; buckets && i < METRICS_BUCKETS_COUNT; i++)
        buckets[i] += route->buckets[i];
}

void sampling_add_clients(struct node_sample *sample)
{
    static struct share_figures total;
    static const enum node_daemon daemons[SHARE_KINDS] = {
        [SHARE_HTTPD] = NODE_HTTPD, [SHARE_ETCDD] = NODE_ETCDD};
    _Static_assert(SHARE_KINDS == 2, "each kind has a daemon here");
    for (unsigned kind = 0; kind < SHARE_KINDS; kind++) {
        share_total((enum share_kind)kind, &total);
        for (unsigned i = 0; i < METRICS_ROUTES_MAX; i++)
            add_route(sample, kind_of(share_route_at((enum share_kind)kind, i)),
                      &total.metrics.routes[i]);
        add_route(sample, NODE_OTHERS, &total.metrics.routes[METRICS_ROUTES_MAX]);
        sample->connections += total.now.connections;
        sample->watches += total.now.watches;
        sample->restarts[daemons[kind]] = total.restarts;
        sample->memory_bytes[daemons[kind]] = total.now.memory_bytes;
        sample->cpu_us[daemons[kind]] = total.cpu_us;
    }
}

/* ---- storaged ---- */

static void on_status(void *context, const struct node_status *status)
{
    struct sampling *sampling = context;
    struct node_sample *sample = &sampling->sample;
    const struct store_status *store = &status->store;
    struct bus_client *raftd = sampling->front->upstreams[UPSTREAM_RAFTD].client;
    sampling->is_collecting = false;
    sample->keys = store->keys;
    sample->file_bytes = store->file_bytes;
    sample->clock_ms = store->clock_ms;
    sample->restarts[NODE_STORAGED] = store->process.restarts;
    sample->memory_bytes[NODE_STORAGED] = store->process.memory_bytes;
    sample->cpu_us[NODE_STORAGED] = store->process.cpu_us;
    if (raftd) /* else there is a gap */
        (void)bus_cast(raftd, PROTO_SAMPLE, node_sample_message(sample));
}

/* ---- the timer ---- */

static void on_timer(void *context);

/* All nodes take their samples at the same time of the clock, so that they can be added up. */
static void wait(struct sampling *sampling)
{
    struct loop *loop = sampling->front->loop;
    loop_timer_set(loop, &sampling->timer,
                   loop_now_ms(loop) + NODE_SAMPLE_MS - clock_wall_ms() % NODE_SAMPLE_MS, on_timer,
                   sampling);
}

static void on_timer(void *context)
{
    struct sampling *sampling = context;
    uint64_t now_ms = clock_wall_ms(), before_ms = sampling->sample.time_ms;
    wait(sampling);
    if (sampling->is_collecting) /* the clock was changed */
        return;
    /* The timer can be a little too early for this clock, and then ends twice. */
    if (now_ms >= before_ms && now_ms - before_ms < NODE_SAMPLE_MS / 2)
        return;
    sampling->sample = (struct node_sample){.time_ms = now_ms, .version = CONURE_VERSION};
    figures_publish_process();
    sampling_add_clients(&sampling->sample);
    sampling->is_collecting = true;
    collector_ask(sampling->front, COLLECT_STORE | COLLECT_METRICS, on_status, sampling);
}

/* At the end of each period of the load. These follow the monotonic clock. */
static void on_period(void *context)
{
    struct sampling *sampling = context;
    struct loop *loop = sampling->front->loop;
    load_publish(sampling->front);
    loop_timer_set(loop, &sampling->load_timer,
                   (loop_now_ms(loop) / BUSY_PERIOD_MS + 1) * BUSY_PERIOD_MS, on_period, sampling);
}

struct sampling *sampling_new(struct front *front)
{
    struct sampling *sampling = memory_new_zeroed(1, sizeof(*sampling));
    sampling->front = front;
    wait(sampling);
    on_period(sampling);
    return sampling;
}

void sampling_free(struct sampling *sampling)
{
    if (!sampling)
        return;
    loop_timer_cancel(sampling->front->loop, &sampling->timer);
    loop_timer_cancel(sampling->front->loop, &sampling->load_timer);
    free(sampling);
}
