/* Sends the changes of watches. A revision is never divided among responses, except into marked fragments
 * for a client that has asked for them: clients resume after the revision of the last event.
 *
 * A revision that does not fit into a chunk is read twice, first for its size and then while it is sent.
 * So its size does not matter for the memory of the node. */
#pragma once

#include "httpd/etcd/watch/stream.h"

/* Goes through `news`, as far as the client has space. */
void events_send(struct watch_stream *stream);
