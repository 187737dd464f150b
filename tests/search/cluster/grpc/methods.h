/* The gRPC method for each path of etcd's JSON gateway. */
#pragma once

#include "httpd/etcd/codec/schema.h"

struct method {
    const char *json_path; /* after /v3/ */
    const char *path;
    const struct schema *request, *response;
    bool has_responses; /* the server sends a stream of messages */
};

/* It can replace Range. Its responses wrap the parts of one RangeResponse. */
extern const struct method range_stream;

/* `target` ends with a line. NULL: there is no such method. */
const struct method *method_find(const char *target);
