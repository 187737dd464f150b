/* Short disturbances of the network or the CPUs, in which no node fails. They may delay writes, but
 * should fail none and cause no election. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/faults.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/machine/network.h"
#include "tests/search/cluster/plan.h"

#include <sys/param.h>

#define WRITERS_PER_NODE 2u
#define FAILURES_MAX 1u

static bool is_over;
static unsigned writes_count, failures_count;

/* The time for which a write may take does not grow with the election timeout. */
static uint64_t tenths(unsigned count)
{
    return MIN(plan.election_us, SECOND) * count / 10;
}

static void set_round_trips(uint64_t us)
{
    for (unsigned from = 0; from < plan.nodes; from++)
        for (unsigned to = 0; to < plan.nodes; to++)
            if (from != to)
                links[from][to].delay_us = MAX(plan.delay_us, us / 2);
}

/* A queue fills, stays full, and drains. Packets take less than their link's delay. */
static void delay_spike(void)
{
    for (unsigned step = 1; step <= 60; step++) {
        set_round_trips(tenths(14) * MIN(MIN(step, 60 - step), 10) / 10);
        pause_us(tenths(1));
    }
}

static void cut_follower(const struct node *follower, int step)
{
    for (unsigned other = 0; other < plan.nodes; other++) {
        if (other == follower->number)
            continue;
        links[other][follower->number].cuts += (unsigned)step;
        links[follower->number][other].cuts += (unsigned)step;
    }
}

static void short_outages(void)
{
    const struct node *follower = &nodes[(latest_leader->number + 1) % plan.nodes];
    for (unsigned i = 0; i < 3; i++) {
        cut_follower(follower, 1);
        pause_us(tenths(8) + random_below(tenths(4)));
        cut_follower(follower, -1);
        pause_us(2 * SECOND);
    }
}

static void freeze(unsigned node, bool is_frozen)
{
    FOR_EACH_PROCESS (process, &machines[node])
        process_freeze(process, is_frozen);
}

/* The nodes take turns, so no message is answered at once. */
static void stalled_cpus(void)
{
    for (unsigned tenth = 0; tenth < 80; tenth++) {
        for (unsigned i = 0; i < plan.nodes; i++)
            freeze(i, (tenth + i * 10 / plan.nodes) % 10 >= 3);
        pause_us(tenths(1));
    }
    for (unsigned i = 0; i < plan.nodes; i++)
        freeze(i, false);
}

static void *write_steadily(void *node)
{
    struct client *client = client_new("steady");
    client->pinned = node;
    for (; !is_over; pause_us(random_below(800 * MS))) {
        writes_count++;
        failures_count += !write_probe(client, one_in(2));
    }
    return NULL;
}

static void disturb(const char *name, void (*run)(void))
{
    struct task *writers[WRITERS_PER_NODE * NODES_MAX];
    uint64_t first_term = newest_term;
    unsigned count = WRITERS_PER_NODE * plan.nodes;
    trace("fault", "%s", name);
    faults_count++;
    is_over = false;
    writes_count = failures_count = 0;
    for (unsigned i = 0; i < count; i++)
        writers[i] = task_start(NULL, write_steadily, &nodes[i / WRITERS_PER_NODE]);
    run();
    is_over = true;
    for (unsigned i = 0; i < count; i++)
        task_join(writers[i]);
    REQUIRE(failures_count <= FAILURES_MAX && newest_term == first_term,
            "disturbance by %s: %u of %u writes fail, with %lu elections", name, failures_count,
            writes_count, newest_term - first_term);
}

void disturbances_run(void)
{
    goal_reach("short disturbances");
    disturb("short outages", short_outages);
    disturb("stalled CPUs", stalled_cpus);
    disturb("a delay spike", delay_spike);
}
