/* The paths /locks/NAME. proto/commands/lock.h explains locks, and lock_waits.h how clients wait for them.
 * Acquiring and releasing a lock are writes (writes.h). Owner: httpd. */
#pragma once

#include "httpd/http/request.h"

int locks_prepare(struct request *request, struct problem *problem);
void locks_serve_acquire(struct request *request);
void locks_serve_show(struct request *request);
