#include "httpd/backend/auth/refresh.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/reads/reads.h"
#include "httpd/backend/status/grace.h"
#include "proto/message.h"

#include <assert.h>
#include <stdlib.h>

struct refresh {
    struct front *front;
    struct request_list waiting, confirming;
    bool is_in_round;
    uint64_t index;         /* of the round */
    uint64_t next_round_ms; /* at the earliest */
    struct loop_timer timer;
};

static void end_round(struct refresh *refresh, enum request_knowledge knowledge)
{
    assert(refresh->is_in_round);
    refresh->is_in_round = false;
    if (knowledge != KNOWLEDGE_CURRENT && drain_action(refresh->front, KIND_READ) == DO_WAIT)
        while (!TAILQ_EMPTY(&refresh->confirming))
            request_move(TAILQ_FIRST(&refresh->confirming), &refresh->waiting);
    while (!TAILQ_EMPTY(&refresh->confirming))
        request_resume(TAILQ_FIRST(&refresh->confirming), knowledge);
}

static void on_read(void *context, unsigned status, struct wire_reader *body)
{
    struct refresh *refresh = context;
    struct read_ok_head head;
    struct message_list list;
    bool is_current = !status && !read_ok_decode(body, &head, &list) &&
                      head.applied_index >= refresh->index && !access_is_outdated(refresh->front);
    end_round(refresh, is_current ? KNOWLEDGE_CURRENT : KNOWLEDGE_UNOBTAINABLE);
}

/* A READ without keys only waits for the index. */
static void on_index(struct front *front, unsigned status, uint64_t index)
{
    struct refresh *refresh = front->refresh;
    uint32_t wait_ms = (uint32_t)front->read_ms_max;
    struct buffer message = {0};
    if (status) {
        end_round(refresh, KNOWLEDGE_UNOBTAINABLE);
        return;
    }
    refresh->index = index;
    read_begin(&message, &(struct read_head){index, wait_ms});
    rpc_call(front, &(struct rpc_options){.type = PROTO_READ,
                                          .body = &message,
                                          .on_end = on_read,
                                          .context = refresh,
                                          .ms_max = wait_ms + HTTPD_CALL_SLACK_MS});
    buffer_free(&message);
}

void refresh_at_turn_end(struct refresh *refresh)
{
    struct front *front = refresh->front;
    front->is_refreshing = refresh->is_in_round || !TAILQ_EMPTY(&refresh->waiting);
    if (!front->is_refreshing || refresh->is_in_round ||
        drain_action(front, KIND_READ) == DO_WAIT ||
        (!access_version(front) && access_is_expected(front)))
        return;
    if (loop_now_ms(front->loop) < refresh->next_round_ms) {
        loop_again_at(front->loop, &refresh->timer, refresh->next_round_ms);
        return;
    }
    assert(TAILQ_EMPTY(&refresh->confirming));
    refresh->is_in_round = true;
    refresh->next_round_ms = loop_now_ms(front->loop) + HTTPD_REFRESH_PACE_MS;
    while (!TAILQ_EMPTY(&refresh->waiting))
        request_move(TAILQ_FIRST(&refresh->waiting), &refresh->confirming);
    reads_ask_index(front->reads, on_index);
}

static void on_timeout(struct request *request)
{
    request_resume(request, KNOWLEDGE_UNOBTAINABLE);
}

bool refresh_hold(struct request *request)
{
    struct front *front = request->front;
    if (request->knowledge != KNOWLEDGE_LOCAL || drain_action(front, KIND_READ) == DO_REFUSE)
        return false;
    front->is_refreshing = true;
    request_stop_waiting(request);
    request_move(request, &front->refresh->waiting);
    uint64_t wait_ms = request_time_left_ms(request, front->read_ms_max);
    request_set_timeout(request, grace_read_ms(front, wait_ms), on_timeout);
    loop_again(front->loop);
    return true;
}

struct refresh *refresh_new(struct front *front)
{
    struct refresh *refresh = memory_new_zeroed(1, sizeof(*refresh));
    refresh->front = front;
    TAILQ_INIT(&refresh->waiting);
    TAILQ_INIT(&refresh->confirming);
    return refresh;
}

void refresh_free(struct refresh *refresh)
{
    loop_timer_cancel(refresh->front->loop, &refresh->timer);
    free(refresh);
}
