#include "httpd/http/share.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "common/process/daemon.h"
#include "common/process/inherit.h"
#include "httpd/http/route.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* Part i belongs to the process with the number i % LIMIT_FRONTS_MAX + 1 of its kind. */
#define PARTS_MAX (SHARE_KINDS * LIMIT_FRONTS_MAX)
_Static_assert(PARTS_MAX <= 64, "`used` has a bit for each part");

struct share {
    uint64_t layout; /* of the release that created it; 0: new */
    uint64_t used;   /* a bit for each part; the others are never read, and need no memory */
    struct share_route routes[SHARE_KINDS][METRICS_ROUTES_MAX];
    struct share_part parts[PARTS_MAX];
};

static struct share *share;
static int share_fd = -1; /* its locks show which processes exist */
static unsigned own;

/* Releases differ in their version, and most differences of the structs in their size. */
static uint64_t layout_of_release(void)
{
    uint64_t layout = sizeof(struct share);
    for (const char *at = CONURE_VERSION; *at; at++)
        layout = layout * 31 + (uint8_t)*at;
    return layout;
}

/* The memory never shrinks, because a process of another release may use more of it. */
static bool make_space(int fd)
{
    struct stat status;
    return fd >= 0 && !fstat(fd, &status) &&
           (status.st_size >= (off_t)sizeof(struct share) || !ftruncate(fd, sizeof(struct share)));
}

static struct share *map_common(int fd)
{
    struct share *found = MAP_FAILED;
    if (make_space(fd))
        found = mmap(NULL, sizeof(struct share), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (found == MAP_FAILED)
        return NULL;
    uint64_t layout = 0, wanted = layout_of_release();
    if (__atomic_compare_exchange_n(&found->layout, &layout, wanted, false, __ATOMIC_SEQ_CST,
                                    __ATOMIC_SEQ_CST) ||
        layout == wanted)
        return found;
    (void)munmap(found, sizeof(struct share));
    return NULL;
}

/* ---- processes ---- */

/* The kernel releases the lock of a part when its process ends. */
static int lock_part(unsigned part, int command, short type)
{
    struct flock lock = {.l_type = type, .l_whence = SEEK_SET, .l_start = part, .l_len = 1};
    return fcntl(share_fd, command, &lock);
}

static bool accepts(const struct share_part *part)
{
    return __atomic_load_n(&part->is_accepting, __ATOMIC_ACQUIRE);
}

static bool has_clients(const struct share_part *part)
{
    return __atomic_load_n(&part->figures.now.connections, __ATOMIC_RELAXED);
}

static void clear(struct share_part *part)
{
    __atomic_store_n(&part->is_accepting, 0, __ATOMIC_RELEASE);
    memset(&part->figures.now, 0, sizeof(part->figures.now));
    memset(part->clients, 0, sizeof(part->clients));
    memset(part->expiring, 0, sizeof(part->expiring));
}

static enum share_kind own_kind(void)
{
    return (enum share_kind)(own / LIMIT_FRONTS_MAX);
}

/* The next part of this kind; the first one after NULL. NULL: there is none. */
static struct share_part *next_part(const struct share_part *part, enum share_kind kind)
{
    (void)share_own();
    uint64_t used = __atomic_load_n(&share->used, __ATOMIC_ACQUIRE);
    for (unsigned i = part ? (unsigned)(part - share->parts) + 1 : 0; i < PARTS_MAX && used >> i;
         i++) {
        i += (unsigned)__builtin_ctzll(used >> i);
        if (i < PARTS_MAX && (kind == SHARE_ALL || i / LIMIT_FRONTS_MAX == (unsigned)kind))
            return &share->parts[i];
    }
    return NULL;
}

static void note_start(struct share_part *part)
{
    uint64_t now_ms = clock_monotonic_ms();
    bool was_short = part->started_ms && now_ms - part->started_ms < TIMEOUTS_STABLE_MS;
    part->short_lives = was_short ? part->short_lives + 1 : 0;
    part->started_ms = now_ms;
}

bool share_is_crash_loop(void)
{
    return share_own()->short_lives >= SHARE_SHORT_LIVES;
}

void share_open(enum share_kind kind)
{
    own = (unsigned)kind * LIMIT_FRONTS_MAX + daemon_number() - 1;
    share_fd = inherit_shared_fd();
    share = map_common(share_fd);
    if (!share) {
        share_fd = -1; /* it stays open for inherit_has_mark */
        share = memory_new_zeroed(1, sizeof(*share));
    }
    if (share_fd >= 0)
        (void)lock_part(own, F_SETLKW, F_WRLCK); /* share_forget_ended needs it for a moment */
    clear(&share->parts[own]);
    note_start(&share->parts[own]);
    __atomic_fetch_or(&share->used, 1ull << own, __ATOMIC_SEQ_CST);
}

struct share_part *share_own(void)
{
    if (!share)
        share_open(SHARE_HTTPD); /* in tests */
    return &share->parts[own];
}

struct share_part *share_next(const struct share_part *part)
{
    return next_part(part, SHARE_ALL);
}

void share_forget_ended(void)
{
    struct share_part *part = NULL;
    while (share_fd >= 0 && (part = next_part(part, SHARE_ALL))) {
        unsigned i = (unsigned)(part - share->parts);
        bool is_clear = !accepts(part) && !has_clients(part) &&
                        !__atomic_load_n(&part->figures.now.memory_bytes, __ATOMIC_RELAXED);
        if (i == own || is_clear || lock_part(i, F_SETLK, F_WRLCK) < 0)
            continue;
        clear(part);
        (void)lock_part(i, F_SETLK, F_UNLCK);
    }
}

bool share_is_up(enum share_kind kind)
{
    const struct share_part *part = NULL;
    while ((part = next_part(part, kind)))
        if (accepts(part))
            return true;
    return false;
}

/* ---- clients ---- */

unsigned share_count_connections(void)
{
    const struct share_part *part = NULL;
    unsigned count = 0;
    while ((part = next_part(part, SHARE_ALL)))
        count += (unsigned)__atomic_load_n(&part->figures.now.connections, __ATOMIC_RELAXED);
    return count;
}

size_t share_count_body_bytes(void)
{
    const struct share_part *part = nullptr;
    size_t bytes = 0;
    while ((part = next_part(part, SHARE_ALL)))
        bytes += __atomic_load_n(&part->figures.now.body_bytes, __ATOMIC_RELAXED);
    return bytes;
}

size_t share_count_held(const struct pool_client *client, enum pool pool)
{
    const struct share_part *part = NULL;
    size_t index = (size_t)(client - share_own()->clients), count = 0;
    assert(index < POOL_CLIENTS_MAX);
    while ((part = next_part(part, SHARE_ALL)))
        count += __atomic_load_n(&part->clients[index].held[pool], __ATOMIC_RELAXED);
    return count;
}

unsigned share_count_attempts(struct guesser guesser, uint64_t now_ms)
{
    const struct share_part *part = NULL;
    unsigned count = 0;
    while ((part = next_part(part, SHARE_ALL)))
        count += attempts_count(&part->attempts, guesser, now_ms);
    return count;
}

bool share_add_attempt(struct guesser guesser, uint64_t now_ms, bool *ret_is_first)
{
    struct attempts *here = &share_own()->attempts;
    unsigned elsewhere =
        share_count_attempts(guesser, now_ms) - attempts_count(here, guesser, now_ms);
    return attempts_add(here, guesser, now_ms, elsewhere, ret_is_first);
}

bool share_know_tokens_after(uint64_t index)
{
    const struct share_part *part = NULL;
    while ((part = next_part(part, SHARE_ALL))) {
        bool serves = part == share_own() || accepts(part) || has_clients(part);
        if (serves && __atomic_load_n(&part->tokens_version, __ATOMIC_ACQUIRE) <= index)
            return false;
    }
    return true;
}

/* ---- revisions ---- */

void share_raise_mark(enum share_mark mark, uint64_t cluster, uint64_t revision)
{
    struct share_part *part = share_own();
    if (part->marks[mark].cluster != cluster) {
        __atomic_store_n(&part->marks[mark].revision, 0, __ATOMIC_RELEASE);
        __atomic_store_n(&part->marks[mark].cluster, cluster, __ATOMIC_RELEASE);
    }
    if (revision > part->marks[mark].revision)
        __atomic_store_n(&part->marks[mark].revision, revision, __ATOMIC_RELEASE);
}

uint64_t share_mark(enum share_mark mark, uint64_t cluster)
{
    const struct share_part *part = NULL;
    uint64_t highest = 0;
    while ((part = next_part(part, SHARE_ALL))) {
        if (__atomic_load_n(&part->marks[mark].cluster, __ATOMIC_ACQUIRE) != cluster)
            continue;
        uint64_t revision = __atomic_load_n(&part->marks[mark].revision, __ATOMIC_ACQUIRE);
        highest = revision > highest ? revision : highest;
    }
    return highest;
}

/* ---- figures ---- */

void share_name_routes(const struct route *routes)
{
    (void)share_own();
    struct share_route *into = share->routes[own_kind()];
    for (unsigned i = 0; routes[i].path && i < METRICS_ROUTES_MAX; i++) {
        unsigned methods = routes[i].methods;
        if (__atomic_load_n(&into[i].method, __ATOMIC_ACQUIRE))
            continue; /* another process has named it, and others may be reading it */
        snprintf(into[i].path, sizeof(into[i].path), "%s%s", routes[i].path,
                 routes[i].kind == ROUTE_BELOW ? "{key}" : "");
        __atomic_store_n(&into[i].method, methods & (0u - methods), __ATOMIC_RELEASE);
    }
}

const struct share_route *share_route_at(enum share_kind kind, unsigned index)
{
    static const struct share_route none;
    (void)share_own();
    const struct share_route *route = &share->routes[kind][index];
    return __atomic_load_n(&route->method, __ATOMIC_ACQUIRE) ? route : &none;
}

const struct busy_period *share_busy(uint64_t now_ms)
{
    static struct busy_period total;
    const struct share_part *part = NULL;
    memset(&total, 0, offsetof(struct busy_period, prefixes));
    while ((part = next_part(part, SHARE_ALL)))
        busy_merge(&total, &part->busy, now_ms);
    return &total;
}

void share_total(enum share_kind kind, struct share_figures *ret_total)
{
    enum { WORDS = sizeof(struct share_figures) / sizeof(uint64_t) };
    uint64_t sums[WORDS] = {0};
    const struct share_part *part = NULL;
    while ((part = next_part(part, kind))) {
        const uint64_t *words = (const uint64_t *)&part->figures;
        for (unsigned k = 0; k < WORDS; k++)
            sums[k] += __atomic_load_n(&words[k], __ATOMIC_RELAXED);
    }
    memcpy(ret_total, sums, sizeof(sums));
}

struct share_gauges share_now(void)
{
    const struct share_part *part = NULL;
    struct share_gauges sum = {0};
    while ((part = next_part(part, own_kind()))) {
        const struct share_gauges *now = &part->figures.now;
        sum.watches += __atomic_load_n(&now->watches, __ATOMIC_RELAXED);
        sum.lock_waits += __atomic_load_n(&now->lock_waits, __ATOMIC_RELAXED);
    }
    return sum;
}

size_t share_response_bytes_elsewhere(void)
{
    const struct share_part *part = NULL;
    size_t bytes = 0;
    while ((part = next_part(part, SHARE_ALL)))
        if (part != share_own())
            bytes += __atomic_load_n(&part->figures.now.response_bytes, __ATOMIC_RELAXED);
    return bytes;
}

unsigned share_count_processes(void)
{
    const struct share_part *part = NULL;
    unsigned count = 0;
    while ((part = next_part(part, own_kind())))
        count += part == share_own() || accepts(part) || has_clients(part);
    return count;
}

/* An eighth more is not worth a delay. */
bool share_prefers_another(void)
{
    const struct share_part *part = NULL;
    uint64_t connections = share_own()->figures.now.connections;
    while ((part = next_part(part, own_kind()))) {
        uint64_t others = __atomic_load_n(&part->figures.now.connections, __ATOMIC_RELAXED);
        if (part != share_own() && accepts(part) && connections > others + others / 8)
            return true;
    }
    return false;
}

bool share_misses_another(void)
{
    const struct share_part *part = NULL;
    unsigned accepting = 0;
    while ((part = next_part(part, own_kind())))
        accepting += accepts(part);
    return share_fd >= 0 && has_clients(share_own()) && accepting < daemon_count();
}

unsigned share_surplus(void)
{
    const struct share_part *part = NULL;
    uint64_t connections = share_own()->figures.now.connections, all = 0, processes = 0;
    while ((part = next_part(part, own_kind()))) {
        if (!accepts(part))
            continue;
        all += __atomic_load_n(&part->figures.now.connections, __ATOMIC_RELAXED);
        processes++;
    }
    uint64_t average = processes ? all / processes : connections;
    return connections > average + average / 4 + HTTPD_BALANCE_CONNECTIONS_MIN
               ? (unsigned)(connections - average)
               : 0;
}
