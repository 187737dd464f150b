/* Aimed restarts. Two daemons of a node restart within milliseconds, while the requests of a crowd wait at each
 * stage. So the calls, replies and numbers of the old processes meet those of the new ones:
 *
 *  - The first clients get as far as a slow reader, or are between two chunks.
 *  - The next ones stop at the connections that are held, or wait behind the calls that have stopped there.
 *  - Others arrive while the daemons are gone.
 *  - The last ones reach the new processes just before the held messages and the slow readers continue. */
#include "common/limits.h"
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/clients/crowd.h"
#include "tests/search/cluster/faults.h"
#include "tests/search/cluster/operator.h"
#include "tests/search/cluster/plan.h"

#define ROUND_TRIP_US (MS + 2 * plan.delay_us + 2 * plan.sync_us)
#define RETURN_US_MAX (3 * SECOND) /* then the held messages continue in any case */

#define FRONTS (1u << HTTPD | 1u << ETCDD)

/* The messages that are held, by the daemons that send them and that receive them.
 * The first row is the hardest for writes, and the second for reads, so half of the rounds have these. */
static const struct stage {
    const char *name;
    unsigned senders, receivers;
} stages[] = {
    {"replies of storaged", 1u << STORAGED,
     FRONTS}, /* results that outlive the raftd of their call */
    {"all calls", FRONTS, 1u << RAFTD | 1u << STORAGED}, /* a get loses both of its calls */
    {"nothing"},
    {"calls to raftd", FRONTS, 1u << RAFTD},
    {"calls to storaged", FRONTS, 1u << STORAGED},
    {"all replies", 1u << RAFTD | 1u << STORAGED, FRONTS},
    {"replies of raftd", 1u << RAFTD, FRONTS},
    {"entries", 1u << RAFTD, 1u << STORAGED},
    {"replies to entries", 1u << STORAGED, 1u << RAFTD},
};

static void restart(struct process *process)
{
    (one_in(3) ? node_restart_daemon : process_kill)(process);
}

/* Most pairs are raftd and storaged, because the front ends then outlive both. */
static void restart_two(struct machine *machine)
{
    enum daemon first = one_in(2) ? RAFTD : STORAGED;
    enum daemon second = !one_in(3) ? RAFTD + STORAGED - first : one_in(2) ? HTTPD : ETCDD;
    struct process *pair[] = {&machine->processes[first], machine_choose_process(machine, second)};
    bool is_reversed = one_in(2);
    restart(pair[is_reversed]);
    pause_us(random_scale(1, 5 * MS));
    restart(pair[!is_reversed]);
}

static void cut_inward_links(const struct node *node, int step)
{
    for (unsigned i = 0; i < plan.nodes; i++)
        links[i][node->number].cuts += i == node->number ? 0 : (unsigned)step;
}

static bool has_all_daemons(struct machine *machine)
{
    FOR_EACH_PROCESS (process, machine)
        if (!process->is_ready)
            return false;
    return true;
}

/* A new raftd must also find the leader. It often hears nothing until the front ends have the new storaged. */
static void await_return(const struct crowd *crowd)
{
    uint64_t until_us = now_us + RETURN_US_MAX;
    struct client *client = client_new("probe");
    client->pinned = crowd->node;
    int cuts = !one_in(3);
    cut_inward_links(crowd->node, cuts);
    do
        pause_us(LIMIT_RECONNECT_MS_MAX * MS);
    while (!has_all_daemons(crowd->node->machine) && now_us < until_us);
    cut_inward_links(crowd->node, -cuts);
    for (bool serves = false; !serves && now_us < until_us; pause_us(20 * MS)) {
        client->patience_us = 200 * MS + 2 * ROUND_TRIP_US;
        serves = crowd->only_reads ? ask(client, "200", "GET /kv/secret") == 200
                                   : write_probe(client, one_in(2)) != NULL;
    }
}

void restarts_aim(struct node *node, bool only_reads)
{
    struct crowd crowd = {node, only_reads, one_in(2) ? 100 : one_in(2) ? 50 : 0};
    const struct stage *stage = &stages[one_in(2) ? only_reads : random_below(COUNT(stages))];
    crowd_grow(&crowd);
    pause_us(one_in(3) ? random_below(ROUND_TRIP_US) : 4 * ROUND_TRIP_US);
    trace("fault", "n%u holds %s", node->number, stage->name);
    network_hold(node->machine, stage->senders, stage->receivers);
    crowd_grow(&crowd);
    pause_us(MS + random_below(2 * ROUND_TRIP_US));
    restart_two(node->machine);
    crowd_grow(&crowd);
    if (one_in(4)) { /* a held connection also hides the end of its sender */
        pause_us(random_scale(1, 100 * MS));
        network_release(node->machine);
    }
    await_return(&crowd);
    for (uint64_t left = only_reads ? 0 : random_below(4); left;
         left--) { /* further ids of calls */
        crowd_grow(&crowd);
        pause_us(2 * ROUND_TRIP_US);
    }
    crowd_grow(&crowd);
    pause_us(MS + random_below(ROUND_TRIP_US / 2));
    network_release(node->machine);
    pause_us(2 * ROUND_TRIP_US);
    crowd_await_end(&crowd);
}

static void run_round(struct node *node, bool only_reads)
{
    restarts_aim(node, only_reads);
    faults_count++;
    REQUIRE(operator_await_all_ready(now_us + RECOVERY_US),
            "not all nodes recover from aimed restarts");
}

/* Only the leader's storaged sends results to the front ends. The writes stay at one node, so that its old
 * connections have had as few calls as its new ones. */
void restarts_run(void)
{
    crowd_prepare();
    for (unsigned round = 0; round < 4; round++)
        run_round(random_node(), true);
    struct node *node = random_node();
    for (unsigned round = 0; round < 3; round++) {
        if (!one_in(4))
            operator_transfer(node);
        run_round(node, false);
    }
}
