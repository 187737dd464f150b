/* Gives a cluster without tokens that of initial_token_file.
 *
 * httpd proposes it whenever its node is a member and knows no token. The command names no token of a
 * client, so storaged applies it only while the cluster requires none. Therefore all nodes may propose it at
 * once, and a node that is behind cannot bring back a token that was replaced. Meanwhile, the front ends
 * admit no client and are not ready (access_awaits_token). */
#pragma once

#include "httpd/backend/front_state.h"

/* Reads the file, if there is one, and keeps only the hash of the secret. To be called before the sandbox is
 * entered. Errors: as token_text_read. */
int initial_token_open(const struct config *config, struct error *error);
/* Proposes the token if that is due. */
void initial_token_at_turn_end(struct front *front);
