/* The method Watch: one stream of messages with any number of watches.
 *
 *   create --> NEW --the revision is known--> WATCHING --cancel, or changes are gone--> ended
 *
 * Each watch is a watcher of backend/changes.h, so all clients of the node share the messages of
 * storaged. A watch that is ready is in the list `news` until its events are written. */
#pragma once

#include "httpd/http/request.h"

void watch_serve(struct request *request);
