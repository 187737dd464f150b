#include "httpd/etcd/lock/withdrawal.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/writes/own_write.h"
#include "httpd/backend/writes/write.h"
#include "httpd/etcd/rpc/etcd.h"
#include "proto/commands/eval.h"
#include "proto/message.h"

#include <stdlib.h>

#define PAUSE_MS 250u
/* Half of the time for which the result of the write is stored. This also limits the number of
 * withdrawals, because few writes are sent to a cluster that does not answer. */
#define RETRIES_MS_MAX (5ull * 60 * 1000)

struct withdrawal {
    struct front *front;
    uint64_t token;
    struct request_credentials credentials;
    struct buffer key, write, idempotency_key, result;
    uint64_t revision, end_ms;
    struct loop_timer pause;
    LIST_ENTRY(withdrawal) link;
};

static void withdrawal_free(struct withdrawal *withdrawal)
{
    buffer_free(&withdrawal->key);
    buffer_free(&withdrawal->write);
    buffer_free(&withdrawal->idempotency_key);
    buffer_free(&withdrawal->result);
    free(withdrawal);
}

/* 0: the write has changed nothing. */
static uint64_t revision_in(const struct buffer *bytes)
{
    struct wire_reader body = wire_reader_of(bytes->bytes, bytes->length);
    struct eval_result result;
    struct message_list outcomes;
    struct eval_outcome begin;
    bool has_written = !eval_result_decode(&body, &result, &outcomes) &&
                       eval_result_next(&outcomes, &begin) && begin.count;
    return has_written ? result.entry : 0;
}

static void send_step(struct withdrawal *withdrawal);

static void end_pause(void *context)
{
    struct withdrawal *withdrawal = context;
    LIST_REMOVE(withdrawal, link);
    send_step(withdrawal);
}

static void on_end(void *context, unsigned status)
{
    struct withdrawal *withdrawal = context;
    struct front *front = withdrawal->front;
    uint64_t now_ms = loop_now_ms(front->loop);
    if (status && !access_is_refusal(status) && now_ms < withdrawal->end_ms) {
        LIST_INSERT_HEAD(&etcd_of(front)->paused_withdrawals, withdrawal, link);
        loop_timer_set(front->loop, &withdrawal->pause, now_ms + PAUSE_MS, end_pause, withdrawal);
        return;
    }
    withdrawal->revision = status || withdrawal->revision ? 0 : revision_in(&withdrawal->result);
    (withdrawal->revision ? send_step : withdrawal_free)(withdrawal);
}

static void send_step(struct withdrawal *withdrawal)
{
    struct own_write write = {.token = withdrawal->token,
                              .credentials = &withdrawal->credentials,
                              .may_use_reserve = withdrawal->revision > 0,
                              .on_end = on_end,
                              .context = withdrawal};
    if (withdrawal->revision) {
        command_encode(&write.command, &(struct command){.operation = COMMAND_DELETE,
                                                         .condition = COMMAND_IF_REVISION,
                                                         .revision = withdrawal->revision,
                                                         .key = withdrawal->key.bytes,
                                                         .key_bytes = withdrawal->key.length});
    } else {
        buffer_append(&write.command, withdrawal->write.bytes, withdrawal->write.length);
        write.idempotency_key = (const char *)withdrawal->idempotency_key.bytes;
        write.result = &withdrawal->result;
    }
    own_write_send(withdrawal->front, write);
}

void withdrawal_begin(const struct request *request, struct bytes key, uint64_t revision)
{
    struct withdrawal *withdrawal = memory_new(sizeof(*withdrawal));
    *withdrawal = (struct withdrawal){.front = request->front,
                                      .token = request->token,
                                      .credentials = *request->credentials,
                                      .revision = revision,
                                      .end_ms = loop_now_ms(request->front->loop) + RETRIES_MS_MAX};
    buffer_append(&withdrawal->key, key.bytes, key.length);
    if (!revision) {
        request->write->kind->encode_command(request, &withdrawal->write);
        buffer_printf(&withdrawal->idempotency_key, "%s%c", request->head.idempotency_key, 0);
    }
    send_step(withdrawal);
}

void withdrawals_free(struct front *front)
{
    struct withdrawal *next = NULL;
    for (struct withdrawal *each = LIST_FIRST(&etcd_of(front)->paused_withdrawals); each;
         each = next) {
        next = LIST_NEXT(each, link);
        loop_timer_cancel(front->loop, &each->pause);
        withdrawal_free(each);
    }
}
