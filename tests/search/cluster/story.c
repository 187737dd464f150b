#include "tests/search/cluster/story.h"

#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/degraded.h"
#include "tests/search/cluster/faults.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/grpc/channel.h"
#include "tests/search/cluster/operator.h"
#include "tests/search/cluster/overruns.h"
#include "tests/search/cluster/plan.h"
#include "tests/search/cluster/verification.h"

#include <sys/param.h>

#define FAULTS_US ((plan.aims_restarts ? 24 : 30) * SECOND)
/* The bounds on liveness. A quorum must serve so long after the other node broke, and the others healed: */
#define SETTLE_US MAX(8 * SECOND + 5 * plan.election_us, plan.redirects ? NO_HTTPD_US : 0)
#define NO_HTTPD_US (13 * SECOND) /* such a leader hands over after 11, with any election_timeout */
#define CALM_US (10 * SECOND)
#define SAMPLE_US (5 * SECOND) /* NODE_SAMPLE_MS */

static void require_all_ready(const char *after)
{
    REQUIRE(operator_await_all_ready(now_us + RECOVERY_US), "not all nodes become ready after %s",
            after);
}

static void found_cluster(void)
{
    const char *folder = machines_begin();
    plan_configure(folder);
    nodes_start(folder);
    require_all_ready("their start");
    operator_set_up();
    if (!plan.needs_all_seeds)
        goal_reach("bootstrap_quorum: majority");
}

static void keep_one_node_broken(void)
{
    if (faults_have_changed_members())
        require_all_ready("changes of members");
    operator_await_repairs(1);
    are_clients_unruly = false;
    clients_begin_calm(faults_break_one_node(SETTLE_US));
    pause_us(CALM_US);
    clients_stop();
    faults_end();
}

static void keep_all_nodes_slow(void)
{
    pause_us(3 * plan.election_us); /* an election may be under way */
    require_all_ready("the faults");
    if (plan.redirects) /* a leader may yet hand over because its httpd has missed two samples */
        pause_us(2 * SAMPLE_US);
    bulk_await_end();
    disturbances_run();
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
    overruns_trouble = ONLY_RESTARTS;
    if (plan.aims_restarts)
        restarts_run();
    clients_start();
    pause_us(SECOND);
    overruns_trouble = ANY_FAULTS;
    if (plan.kind == DRILLS) {
        drills_run();
    } else if (plan.kind == DISK_DRILLS) {
        disk_drills_run();
    } else if (plan.kind == REPLACEMENTS) {
        replacements_run();
    } else {
        if (plan.quota_bytes || one_in(3))
            bulk_start(now_us + FAULTS_US);
        faults_inject(now_us + FAULTS_US);
    }
    /* Damage may be found at any time, and its node counts as the broken one. */
    if (!excused_nodes(MAY_REPAIR) && one_in(3))
        keep_all_nodes_slow();
    keep_one_node_broken();
    require_all_ready("the last fault");
    operator_await_repairs(0);
    bulk_await_end();
    overruns_trouble = NO_TROUBLE;
    verification_run(now_us + RECOVERY_US); /* the last leases still exist */
    operator_check_final_state(now_us + RECOVERY_US);
    verification_run(now_us + RECOVERY_US);
    overruns_trouble = ANY_FAULTS;
    degraded_require_end();
    if (plan.needs_all_seeds && one_in(2))
        end_in_disaster();
    else
        end_in_order();
    overruns_check();
    *outcome = (struct outcome){digest, now_us, faults_count, requests_count, goals_reached};
    machines_exit(0);
}

void story_run(uint64_t seed, struct outcome *ret_outcome)
{
    random_begin(seed);
    plan_choose(seed);
    task_start(NULL, tell_story, ret_outcome);
    scheduler_run();
}
