/* The path /tokens: lists, creates and deletes access tokens (proto/commands/token.h).
 *
 *   POST /tokens  {"id":"ci", "read":[""], "write":["app/"], "cluster":true, "tokens":true}
 *
 * All members except the id are optional. The answer contains the complete token, which cannot be
 * shown again: the cluster stores only a hash of its secret. */
#pragma once

#include "httpd/http/request.h"

int tokens_prepare_id(struct request *request, struct problem *problem);
void tokens_serve_list(struct request *request);
/* GET /whoami: the rights of the client. Of an etcd user, it has only the name. */
void tokens_serve_own(struct request *request);
void tokens_serve_create(struct request *request);
