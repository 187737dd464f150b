#include "raftd/status/samples.h"

#include "raftd/disk/membership.h"

#include <stdlib.h>
#include <string.h>

struct member_samples {
    uint64_t member; /* 0: free */
    unsigned count;
    struct node_sample samples[SAMPLES_MAX];
    uint64_t arrived_ms[SAMPLES_MAX];
};

struct mark {
    uint64_t time_ms, index;
};

struct samples {
    struct member_samples *members[RAFT_MEMBERS_MAX]; /* NULL: free */
    struct mark marks[SAMPLES_MAX];
    unsigned marks_count;
};

/* ---- samples ---- */

static struct member_samples *find(const struct samples *all, uint64_t member)
{
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (all->members[i] && all->members[i]->member == member)
            return all->members[i];
    return NULL;
}

static uint64_t last_arrival_ms(const struct member_samples *of)
{
    return of && of->count ? of->arrived_ms[of->count - 1] : 0;
}

/* The new member takes the place of the one from which nothing has arrived for longest: it was removed. */
static struct member_samples *add_member(struct samples *all, uint64_t member)
{
    struct member_samples **slot = &all->members[0];
    for (unsigned i = 1; i < RAFT_MEMBERS_MAX; i++)
        if (last_arrival_ms(all->members[i]) < last_arrival_ms(*slot))
            slot = &all->members[i];
    if (!*slot)
        *slot = memory_new_zeroed(1, sizeof(**slot));
    (*slot)->member = member;
    (*slot)->count = 0;
    return *slot;
}

static void drop_first(struct member_samples *of)
{
    of->count--;
    memmove(of->samples, of->samples + 1, of->count * sizeof(*of->samples));
    memmove(of->arrived_ms, of->arrived_ms + 1, of->count * sizeof(*of->arrived_ms));
}

void samples_add(struct samples *all, uint64_t member, const struct node_sample *sample,
                 uint64_t now_ms)
{
    struct member_samples *of = find(all, member);
    if (!of)
        of = add_member(all, member);
    unsigned count = of->count;
    while (count && of->samples[count - 1].time_ms > sample->time_ms)
        count--;
    if (count && of->samples[count - 1].time_ms == sample->time_ms)
        return;
    of->count = count;
    if (of->count == SAMPLES_MAX)
        drop_first(of);
    of->samples[of->count] = *sample;
    of->arrived_ms[of->count++] = now_ms;
}

const struct node_sample *samples_after(const struct samples *all, uint64_t member,
                                        uint64_t since_ms, unsigned *ret_count)
{
    const struct member_samples *of = find(all, member);
    unsigned first = of ? of->count : 0;
    while (first && of->arrived_ms[first - 1] > since_ms)
        first--;
    *ret_count = 0;
    if (!of)
        return NULL;
    if (first)
        first--;
    if (first + 2 > of->count)
        first = of->count > 2 ? of->count - 2 : 0;
    *ret_count = of->count - first;
    return of->samples + first;
}

/* ---- how far this node is behind ---- */

void samples_mark(struct samples *all, uint64_t index, uint64_t now_ms)
{
    struct mark *last = all->marks_count ? &all->marks[all->marks_count - 1] : NULL;
    if (last && index <= last->index)
        return;
    if (last && now_ms < last->time_ms + SAMPLES_MARK_MS) {
        last->index = index;
        return;
    }
    if (all->marks_count == SAMPLES_MAX)
        memmove(all->marks, all->marks + 1, --all->marks_count * sizeof(*last));
    all->marks[all->marks_count++] = (struct mark){now_ms, index};
}

void samples_set_lag(const struct samples *all, struct node_sample *sample, uint64_t now_ms)
{
    const struct mark *mark = all->marks, *end = mark + all->marks_count;
    while (mark < end && mark->index <= sample->applied_index)
        mark++;
    bool is_behind = mark < end && mark->time_ms + SAMPLES_SETTLE_MS <= now_ms;
    sample->lag_entries = is_behind ? end[-1].index - sample->applied_index : 0;
    sample->lag_ms = is_behind ? now_ms - mark->time_ms : 0;
}

/* ---- life ---- */

struct samples *samples_new(void)
{
    return memory_new_zeroed(1, sizeof(struct samples));
}

void samples_free(struct samples *all)
{
    for (unsigned i = 0; all && i < RAFT_MEMBERS_MAX; i++)
        free(all->members[i]);
    free(all);
}
