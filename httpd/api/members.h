/* POST /join, /remove, /transfer, /reset-clock and /finish-upgrade: changes of the cluster itself.
 * The first four are one call to raftd each, which makes one change at a time.
 *
 * Invariant 8: a change that was requested and not answered is reported as unknown (504). */
#pragma once

#include "httpd/http/request.h"

void members_serve_join(struct request *request);
void members_serve_remove(struct request *request);
void members_serve_transfer(struct request *request);
void members_serve_reset_clock(struct request *request);
void members_serve_finish_upgrade(struct request *request);
