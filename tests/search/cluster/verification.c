#include "tests/search/cluster/verification.h"

#include "tests/search/cluster/machine/process.h"
#include "tests/search/cluster/plan.h"

static unsigned due_nodes; /* one bit for each */

static unsigned running_node(void)
{
    return running_process()->machine->number;
}

void verification_run(uint64_t until_us)
{
    for (due_nodes = (1u << plan.nodes) - 1; due_nodes; pause_us(50 * MS))
        REQUIRE(now_us < until_us, "not all stores can be verified");
}

bool verification_is_due(void)
{
    return due_nodes & 1u << running_node();
}

void verification_note_done(void)
{
    due_nodes &= ~(1u << running_node());
}

void verification_on_finding(void *context, const char *line)
{
    (void)context;
    violation("the store of n%u is inconsistent: %s", running_node(), line);
}
