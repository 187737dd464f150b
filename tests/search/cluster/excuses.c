#include "tests/search/cluster/excuses.h"

#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/operator.h"
#include "tests/search/cluster/plan.h"

#define CHECKPOINT_US (5 * SECOND) /* between two */
#define KINDS 7u
_Static_assert(HAD_WRONG_CLOCK == 1 << (KINDS - 1), "it is the last one");

static struct cause {
    struct node *node;
    enum excuse excuse;
    unsigned faults;  /* that are not over */
    uint64_t sick_us; /* when one has last ended, or the node was seen unwell */
} causes[NODES_MAX][KINDS];
static uint64_t end_revisions[KINDS]; /* the first one after the last excuse of this kind */

/* How long the node must have been well. After a full disk, one checkpoint deletes the incomplete history,
 * and the next one stores the new one. */
static uint64_t probation_us(enum excuse excuse)
{
    return SECOND + (excuse == WAS_FULL ? 2 * CHECKPOINT_US : 0);
}

static bool is_well(const struct cause *cause)
{
    const struct disk *disk = &cause->node->machine->disk;
    return !cause->faults && !disk->is_hung && disk->sync_us == plan.sync_us &&
           operator_finds_ready(cause->node) &&
           (!(cause->excuse & WAS_DAMAGED) || operator_finds_intact(cause->node));
}

static void *await_recovery(void *context)
{
    struct cause *cause = context;
    uint64_t asked_us;
    do {
        pause_us(600 * MS);
        asked_us = now_us;
        if (!is_well(cause) || cause->faults)
            cause->sick_us = now_us;
    } while (asked_us < cause->sick_us + probation_us(cause->excuse));
    trace("story", "n%u loses the excuse %u", cause->node->number, cause->excuse);
    cause->node->excuses &= ~(unsigned)cause->excuse;
    cause->node->machine->keeps_applied &= cause->excuse != HAD_BAD_LOG;
    end_revisions[__builtin_ctz(cause->excuse)] = ledger_revision() + 1;
    goal_reach("the end of an excuse");
    return NULL;
}

void excuse_begin(struct node *node, enum excuse excuse)
{
    struct cause *cause = &causes[node->number][__builtin_ctz(excuse)];
    *cause = (struct cause){node, excuse, cause->faults + 1};
    if (!(node->excuses & excuse))
        task_start(NULL, await_recovery, cause);
    node->excuses |= excuse;
}

void excuse_end_later(struct node *node, enum excuse excuse)
{
    struct cause *cause = &causes[node->number][__builtin_ctz(excuse)];
    cause->faults--;
    cause->sick_us = now_us;
}

unsigned excused_nodes(unsigned excuses)
{
    unsigned count = 0;
    for (unsigned i = 0; i < plan.nodes; i++)
        count += (nodes[i].excuses & excuses) != 0;
    return count;
}

bool is_excused_since(unsigned excuses, uint64_t revision)
{
    for (unsigned kind = 0; kind < KINDS; kind++)
        if (excuses >> kind & 1 && revision < end_revisions[kind])
            return true;
    return excused_nodes(excuses);
}
