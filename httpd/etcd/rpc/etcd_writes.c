#include "httpd/etcd/rpc/etcd_writes.h"

#include "httpd/backend/writes/own_write.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/etcd/rpc/etcd.h"
#include "proto/commands/command.h"
#include "proto/message.h"

#include <assert.h>
#include <stdlib.h>

/* If the command fails, as without a leader, writes do not wait, and one of them tries again after this
 * time. */
#define PAUSE_MS 1000u
/* For so long, writes wait for a leader that is busy. */
#define BUSY_MS_MAX 1000u
#define BUSY_PAUSE_MS 10u

struct etcd_writes {
    struct front *front;
    bool is_counting;
    bool is_enabling;
    struct loop_timer timer;       /* until the command is sent again */
    uint64_t busy_end_ms, next_ms; /* it is not sent later, or earlier */
    struct request_list waiting;
};

static void enable_counting(void *context);

static void on_result(void *context, unsigned status)
{
    struct etcd_writes *writes = context;
    struct loop *loop = writes->front->loop;
    struct request *request;
    assert(writes->is_enabling && !loop_timer_is_set(&writes->timer)); /* one command at a time */
    if (status == PROTO_STATUS_BUSY && loop_now_ms(loop) < writes->busy_end_ms) {
        loop_timer_set(loop, &writes->timer, loop_now_ms(loop) + BUSY_PAUSE_MS, enable_counting,
                       writes);
        return;
    }
    writes->is_counting = !status;
    writes->is_enabling = false;
    writes->next_ms = loop_now_ms(loop) + PAUSE_MS;
    while ((request = TAILQ_FIRST(&writes->waiting)))
        writes_add(writes->front->writes, request);
}

static void enable_counting(void *context)
{
    struct etcd_writes *writes = context;
    struct own_write write = {.on_end = on_result, .context = writes};
    count_versions_encode(&write.command, &(struct count_versions){});
    own_write_send(writes->front, write);
}

static void on_timeout(struct request *request)
{
    writes_add(request->front->writes, request); /* as if the command had failed */
}

void etcd_writes_add(struct request *request)
{
    struct front *front = request->front;
    struct etcd_writes *writes = etcd_of(front)->writes;
    bool must_enable = !writes->is_counting && loop_now_ms(front->loop) >= writes->next_ms;
    if (!must_enable && !writes->is_enabling) {
        writes_add(front->writes, request);
        return;
    }
    request_move(request, &writes->waiting);
    if (!request->waiting_since_ms)
        request->waiting_since_ms = loop_now_ms(front->loop);
    request_set_timeout(request, request_time_left_ms(request, front->write_ms_max), on_timeout);
    if (writes->is_enabling)
        return;
    writes->is_enabling = true;
    writes->busy_end_ms = loop_now_ms(front->loop) + BUSY_MS_MAX;
    enable_counting(writes);
}

struct etcd_writes *etcd_writes_new(struct front *front)
{
    struct etcd_writes *writes = memory_new_zeroed(1, sizeof(*writes));
    writes->front = front;
    TAILQ_INIT(&writes->waiting);
    return writes;
}

void etcd_writes_free(struct etcd_writes *writes)
{
    loop_timer_cancel(writes->front->loop, &writes->timer);
    free(writes);
}
