/* The method Watch: one stream of messages with any number of watches.
 *
 * Requests are carried out in their order, each when a revision is known that storaged has named after the
 * request arrived. Each watch is a watcher of the feed (feed/feed.h); events.c sends its changes. */
#pragma once

#include "httpd/http/request.h"

void watch_serve(struct request *request);
