/* The changes that a watch gets next, each with the place of its new value. Owner: storaged.
 *
 * The change log has a new value only as the replaced value of the next change of the key. If the
 * key was deleted since, only reading the log finds that change, which may take longer than a call.
 * So a lookahead can outlive its call, and all watches with the same filter share it. While it
 * searches one value, it collects further changes and finds their values in the same pass. */
#pragma once

#include "proto/reads/watch.h"
#include "storaged/history/change_log.h"

#include <sys/queue.h>

/* A lookahead stops collecting at MAX, about 60,000 changes. While all together exceed
 * SIZING_HISTORY_INDEX_BYTES, a large one drops its later half, which then needs another pass over the
 * log. It always keeps its first change and the position of its search, so the watch makes progress.
 * Only if the budget is too small even for that, which with 64 MiB takes about 100,000 different
 * watches, unused lookaheads are freed. */
#define LOOKAHEAD_BYTES_MAX (16u << 20)
#define LOOKAHEAD_READ_CHANGES 512u /* in one call of lookahead_read */
#define LOOKAHEAD_BUCKETS 1024u
#define LOOKAHEAD_SIZES 64u

struct lookahead_change {
    struct change change; /* without the replaced value; with the lease if `replaced_by` is set */
    struct log_position replaced_by; /* the next change of the key; zeros: it was not read */
    uint32_t key_at, hash;
    uint32_t next_in_bucket; /* an index + 1, or 0 */
};

struct lookahead {
    /* It has all changes from `begin` to `end` that pass the filter. */
    struct log_position begin, end;
    struct log_position read; /* the same as `end`, unless it is full */
    bool is_full;           /* it collects no more, and the change after `end` passes the filter */
    uint64_t keep_until_ms; /* set by its users; 0: it ends with the last one */
    uint64_t oldest;        /* that of the owner, when it was made */
    unsigned count;

    struct lookaheads *owner;
    LIST_ENTRY(lookahead) same_hash;
    TAILQ_ENTRY(lookahead) same_size;
    unsigned users, capacity;
    size_t bytes;
    struct lookahead_change *changes;
    uint32_t *buckets; /* the puts that were not replaced yet; as many as `capacity` */
    uint8_t *keys;
    size_t keys_bytes, keys_capacity;
    struct watch filter;
    uint8_t filter_bytes[];
};

struct lookaheads {
    LIST_HEAD(, lookahead) by_hash[LOOKAHEAD_BUCKETS]; /* of the filter's key */
    /* By the logarithm of `bytes`, the least recently used one first. */
    TAILQ_HEAD(, lookahead) by_size[LOOKAHEAD_SIZES];
    size_t bytes, each_bytes_max, all_bytes_max;
    uint64_t changes_read; /* so far */
    uint64_t oldest;       /* change_log_oldest, which the user keeps current */
};

void lookaheads_init(struct lookaheads *lookaheads);
/* Frees the unused lookaheads whose time is over; with UINT64_MAX, all of them. */
void lookaheads_expire(struct lookaheads *lookaheads, uint64_t now_ms);

/* Makes *held, which is NULL at first, a lookahead that has or will collect the first change after
 * `at` that passes the filter. It may lose this property whenever any lookahead reads. */
void lookahead_hold(struct lookaheads *lookaheads, struct lookahead **held,
                    const struct watch *filter, struct log_position at);
void lookahead_release(struct lookahead **held);

/* Reads the next changes of the log. After the last one, `read` is the beginning of the next
 * revision. Returns 0, -ESTALE or -EBADMSG. */
int lookahead_read(struct lookahead *lookahead, const struct view *view);
/* The index of the first change after `at`, or `count`. */
unsigned lookahead_find(const struct lookahead *lookahead, struct log_position at);
/* The key is valid until any lookahead reads or is held. */
struct lookahead_change lookahead_at(const struct lookahead *lookahead, unsigned index);
