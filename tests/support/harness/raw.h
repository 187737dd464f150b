/* Plain connections, for requests that libcurl cannot send, and for clients that do not read. */
#pragma once

#include "tests/support/harness/node.h"

#define RAW_PATIENCE_S 15 /* after this time, recv and send fail with EAGAIN */

/* Connects to the node's HTTP port on the loopback device. The caller closes the connection.
 * `window_bytes` limits how much the system receives before the caller reads it; 0: the default. */
int raw_connect(const struct node *node, int window_bytes);
/* The same for the port for other nodes. */
int raw_connect_raft(const struct node *node);
/* The same for etcd's API. */
int raw_connect_etcd(const struct node *node);
/* Connects to the HTTP port from another address of this host, 127.0.0.`last`. */
int raw_connect_from(const struct node *node, unsigned last, int window_bytes);
/* Sends the whole text, or fails the test. */
void raw_send(int fd, const char *text);
