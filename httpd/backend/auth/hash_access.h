/* Who may see the state hash. Its key is derived from the secrets of all tokens and of the user root
 * (storaged/store/shown_hash.h). So a client with few rights cannot know the key if one of these secrets
 * is privileged: it allows to read all keys, or to get that right. */
#pragma once

#include "httpd/http/request.h"

/* True if the client is privileged, or a privileged secret exists. Only etcdd knows root's. */
bool hash_access_is_allowed(const struct request *request);
