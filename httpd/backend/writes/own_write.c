#include "httpd/backend/writes/own_write.h"

#include "httpd/backend/writes/writes.h"
#include "proto/commands/envelope.h"
#include "proto/message.h"

#include <stdlib.h>

#define RETRY_MS 250u

struct own_request {
    struct request request; /* first */
    struct write write;
    struct own_write own;
    struct request_credentials credentials;
};

static void encode(const struct request *request, struct buffer *into)
{
    const struct buffer *command = &((const struct own_request *)request)->own.command;
    buffer_append(into, command->bytes, command->length);
}

static void end(struct request *request, unsigned status)
{
    struct own_write own = ((struct own_request *)request)->own;
    loop_timer_cancel(request->front->loop, &request->timeout);
    request_move(request, NULL);
    free(request);
    buffer_free(&own.command);
    if (own.on_end)
        own.on_end(own.context, status);
}

static void on_applied(struct request *request, const struct result_record *record)
{
    struct buffer *result = ((struct own_request *)request)->own.result;
    if (result)
        buffer_append(result, record->result, record->result_bytes);
    end(request, PROTO_STATUS_OK);
}

/* The caller may run after writes_at_turn_end, or in the last turn. */
void own_write_send(struct front *front, struct own_write write)
{
    static const struct write_kind kind = {
        .encode_command = encode, .answer = on_applied, .fail = end};
    struct bytes command =
        envelope_content((struct bytes){write.command.bytes, write.command.length});
    struct own_request *own = memory_new(sizeof(*own));
    *own = (struct own_request){.request = {.front = front,
                                            .server = &front->server,
                                            .head.idempotency_key = write.idempotency_key,
                                            .token = write.token,
                                            .write = &own->write},
                                .write = {.kind = &kind,
                                          .operation = command_operation_of(command),
                                          .may_use_reserve = write.may_use_reserve,
                                          .upgrades_to = write.upgrades_to},
                                .own = write};
    if (write.credentials) {
        own->credentials = *write.credentials;
        own->request.credentials = &own->credentials;
    }
    writes_add(front->writes, &own->request);
    writes_flush(front->writes);
}

static void end_pause(void *context)
{
    struct own_retry *retry = context;
    retry->is_waiting = false;
}

static void begin_pause(void *context, unsigned status)
{
    struct own_retry *retry = context;
    struct loop *loop = retry->front->loop;
    (void)status;
    loop_timer_set(loop, &retry->pause, loop_now_ms(loop) + RETRY_MS, end_pause, retry);
}

void own_retry_send(struct own_retry *retry, struct front *front, struct own_write write)
{
    retry->front = front;
    retry->is_waiting = true;
    write.on_end = begin_pause;
    write.context = retry;
    own_write_send(front, write);
}
