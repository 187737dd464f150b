/* What a server does with its connections. backend/drain.c chooses the state, except for the last one,
 * which server_drain enters. Any state may follow any other, but PORT_STOPPING is final.
 *
 * A gRPC channel waits for the server's SETTINGS, which this code calls the greeting. While that is withheld, the
 * channel sends its RPCs to other nodes. Other clients, such as probes, send a request at once and get a response. */
#pragma once

#include <stdint.h>

enum port_state : uint8_t {
    PORT_OPEN,
    PORT_STARTING,
    PORT_JOINING,
    /* The greeting is only late, because a client may have no other endpoint, and want the status. A client that has
     * others comes back too, until one of its requests is sent away (request.is_sent_away). */
    PORT_DRAINED,
    /* gRPC does not retry large requests, and some clients never leave an endpoint that accepts connections. */
    PORT_SHUT_OUT,
    /* The socket refuses connections, because a load balancer that checks only TCP would go on choosing this node. The
     * processes of a node share the socket, so it listens as long as one of them is in another state. A new process
     * begins in the state of the socket. */
    PORT_CLOSED,
    PORT_STOPPING, /* every connection is closed after its current request */
};

struct port {
    enum port_state state;
    uint64_t greeting_ms; /* a late greeting waits until then, and for HTTPD_GREETING_DELAY_MS */
};

/* Whenever this changes to one of the last two, the connections of HTTP/2 get GOAWAY. */
enum port_clients : uint8_t {
    PORT_KEEPS,
    PORT_DRAINS, /* HTTP/1.1 connections are closed after each response, and greetings are late */
    PORT_SHUTS,  /* the same, but a connection is closed instead of getting its late greeting */
};

static const struct {
    bool accepts, greets;
    enum port_clients clients;
} port_rules[] = {
    /* clang-format off */
    [PORT_OPEN]     = {true,  true,  PORT_KEEPS},
    [PORT_STARTING] = {true,  false, PORT_KEEPS},
    [PORT_JOINING]  = {true,  false, PORT_DRAINS},
    [PORT_DRAINED]  = {true,  true,  PORT_DRAINS},
    [PORT_SHUT_OUT] = {true,  false, PORT_SHUTS},
    [PORT_CLOSED]   = {false, false, PORT_SHUTS},
    [PORT_STOPPING] = {false, true,  PORT_KEEPS},
    /* clang-format on */
};
