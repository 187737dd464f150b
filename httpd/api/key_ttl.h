/* The paths /ttl and /ttl/KEY: GET shows when a key expires, and POST restarts the key's own TTL. Both ask
 * the leader in the way of renewals (httpd/backend/writes/renewals.h), so neither writes the key. */
#pragma once

#include "httpd/http/request.h"

int key_ttl_prepare(struct request *request, struct problem *problem);
void key_ttl_serve(struct request *request);
