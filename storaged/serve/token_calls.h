/* Answers TOKENS (proto/commands/token.h): tells the front ends which tokens exist. Owner: storaged. */
#pragma once

#include "common/bus/bus.h"
#include "storaged/store/store.h"

struct token_calls;

struct token_calls *token_calls_new(struct store *store);
void token_calls_free(struct token_calls *calls);
/* Returns 0 or -EPROTO. */
int token_calls_on_request(struct token_calls *calls, struct bus_request *request);
/* The client has disconnected. */
void token_calls_on_gone(struct token_calls *calls, uint64_t link);
/* Call this after entries were applied, and before their results are sent: a front end then knows
 * that a token was deleted before it receives later changes. */
void token_calls_on_applied(struct token_calls *calls);
/* The store was replaced by that of another node. */
void token_calls_on_installed(struct token_calls *calls);
