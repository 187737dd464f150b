/* The path /tokens: creates, changes and deletes access tokens (proto/commands/token.h).
 *
 *   POST /tokens    {"id":"ci", "ttl":"1h", "read":[""], "write":["app/"], "cluster":true, "tokens":true}
 *   PUT /tokens/ci  {"read":["app/"]}
 *
 * All members except the id are optional. The answer to POST contains the complete token, which cannot be
 * shown again: the cluster stores only a hash of its secret. PUT replaces all permissions. */
#pragma once

#include "httpd/http/request.h"

/* For PUT and DELETE. */
int tokens_prepare_id(struct request *request, struct problem *problem);
/* For POST and PUT. */
void tokens_serve_with_body(struct request *request);
