#include "httpd/backend/auth/initial_token.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/backend/writes/own_write.h"

#include <string.h>

static struct {
    struct token token; /* without an id: this process proposes none */
    struct own_retry retry;
} initial;

int initial_token_open(const struct config *config, struct error *error)
{
    struct token_text text;
    if (!config->initial_token_file[0])
        return 0;
    int code = token_text_read(config->initial_token_file, &text, error);
    if (!code) {
        initial.token = (struct token){
            .rights = TOKEN_CLUSTER | TOKEN_TOKENS,
            .prefixes_count = 2,
            .prefixes = {{TOKEN_READ, (const uint8_t *)""}, {TOKEN_WRITE, (const uint8_t *)""}}};
        memcpy(initial.token.id, text.id, strlen(text.id) + 1);
        access_hash_secret(text.secret, TOKEN_SECRET_BYTES, initial.token.hash);
    }
    explicit_bzero(&text, sizeof(text));
    return code;
}

/* The result does not matter: storaged sends the tokens when there are some. */
void initial_token_at_turn_end(struct front *front)
{
    if (!initial.token.id[0] || initial.retry.is_waiting || !access_version(front) ||
        !access_awaits_token(front) || !availability_allows_local_reads(front))
        return;
    struct own_write write = {.may_use_reserve = true};
    token_initial_encode(&write.command, &initial.token);
    own_retry_send(&initial.retry, front, write);
}
