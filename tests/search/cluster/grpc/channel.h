/* gRPC calls on HTTP/2 connections, through libnghttp2. All clients share a few long-lived connections to each
 * node. A frame that breaks the rules of HTTP/2 or gRPC is a violation.
 *
 * While the clients are unruly, some of them withhold the window of a stream, and some connections stop
 * reading their socket, wait for the SETTINGS of the server, or break off. */
#pragma once

#include "tests/search/cluster/machine/network.h"

#define NO_STATUS (-1)

struct call {
    struct channel *channel; /* NULL: the call has ended */
    struct stream *socket;
    int32_t id;
    struct buffer unsent, received; /* messages with their prefixes */
    bool is_half_closed;
    bool is_slow;   /* it is slow to open its window */
    int64_t window; /* the bytes that the server may still send */
    bool has_head;
    bool is_refused;   /* the call had no effect, and never will */
    int status;        /* grpc-status, or NO_STATUS */
    int coming_status; /* in a frame that may never be complete */
    char text[256];    /* grpc-message */
    LIST_ENTRY(call) link;
};

extern bool are_clients_unruly;

/* `metadata` has lines such as "name: value\n". A `deadline_us` other than NEVER becomes the grpc-timeout. The
 * call is refused if there is no connection at `until_us`. */
struct call_options {
    struct machine *machine;
    const char *path, *metadata;
    uint64_t deadline_us, until_us;
};
void call_start(struct call *call, const struct call_options *options);
void call_send(struct call *call, struct bytes bytes, bool is_last);
/* Waits until something arrives. False: the call has ended, or the time is over. */
bool call_wait(struct call *call, uint64_t until_us);
/* Resets the stream, unless the call has ended. */
void call_cancel(struct call *call);
