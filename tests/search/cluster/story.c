#include "tests/search/cluster/story.h"

#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/faults.h"
#include "tests/search/cluster/operator.h"
#include "tests/search/cluster/plan.h"

#define FAULTS_US (30 * SECOND)
/* The bounds on liveness. A quorum must serve so long after the other node broke, and the others healed: */
#define SETTLE_US ((plan.redirects ? 16 : 8) * SECOND + 5 * plan.election_us)
#define CALM_US (10 * SECOND)
/* All nodes must be ready so long after the last fault, also those that join or need a repair: */
#define RECOVERY_US (30 * SECOND + 10 * plan.election_us)

static void require_all_ready(const char *after)
{
    REQUIRE(operator_await_all_ready(now_us + RECOVERY_US), "not all nodes become ready after %s",
            after);
}

static void found_cluster(void)
{
    const char *folder = machines_begin();
    plan_choose();
    plan_configure(folder);
    nodes_start(folder);
    require_all_ready("their start");
    operator_set_up();
}

static void keep_one_node_broken(void)
{
    if (faults_have_changed_members())
        require_all_ready("changes of members");
    struct node *broken = faults_break_one_node();
    pause_us(SETTLE_US);
    clients_begin_calm(broken);
    pause_us(CALM_US);
    clients_stop();
    faults_end();
}

static void keep_all_nodes_slow(void)
{
    pause_us(3 * plan.election_us); /* an election may be under way */
    require_all_ready("the faults");
    slowness_run();
    require_all_ready("their slowness");
}

/* The nodes without data must wait for the one that has it. */
static void end_in_disaster(void)
{
    struct client *client = client_new("operator");
    client->is_admin = true;
    faults_cause_disaster();
    for (uint64_t until_us = now_us + SETTLE_US; now_us < until_us; pause_us(200 * MS)) {
        client->pinned = random_node();
        if (client->pinned->machine->has_power)
            (void)observe_status(client);
    }
}

static void end_in_order(void)
{
    for (unsigned i = 0; i < plan.nodes; i++)
        REQUIRE(node_stop(&nodes[i], now_us + RECOVERY_US), "n%u does not stop", i);
    pause_us(MS); /* the launcher checks the last exit code */
}

static void *tell_story(void *context)
{
    struct outcome *outcome = context;
    found_cluster();
    clients_start();
    pause_us(SECOND);
    if (one_in(8))
        drills_run();
    else
        faults_inject(now_us + FAULTS_US);
    /* Damage may be found at any time, and its node counts as the broken one. */
    if (!(all_excuses & WAS_DAMAGED) && one_in(3))
        keep_all_nodes_slow();
    keep_one_node_broken();
    require_all_ready("the last fault");
    operator_check_final_state(now_us + RECOVERY_US);
    if (one_in(5))
        end_in_disaster();
    else
        end_in_order();
    *outcome = (struct outcome){digest, now_us, faults_count, requests_count};
    machines_exit(0);
}

void story_run(uint64_t seed, struct outcome *ret_outcome)
{
    random_begin(seed);
    task_start(NULL, tell_story, ret_outcome);
    scheduler_run();
}
