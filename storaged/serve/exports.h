/* Answers EXPORT (proto/reads/backup.h): etcdd reads a snapshot in etcd's format for a client. Each call does
 * one step of etcd/export.h. Owner: storaged. */
#pragma once

#include "common/bus/bus.h"
#include "common/loop.h"
#include "storaged/store/store.h"

struct exports;

struct exports *exports_new(struct loop *loop, struct store *store);
void exports_free(struct exports *exports);
/* Return 0 or -EPROTO. */
int exports_on_request(struct exports *exports, struct bus_request *request);
int exports_on_close(struct exports *exports, struct bus_request *request);
void exports_scout(struct exports *exports, struct bus_request request);
/* The client has disconnected. */
void exports_on_gone(struct exports *exports, uint64_t link);
