#include "httpd/backend/initial_token.h"

#include "httpd/backend/access.h"
#include "httpd/backend/availability_watch.h"
#include "httpd/backend/question.h"
#include "proto/message.h"
#include "proto/raft/propose.h"

#include <string.h>

#define RETRY_MS 250u

static struct {
    struct token token; /* without an id: this process proposes none */
    struct question *question;
    struct loop_timer timer;
    bool is_pausing;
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

static void on_pause_end(void *context)
{
    (void)context;
    initial.is_pausing = false;
}

/* The result does not matter: storaged sends the tokens when there are some. */
static void on_result(void *context, unsigned status, struct wire_reader *body)
{
    struct front *front = context;
    (void)status;
    (void)body;
    initial.is_pausing = true;
    loop_timer_set(front->loop, &initial.timer, loop_now_ms(front->loop) + RETRY_MS, on_pause_end,
                   NULL);
}

void initial_token_at_turn_end(struct front *front)
{
    struct buffer message = {0}, command = {0};
    if (!initial.token.id[0] || initial.question || initial.is_pausing || !access_version(front) ||
        !access_awaits_token(front) || !availability_allows_local_reads(front))
        return;
    token_initial_encode(&command, &initial.token);
    propose_begin(&message);
    propose_take(&message, &command, true);
    question_ask(front, &(struct question_options){.type = PROTO_PROPOSE,
                                                   .body = &message,
                                                   .on_end = on_result,
                                                   .context = front,
                                                   .slot = &initial.question});
    buffer_free(&message);
}
