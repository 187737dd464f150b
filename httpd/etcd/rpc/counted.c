#include "httpd/etcd/rpc/counted.h"

#include "httpd/backend/question.h"
#include "httpd/backend/writes.h"
#include "httpd/etcd/rpc/etcd.h"
#include "proto/commands/command.h"
#include "proto/message.h"
#include "proto/raft/propose.h"

#include <stdlib.h>

/* While a member is of the release before, or there is no leader, writes do not wait, and one of them
 * tries again after this time. */
#define PAUSE_MS 1000u
/* The leader is busy for a moment while the members of the cluster change, and when it has just created
 * the cluster. For so long, writes wait for it. */
#define BUSY_MS_MAX 1000u
#define BUSY_PAUSE_MS 10u

struct counted {
    struct front *front;
    bool is_on;
    bool is_asking;
    struct question *question;
    struct loop_timer timer;       /* until it is asked again */
    uint64_t busy_end_ms, next_ms; /* it is not asked later, or earlier */
    struct request_list waiting;
};

/* Returns a PROTO_STATUS. */
static unsigned read_result(struct wire_reader *body)
{
    static struct result_head head;
    struct message_list list;
    struct result_record record;
    return !result_decode(body, &head, &list) && result_next(&list, &record)
               ? record.status
               : PROTO_STATUS_UNAVAILABLE;
}

static void ask(void *context);

static void on_result(void *context, unsigned status, struct wire_reader *body)
{
    struct counted *counted = context;
    struct loop *loop = counted->front->loop;
    struct request *request;
    if (!status)
        status = read_result(body);
    if (status == PROTO_STATUS_BUSY && loop_now_ms(loop) < counted->busy_end_ms) {
        loop_timer_set(loop, &counted->timer, loop_now_ms(loop) + BUSY_PAUSE_MS, ask, counted);
        return;
    }
    counted->is_on = !status;
    counted->is_asking = false;
    counted->next_ms = loop_now_ms(loop) + PAUSE_MS;
    while ((request = TAILQ_FIRST(&counted->waiting)))
        writes_add(counted->front->writes, request);
}

static void ask(void *context)
{
    struct counted *counted = context;
    struct buffer message = {0};
    propose_since_begin(&message, &(struct propose_head){COMMAND_COUNT_VERSIONS_SINCE});
    propose_since_add(&message, &(struct propose_record){0});
    size_t begin = message.length;
    count_versions_encode(&message);
    wire_end_blob(&message, begin);
    question_ask(counted->front, &(struct question_options){.type = PROTO_PROPOSE_SINCE,
                                                            .body = &message,
                                                            .on_end = on_result,
                                                            .context = counted,
                                                            .slot = &counted->question});
    buffer_free(&message);
}

void counted_add(struct request *request)
{
    struct front *front = request->front;
    struct counted *counted = etcd_of(front)->counted;
    bool must_ask = !counted->is_on && loop_now_ms(front->loop) >= counted->next_ms;
    if (!must_ask && !counted->is_asking) {
        writes_add(front->writes, request);
        return;
    }
    request_move(request, &counted->waiting);
    if (counted->is_asking)
        return;
    counted->is_asking = true;
    counted->busy_end_ms = loop_now_ms(front->loop) + BUSY_MS_MAX;
    ask(counted);
}

struct counted *counted_new(struct front *front)
{
    struct counted *counted = memory_new_zeroed(1, sizeof(*counted));
    counted->front = front;
    TAILQ_INIT(&counted->waiting);
    return counted;
}

void counted_free(struct counted *counted)
{
    loop_timer_cancel(counted->front->loop, &counted->timer);
    free(counted);
}
