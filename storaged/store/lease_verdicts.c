#include "storaged/store/lease_verdicts.h"

#include "common/buffer.h"

struct set {
    struct lease_verdict verdicts[LEASE_VERDICTS_OF_SET]; /* without a user, one is free */
    unsigned oldest;
};

struct lease_verdicts {
    struct set sets[LEASE_VERDICT_SETS];
};

/* Most ids differ only in their middle bits. */
static unsigned set_of(uint64_t lease)
{
    return (unsigned)((lease * 0x9e3779b97f4a7c15u) >> 40) % LEASE_VERDICT_SETS;
}

const struct lease_verdict *lease_verdicts_find(const struct lease_verdicts *verdicts,
                                                uint64_t lease, uint64_t user)
{
    for (unsigned i = 0; verdicts && i < LEASE_VERDICTS_OF_SET; i++) {
        const struct lease_verdict *each = &verdicts->sets[set_of(lease)].verdicts[i];
        if (each->lease == lease && each->user == user)
            return each;
    }
    return NULL;
}

void lease_verdicts_add(struct lease_verdicts **verdicts, struct lease_verdict verdict)
{
    if (!*verdicts)
        *verdicts = memory_new_zeroed(1, sizeof(**verdicts));
    struct set *set = &(*verdicts)->sets[set_of(verdict.lease)];
    set->verdicts[set->oldest] = verdict;
    set->oldest = (set->oldest + 1) % LEASE_VERDICTS_OF_SET;
}

void lease_verdicts_forget(struct lease_verdicts *verdicts, uint64_t lease)
{
    for (unsigned i = 0; verdicts && i < LEASE_VERDICTS_OF_SET; i++) {
        struct lease_verdict *each = &verdicts->sets[set_of(lease)].verdicts[i];
        if (each->lease == lease)
            each->user = 0;
    }
}
