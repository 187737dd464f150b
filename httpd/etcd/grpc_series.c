#include "httpd/etcd/grpc_series.h"

#include "httpd/etcd/rpc/errors.h"
#include "httpd/http/prometheus.h"

#include <stdio.h>
#include <string.h>

#define LABELS_BYTES 192u

static const char *const code_names[METRICS_GRPC_CODES] = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

static const char *type_of(const struct route *route)
{
    static const char *const types[][2] = {
        {"/etcdserverpb.Watch/Watch", "bidi_stream"},
        {"/etcdserverpb.Lease/LeaseKeepAlive", "bidi_stream"},
        {"/etcdserverpb.KV/RangeStream", "server_stream"},
        {"/etcdserverpb.Maintenance/Snapshot", "server_stream"},
    };
    for (size_t i = 0; i < sizeof(types) / sizeof(*types); i++)
        if (!strcmp(route->path, types[i][0]))
            return types[i][1];
    return route->is_stream ? "server_stream" : "unary";
}

static bool is_method(const struct route *route)
{
    return route->kind == ROUTE_EXACT && strchr(route->path, '.');
}

struct method {
    const struct route *route;
    const struct metrics_route *counts;
    char labels[LABELS_BYTES];
};

static void put_started(struct buffer *into, const char *name, const struct method *method)
{
    prometheus_sample(into, name, method->labels, method->counts->started);
}

static void put_handled(struct buffer *into, const char *name, const struct method *method)
{
    char labels[LABELS_BYTES + 64];
    for (unsigned code = 0; code < METRICS_GRPC_CODES; code++) {
        if (code != ETCD_OK && !method->counts->ended[code])
            continue;
        snprintf(labels, sizeof(labels), "grpc_code=\"%s\",%s", code_names[code], method->labels);
        prometheus_sample(into, name, labels, method->counts->ended[code]);
    }
}

/* The duration of streams is not measured. Locks and elections wait for other clients, and would
 * raise the alert for slow requests. */
static void put_duration(struct buffer *into, const char *name, const struct method *method)
{
    const struct metrics_route *counts = method->counts;
    if (counts->started && !strcmp(type_of(method->route), "unary") &&
        strstr(method->route->path, "/etcdserverpb."))
        prometheus_histogram(into, name, method->labels, metrics_bounds_us, counts->buckets,
                             counts->duration_us);
}

static const struct family {
    const char *name, *type, *help;
    void (*put)(struct buffer *into, const char *name, const struct method *method);
} families[] = {
    {"grpc_server_started_total", "counter", "RPCs that have begun.", put_started},
    {"grpc_server_handled_total", "counter", "RPCs that have ended.", put_handled},
    {"grpc_server_handling_seconds", "histogram", "Time until the response begins.", put_duration},
    {NULL},
};

static void put_method(struct buffer *into, const struct family *family, struct method method)
{
    const char *service = method.route->path + 1, *slash = strchr(service, '/');
    snprintf(method.labels, sizeof(method.labels),
             "grpc_method=\"%s\",grpc_service=\"%.*s\",grpc_type=\"%s\"", slash + 1,
             (int)(slash - service), service, type_of(method.route));
    family->put(into, family->name, &method);
}

static void put_traffic(struct buffer *into, const char *name, const char *help, uint64_t bytes)
{
    prometheus_head(into, name, "counter", help);
    prometheus_sample(into, name, "", bytes);
}

void grpc_series_put(struct buffer *into, const struct route *routes, const struct metrics *metrics)
{
    for (const struct family *family = families; family->name; family++) {
        prometheus_head(into, family->name, family->type, family->help);
        for (size_t i = 0; routes[i].path; i++)
            if (is_method(&routes[i]))
                put_method(into, family, (struct method){&routes[i], &metrics->routes[i]});
    }
    uint64_t received = 0, sent = 0;
    for (size_t i = 0; routes[i].path; i++) {
        received += is_method(&routes[i]) ? metrics->routes[i].received_bytes : 0;
        sent += is_method(&routes[i]) ? metrics->routes[i].sent_bytes : 0;
    }
    put_traffic(into, "etcd_network_client_grpc_received_bytes_total", "Size of requests.",
                received);
    put_traffic(into, "etcd_network_client_grpc_sent_bytes_total", "Size of responses.", sent);
}

void grpc_series_end_lost_calls(struct metrics *own)
{
    for (unsigned i = 0; i < METRICS_ROUTES_MAX; i++) {
        struct metrics_route *counts = &own->routes[i];
        uint64_t lost = counts->started;
        for (unsigned code = 0; code < METRICS_GRPC_CODES; code++)
            lost -= counts->ended[code];
        counts->ended[ETCD_UNAVAILABLE] += lost;
    }
}
