/* Logs requests for keys, and other writes, that took HTTPD_SLOW_MS or longer: event=slow_request.
 *
 * The front end measures the phases of each request (http/trace.h). But to it, a write is one call.
 * So while a write is overdue, it samples the status of raftd, and notes for each interval which
 * stage has not finished the entries that it had at the start: the disk, the quorum, or storaged.
 * Time that no sample explains is not attributed to any of them.
 *
 * The field `status` is the HTTP status, so it is 200 even for an error of gRPC. It is 0 if the
 * client has disconnected. */
#pragma once

#include "httpd/backend/front_state.h"

struct slow *slow_new(struct front *front);
void slow_free(struct slow *slow);
/* Writes were sent to raftd. */
void slow_on_writes(struct slow *slow);
/* For server.on_slow. */
void slow_log(const struct request *request);
