/* Answers WATCH (proto/reads/watch.h): changes of keys, from memory (history/recent.h) or the
 * change log (old_changes.h). A request for changes that have not happened yet waits in the wait
 * queue. Each reply says where the next request must continue.
 * Owner: storaged. */
#pragma once

#include "common/bus/bus.h"
#include "storaged/serve/old_changes.h"
#include "storaged/serve/wait_queue.h"
#include "storaged/store/store.h"

struct watches;

struct watches *watches_new(struct wait_queue *wait_queue, struct old_changes *old,
                            struct store *store);
void watches_free(struct watches *watches);
/* Returns 0, or -EPROTO if the body cannot be decoded. */
int watches_on_request(struct watches *watches, struct bus_request *request);
