#include "httpd/http/budget.h"

#include "httpd/http/share.h"

#include <assert.h>

/* Work is admitted while: bytes of the node + weight * bytes of its connection < limit. The size of the
 * work only chooses the row, so a row cannot starve its larger members. The account can be exceeded by
 * one response for each process. */
static const struct {
    size_t bytes_max, limit_24ths, weight;
} classes[BUDGET_CLASSES] = {
    [BUDGET_SMALL] = {HTTPD_RESPONSE_SMALL_BYTES, 24, 1},
    [BUDGET_CHUNK] = {HTTPD_RESPONSE_CHUNK_BYTES, 21, 3},
    [BUDGET_LARGE] = {SIZE_MAX, 16, 8},
};

/* ---- counting ---- */

static size_t node_bytes(const struct budget *budget)
{
    return share_own()->figures.now.response_bytes + budget->elsewhere;
}

static enum budget_class class_of(size_t bytes)
{
    enum budget_class row = BUDGET_SMALL;
    while (bytes > classes[row].bytes_max)
        row++;
    return row;
}

static size_t limit_of(enum budget_class row)
{
    return HTTPD_RESPONSES_BYTES_MAX * classes[row].limit_24ths / 24;
}

static size_t load_of(const struct budget_claim *claim, enum budget_class row)
{
    return node_bytes(claim->budget) + classes[row].weight * claim->share->bytes;
}

bool budget_admits(const struct budget_claim *claim, size_t bytes)
{
    enum budget_class row = class_of(bytes);
    return claim->share->bytes + bytes <= HTTPD_RESPONSE_SMALL_BYTES ||
           load_of(claim, row) < limit_of(row);
}

bool budget_has_spare(const struct budget_claim *claim, size_t bytes)
{
    return load_of(claim, BUDGET_LARGE) + bytes < HTTPD_RESPONSES_BYTES_MAX / 4;
}

void budget_hold(struct budget_claim *claim, size_t *held, size_t bytes)
{
    struct budget *budget = claim->budget;
    uint64_t *process_bytes = &share_own()->figures.now.response_bytes;
    if (bytes == *held)
        return;
    assert(*held <= claim->bytes && claim->bytes <= claim->share->bytes);
    if (!claim->bytes)
        TAILQ_INSERT_TAIL(&budget->holders, claim, holder_link);
    claim->bytes += bytes - *held;
    claim->share->bytes += bytes - *held;
    *process_bytes = *process_bytes + bytes - *held;
    if (held == &claim->reserved || held == &claim->sending)
        claim->share->moving += bytes - *held;
    *held = bytes;
    if (!claim->bytes)
        TAILQ_REMOVE(&budget->holders, claim, holder_link);
}

/* ---- waiting ---- */

/* A connection with nearly nothing on its way would wait for itself, so it is treated like a new one. */
static bool may_reserve(const struct budget_claim *claim, size_t bytes)
{
    return budget_admits(claim, bytes) || (claim->share->moving <= HTTPD_RESPONSE_SMALL_BYTES &&
                                           node_bytes(claim->budget) < limit_of(class_of(bytes)));
}

void budget_release(struct budget_claim *claim)
{
    budget_hold(claim, &claim->reserved, 0);
}

void budget_stop_waiting(struct budget_claim *claim)
{
    if (!claim->on_granted)
        return;
    struct budget_share *share = claim->share;
    claim->on_granted = NULL;
    share_own()->figures.now.response_waits--;
    TAILQ_REMOVE(&share->waiting[class_of(claim->wanted)], claim, waiter_link);
    if (!--share->waiting_count)
        TAILQ_REMOVE(&claim->budget->waiting, share, link);
}

bool budget_reserve(struct budget_claim *claim, size_t bytes,
                    void (*on_granted)(struct request *request))
{
    struct budget_share *share = claim->share;
    if (claim->on_granted)
        return false; /* it keeps its place */
    if (claim->reserved && claim->reserved >= bytes)
        return true;
    budget_release(claim);
    if (TAILQ_EMPTY(&share->waiting[class_of(bytes)]) && may_reserve(claim, bytes)) {
        budget_hold(claim, &claim->reserved, bytes);
        return true;
    }
    claim->wanted = bytes;
    claim->on_granted = on_granted;
    share_own()->figures.now.response_waits++;
    TAILQ_INSERT_TAIL(&share->waiting[class_of(bytes)], claim, waiter_link);
    if (!share->waiting_count++)
        TAILQ_INSERT_TAIL(&claim->budget->waiting, share, link);
    claim->budget->pause(claim->request);
    return false;
}

/* The next request that may go on, or NULL. Its connection is the last one afterwards. */
static struct budget_claim *next_admitted(struct budget *budget)
{
    struct budget_share *share;
    TAILQ_FOREACH(share, &budget->waiting, link)
    {
        for (unsigned row = 0; row < BUDGET_CLASSES; row++) {
            struct budget_claim *claim = TAILQ_FIRST(&share->waiting[row]);
            if (!claim || !may_reserve(claim, claim->wanted))
                continue;
            TAILQ_REMOVE(&budget->waiting, share, link);
            TAILQ_INSERT_TAIL(&budget->waiting, share, link);
            return claim;
        }
    }
    return NULL;
}

void budget_run(struct budget *budget)
{
    struct budget_claim *claim;
    for (unsigned i = 0; i < HTTPD_GRANTS_MAX && (claim = next_admitted(budget)); i++) {
        void (*on_granted)(struct request *request) = claim->on_granted;
        assert(on_granted);
        budget_stop_waiting(claim);
        budget_hold(claim, &claim->reserved, claim->wanted);
        budget->resume(claim->request);
        on_granted(claim->request);
        loop_again(budget->loop);
    }
}

/* ---- clients that do not read ---- */

static bool is_short(const struct budget *budget)
{
    return node_bytes(budget) >= HTTPD_RESPONSES_BYTES_MAX / 2;
}

/* Aborting one request may end others, so the search begins again. */
static void abort_stalled(struct budget *budget, size_t share_bytes_min)
{
    struct budget_claim *claim = TAILQ_FIRST(&budget->holders);
    while (claim && is_short(budget)) {
        struct budget_claim *next = TAILQ_NEXT(claim, holder_link);
        if (claim->share->bytes > share_bytes_min && budget->is_stalled(claim->request)) {
            budget->abort(claim->request, OVERRUN_RESPONSE_MEMORY);
            next = TAILQ_FIRST(&budget->holders);
        }
        claim = next;
    }
}

/* Whether connections with at most one chunk have a real part in a shortage. Otherwise they are spared:
 * a slow application behind the large window of a gRPC library also reads nothing for many seconds. */
static bool do_chunks_add_up(const struct budget *budget)
{
    const struct budget_claim *claim;
    size_t bytes = 0;
    TAILQ_FOREACH(claim, &budget->holders, holder_link)
    {
        if (claim->share->bytes <= HTTPD_RESPONSE_CHUNK_BYTES)
            bytes += claim->bytes;
    }
    return bytes * share_count_processes() >= HTTPD_RESPONSES_BYTES_MAX / 8;
}

/* The timer also begins a turn, in which waiting requests get what other processes have freed. */
static void on_timer(void *context)
{
    struct budget *budget = context;
    budget->elsewhere = share_response_bytes_elsewhere();
    abort_stalled(budget, HTTPD_RESPONSE_CHUNK_BYTES);
    if (is_short(budget) && do_chunks_add_up(budget))
        abort_stalled(budget, HTTPD_RESPONSE_SMALL_BYTES);
    if (is_short(budget) && do_chunks_add_up(budget))
        abort_stalled(budget, 0); /* the node may have enough connections to fill the account */
}

void budget_finish_turn(struct budget *budget)
{
    budget->elsewhere = share_response_bytes_elsewhere();
    if (!loop_timer_is_set(&budget->timer) &&
        (!TAILQ_EMPTY(&budget->holders) || !TAILQ_EMPTY(&budget->waiting)))
        loop_timer_set(budget->loop, &budget->timer,
                       loop_now_ms(budget->loop) + HTTPD_BUDGET_CHECK_MS, on_timer, budget);
}

/* ---- life ---- */

void budget_open(struct budget *budget)
{
    TAILQ_INIT(&budget->holders);
    TAILQ_INIT(&budget->waiting);
}

void budget_open_share(struct budget_share *share)
{
    for (unsigned row = 0; row < BUDGET_CLASSES; row++)
        TAILQ_INIT(&share->waiting[row]);
}
