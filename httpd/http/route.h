/* What the server knows about a path: its methods, its query parameters, the size of its body, and
 * the functions that serve it. The table with all routes is in httpd/routes.c. */
#pragma once

#include "httpd/http/problem.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct request;

enum route_method {
    METHOD_GET = 1,
    METHOD_HEAD = 2,
    METHOD_PUT = 4,
    METHOD_DELETE = 8,
    METHOD_POST = 16,
};

#define READ_METHODS (METHOD_GET | METHOD_HEAD)

enum route_kind {
    ROUTE_EXACT, /* only this path */
    ROUTE_BELOW, /* every path that begins with this one, which ends in '/' */
};

/* Who may use a route (backend/auth/access.h). */
enum route_access {
    ACCESS_MISSING = 0, /* the table does not say it: no client with a token */
    ACCESS_EVERYONE,
    ACCESS_OPTIONAL, /* everyone, but a token that is sent must be valid */
    ACCESS_TOKEN,    /* clients with any token, and nodes with the cluster key */
    /* Clients with a right for the keys that they use. The functions of the route must pass each key
     * to access_check_key or access_check_range. */
    ACCESS_KEYS,
    ACCESS_CLUSTER,
    ACCESS_JOIN, /* likewise, and nodes with the cluster key */
    ACCESS_TOKENS,
};

/* What a request needs of the node, the most demanding kind first. backend/drain.c says what each
 * kind gets from a degraded node. */
enum request_kind : uint8_t {
    KIND_WRITE, /* and any other call for the leader */
    KIND_RENEWAL,
    KIND_READ,
    KIND_STALE_READ,
    KIND_WATCH,
    KIND_STATUS, /* what a client may want from this very node */
    KINDS_COUNT,
};

/* Checks the headers and the query before the body is read. Returns 0, or the status in
 * `problem`. */
typedef int route_prepare_fn(struct request *request, struct problem *problem);
/* Serves the complete request: answers it now or later. */
typedef void route_serve_fn(struct request *request);

#define ROUTE_BODY_VALUE SIZE_MAX

struct route {
    const char *path;
    enum route_kind kind;
    unsigned methods; /* bits of enum route_method */
    enum route_access access;
    const char *const *parameters; /* allowed in the query; ends with NULL. NULL: any */
    size_t body_bytes_max;     /* 0: no body; ROUTE_BODY_VALUE: a value, up to value_bytes_max */
    route_prepare_fn *prepare; /* may be NULL */
    route_serve_fn *serve;
    /* With HTTP/2, it is served before the body is complete (request.h). */
    bool is_stream;
    /* Needs no client certificate, because a kubelet or a load balancer has none. */
    bool is_probe;
    /* The path after a version that begins with 3, for example "kv/range" for "/v3/kv/range" and
     * "/v3beta/kv/range", which are other paths of this route. NULL: there are none. */
    const char *path_3;
    /* Memory that is reserved before `serve` is called (budget.h). 0: the response is small, or the
     * handler reserves it when it knows the size. */
    size_t response_bytes;
    /* Only on the etcd port, which decides before the handler runs. A message may lower it. */
    enum request_kind request_kind;
};

#define ROUTE_ALLOW_BYTES 40u /* "GET, HEAD, PUT, DELETE, POST" and the NUL */

/* 0 for a method that no route has. */
unsigned route_method(const char *name);
const char *route_method_name(unsigned method);
/* Searches `routes`, which ends with a NULL path. If it returns NULL, *ret_allowed has the methods
 * that the path allows (0: there is no such path). */
const struct route *route_find(const struct route *routes, const void *path, size_t path_bytes,
                               unsigned method, unsigned *ret_allowed);
/* Formats methods as the value of an Allow header. */
void route_format_allow(unsigned methods, char into[ROUTE_ALLOW_BYTES]);
