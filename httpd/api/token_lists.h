/* GET /tokens and GET /whoami. Only the leader knows how much time a token has left. If it does not
 * answer, "remaining_s" is null, so that both also work without a quorum. */
#pragma once

#include "httpd/http/request.h"

void token_lists_serve_all(struct request *request);
/* The rights of the client. Of an etcd user, it has only the name. */
void token_lists_serve_own(struct request *request);
