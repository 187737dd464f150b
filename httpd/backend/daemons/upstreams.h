/* The connections to raftd and storaged. rpc.h sends messages over them, and drain.h decides whether a
 * request waits for one. */
#pragma once

#include "common/bus/bus.h"
#include "httpd/backend/front_state.h"

/* Begins to connect to raftd and storaged. Errors: as bus_client_new. */
int upstreams_open(struct front *front, struct error *error);
/* Calls in flight end without a reply. */
void upstreams_close(struct front *front);

/* The connection exists, and the process answers. */
bool upstream_is_up(const struct front *front, enum upstream_peer peer);
/* How often the process was connected. What it has said about views and indexes is valid only for one
 * connection, because another process may answer on the next one. */
uint64_t upstream_connections(const struct front *front, enum upstream_peer peer);
/* "raftd" or "storaged". */
const char *upstream_name(enum upstream_peer peer);

/* Sends the messages now and not at the end of the turn. */
void upstream_flush(struct front *front, enum upstream_peer peer);
/* A message with news cannot be decoded, and the daemon will not repeat it. So this connects again,
 * which renews all subscriptions. */
void upstream_on_damaged(struct front *front, enum upstream_peer peer, uint16_t type);
