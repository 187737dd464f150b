/* Sends a request for etcd's JSON gateway as a gRPC call, and presents the response as that gateway would. So
 * the clients and their checks are the same for both protocols. */
#pragma once

#include "tests/search/cluster/machine/http.h"

struct grpc_options {
    uint64_t until_us;  /* then the client cancels the call */
    bool has_deadline;  /* the server learns that time, and should end the call itself */
    bool is_calm;       /* the node must serve */
    bool keeps_sending; /* grpc_send follows */
};

/* Whether the request has a method, and valid messages for it. */
bool grpc_can_send(const char *request);
/* Replaces http_begin; http_continue and http_close follow as usual. `was_sent` is false if the server has refused
 * the stream, or cannot have the whole request. */
void grpc_begin(struct http *http, struct machine *machine, const char *request,
                const struct grpc_options *options);
/* Sends further messages, which are JSON objects. */
void grpc_send(struct http *http, const char *messages, bool is_last);
