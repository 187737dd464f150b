/* Routes that behave like methods of gRPC, for the tests of HTTP/2. */
#pragma once

#include "httpd/http/metrics.h"
#include "httpd/http/request.h"
#include "httpd/http/route.h"

#define LAZY_BYTES_MAX 100000u
#define BIG_BYTES (8u << 20)
#define LONG_STEPS 1000u

/* The test adds those of httpd. */
#define ROUTES_COUNT 7u
extern struct route http2_routes[METRICS_ROUTES_MAX];

extern struct request_list held; /* the requests to /test/hold */
extern unsigned held_count, ended_count;
extern unsigned rendered;    /* texts of /test/long */
extern struct request *lazy; /* the last one to /test/lazy */

/* Answers with a status of gRPC in the trailers. */
void serve_failure(struct request *request);
