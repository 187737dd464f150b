/* Clients of HTTP/1.1 and HTTP/2, which send and receive in pieces. Some always read. The others pause,
 * keep windows closed, or disappear. They use socket pairs, because the timers of TCP run in real
 * time. */
#pragma once

#include "httpd/http/server.h"

#define CLIENTS_MAX 24u

void clients_open(struct server *server);
void clients_step(void);
/* A request in progress of a client that reads, or NULL. */
const struct fuzz_call *clients_find_waiting(void);
void clients_close(void);
