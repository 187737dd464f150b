/* Writes the outputs of one HTTP/2 connection, and keeps what its socket does not take. Only for http2.c.
 *
 * On a large machine, server.sender encrypts and writes large outputs, so that one connection can use two
 * cores. Each job has a copy of its frames, so requests may end at any time. A TLS session is not safe for
 * two threads, because either side may update its keys. So the whole channel is lent to the sender while
 * it has jobs, and it also receives for the connection. */
#pragma once

#include "httpd/http/connection.h"
#include "httpd/http/output.h"

struct outbox {
    struct connection *connection;
    struct buffer unsent; /* frames for which the socket had no space */
    uint64_t sent_ms;     /* when it last took some, or became full */
    size_t lent_bytes;    /* in jobs; unless it is 0, the event loop must not use the channel */
    unsigned
        large_jobs; /* only behind these may further ones follow, so that the channel returns */
    size_t counted_bytes; /* its part of server.sender_bytes */
    bool is_broken;
    bool is_stopped; /* belongs to the sender: a job has left a rest, so the later ones must, too */
};

/* What the connection is doing apart from this output. */
struct outbox_options {
    bool may_receive;
    /* Whether the event loop has more to do. Otherwise, waking the sender would only add latency. */
    bool (*has_work)(const struct connection *connection);
};

/* Writes `unsent`, unless the socket is full. Returns whether outbox_send may follow. */
bool outbox_flush(struct outbox *outbox, struct outbox_options options);
/* The parts of the output are not needed afterwards. */
void outbox_send(struct outbox *outbox, struct output *output, struct outbox_options options);
/* Waits until the sender has returned the channel. */
void outbox_close(struct outbox *outbox);
