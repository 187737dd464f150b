#include "storaged/serve/quota.h"

#include "common/logger.h"
#include "proto/message.h"
#include "proto/raft/quota.h"
#include "storaged/store/growth.h"
#include "storaged/store/live_size.h"

#include <errno.h>
#include <sys/param.h>

#define SIZES "used_bytes=%llu quota_bytes=%llu"
#define REMEDY                                                                                     \
    " remedy=\"conure-launch doctor names the prefix that has grown: delete keys, or raise quota " \
    "on all nodes\""

/* ---- the size ---- */

static bool count_step(void *store)
{
    return live_size_step(store);
}

static void scout_step(void *store)
{
    live_size_scout(store);
}

void quota_start(struct quota *quota, uint64_t bytes)
{
    quota_stop(quota);
    quota->bytes = bytes;
    quota->headroom_from = 0;
    if (bytes)
        steps_begin(quota->steps, &quota->count, count_step, scout_step, quota->store);
}

void quota_stop(struct quota *quota)
{
    steps_remove(quota->steps, &quota->count);
    loop_timer_cancel(quota->loop, &quota->log_timer);
}

/* If damage has ended the count, only the keys before it are limited. */
static bool may_be_reached(const struct quota *quota)
{
    uint64_t used =
        quota->count.is_queued ? live_size_bound(quota->store) : live_size_bytes(quota->store);
    return quota->bytes && used >= quota->bytes;
}

struct quota_status quota_status_of(const struct quota *quota)
{
    if (!quota->bytes)
        return (struct quota_status){0};
    return (struct quota_status){quota->bytes, live_size_bytes(quota->store),
                                 live_size_is_complete(quota->store), quota->needs_checks};
}

static void log_level(struct quota *quota)
{
    enum { LOW, NEAR, REACHED };
    unsigned long long used = live_size_bytes(quota->store), bytes = quota->bytes;
    bool is_near = used * 100 >= bytes * LIMIT_QUOTA_WARNING_PERCENT;
    unsigned level = used >= bytes ? REACHED : is_near;
    uint64_t now_ms = loop_now_ms(quota->loop);
    if (level == quota->logged_level)
        return;
    if (level < quota->logged_level && now_ms < quota->logged_ms + QUOTA_LOG_MS) {
        loop_again_at(quota->loop, &quota->log_timer, quota->logged_ms + QUOTA_LOG_MS);
        return;
    }
    if (level < quota->logged_level)
        logger_info("quota_has_space", SIZES, used, bytes);
    else if (level == NEAR)
        logger_warning("quota_almost_reached", SIZES REMEDY, used, bytes);
    else
        logger_error("quota_reached", SIZES REMEDY, used, bytes);
    quota->logged_level = level;
    quota->logged_ms = now_ms;
}

bool quota_update(struct quota *quota, bool is_replaying)
{
    bool needed_checks = quota->needs_checks;
    if (!quota->bytes)
        return false;
    if (!quota->count.is_queued)
        log_level(quota);
    uint64_t used = live_size_bytes(quota->store);
    quota->headroom_from = used < quota->bytes ? 0 : MIN(quota->headroom_from, used);
    quota->needs_checks = is_replaying || may_be_reached(quota);
    return quota->needs_checks != needed_checks;
}

/* ---- commands ---- */

static bool fits_headroom(const struct quota *quota, uint64_t used, struct growth growth)
{
    uint64_t headroom = quota->bytes / QUOTA_HEADROOM_SHARE / (growth.adds_kib ? 2 : 1);
    if (growth.adds_key || growth.bytes > QUOTA_UPDATE_BYTES_MAX)
        return false;
    return !growth.bytes || !quota->headroom_from || used < quota->headroom_from + headroom;
}

static uint8_t verdict_of(const struct quota *quota, struct bytes command)
{
    uint64_t used = live_size_bytes(quota->store);
    if (!may_be_reached(quota))
        return PROTO_STATUS_OK;
    struct pager_task task = pager_begin_task(store_pager(quota->store));
    struct growth growth = growth_of(quota->store, command);
    if (pager_end_task(task, 0))
        return PROTO_STATUS_BUSY;
    if (fits_headroom(quota, used, growth))
        return PROTO_STATUS_OK;
    return used >= quota->bytes ? PROTO_STATUS_OVER_QUOTA : PROTO_STATUS_BUSY;
}

static uint8_t verdict_on_full_disk(const struct quota *quota, struct bytes command)
{
    struct pager_task task = pager_begin_task(store_pager(quota->store));
    bool is_unpaid = growth_has_unpaid_result(quota->store, command);
    return pager_end_task(task, 0) || is_unpaid ? PROTO_STATUS_BUSY : PROTO_STATUS_OK;
}

/* Returns the number of commands. */
static size_t judge(const struct quota *quota, struct wire_reader body,
                    uint8_t verdicts[LIMIT_BATCH_RECORDS_MAX])
{
    struct pager *pager = store_pager(quota->store);
    uint64_t kept = pager_verified_pages(pager);
    struct message_list list;
    struct propose_record record;
    struct applied_head state;
    size_t count = 0;
    store_fill_applied(quota->store, &state);
    (void)quota_check_decode(&body, &(struct quota_check){0}, &list);
    while (quota_check_next(&list, &record)) {
        struct bytes command = {record.command, record.command_bytes};
        uint8_t verdict = verdict_of(quota, command);
        if (verdict == PROTO_STATUS_OK && state.health == PROTO_STATUS_NO_SPACE)
            verdict = verdict_on_full_disk(quota, command);
        verdicts[count++] = verdict;
        pager_trim_verified(pager, kept);
    }
    return count;
}

static void scout_check(void *quota, struct bus_request request)
{
    uint8_t verdicts[LIMIT_BATCH_RECORDS_MAX];
    (void)judge(quota, request.body, verdicts);
}

static void answer_check(void *context, struct bus_request *request, bool in_time)
{
    struct quota *quota = context;
    uint8_t verdicts[LIMIT_BATCH_RECORDS_MAX];
    if (in_time && !quota->headroom_from && !quota->count.is_queued && may_be_reached(quota))
        quota->headroom_from = live_size_bytes(quota->store);
    struct quota_checked reply = {verdicts, in_time ? judge(quota, request->body, verdicts) : 0};
    bus_reply(&request->route, PROTO_QUOTA_CHECKED, quota_checked_message(&reply));
}

int quota_on_check(struct quota *quota, struct bus_request *request)
{
    struct wire_reader body = request->body;
    struct quota_check check;
    struct message_list list;
    if (quota_check_decode(&body, &check, &list) || list.left > LIMIT_BATCH_RECORDS_MAX)
        return -EPROTO;
    wait_queue_add(quota->wait_queue, *request,
                   &(struct wait_options){.index_min = check.index_min,
                                          .wait_ms = QUOTA_CHECK_WAIT_MS,
                                          .fn = answer_check,
                                          .scout = scout_check,
                                          .context = quota});
    return 0;
}
