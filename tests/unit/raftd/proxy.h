/* A TCP proxy in the event loop of the test. It simulates a slow or broken network. */
#pragma once

#include "common/loop.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PROXY_PAIRS_MAX 256

enum proxy_mode {
    PROXY_PASS,
    PROXY_SWALLOW, /* all bytes are lost, but connections stay open and new ones are accepted */
    PROXY_STALL,   /* connections that have transferred many bytes are not read any more */
    PROXY_DELAY,   /* no connection is read, so its bytes are late */
};

struct proxy_end {
    struct proxy_pair *pair;
    struct proxy_end *other;
    int fd;
    struct loop_source *source;
    uint8_t bytes[65536]; /* read from this connection, to be written to the other */
    size_t length, at;
    bool is_lossy; /* it has lost bytes, so it never transfers anything again */
};

struct proxy_pair {
    struct proxy *proxy;
    uint64_t carried_bytes;
    bool is_held;
    struct proxy_end ends[2];
};

struct proxy {
    struct loop *loop;
    uint16_t port, target;
    int fd;
    struct loop_source *source;
    enum proxy_mode mode;
    uint64_t bytes_per_tick; /* of each connection and direction, 10 ms; 0: no limit */
    struct loop_timer tick;
    uint64_t ticked_ms;
    struct proxy_pair *pairs[PROXY_PAIRS_MAX];
    unsigned accepted;
};

/* A port that is not in use. */
uint16_t proxy_free_port(void);
void proxy_open(struct proxy *proxy, struct loop *loop, uint16_t target);
void proxy_set_mode(struct proxy *proxy, enum proxy_mode mode);
/* Stops reading the present connections, or continues. New ones work. */
void proxy_hold(struct proxy *proxy, bool is_held);
unsigned proxy_connections(const struct proxy *proxy);
void proxy_slow_down(struct proxy *proxy, uint64_t bytes_per_tick);
void proxy_close(struct proxy *proxy);
