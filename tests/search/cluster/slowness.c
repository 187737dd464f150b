/* All nodes become slow, each to another degree, and stay so. No node can offer a remedy then, so the
 * cluster must keep its leader and go on committing. If the leader is lost, the others must elect one.
 *
 * Requests may time out, because a sync can take longer than they wait. So progress means that a new
 * write is applied. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/faults.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/machine/network.h"
#include "tests/search/cluster/plan.h"

#define LASTING_US (10 * SECOND)
#define HANDOVERS_MAX 1u /* to a faster member */
#define ELECTIONS_MAX 3u /* after the loss of the leader, because votes can split */

static struct slowness {
    uint64_t sync_us, delay_us, cpu_us;
} worst;

/* Links and CPUs stay so fast that a round trip fits into the election timeout. */
static void choose_worst(void)
{
    uint64_t kind = random_below(6);
    if (kind < 4)
        worst.sync_us = 500 * MS + random_below(4500 * MS);
    if (kind == 0 || kind == 4)
        worst.delay_us = random_scale(plan.election_us / 20, plan.election_us / 6);
    if (kind == 0 || kind == 5)
        worst.cpu_us = random_scale(plan.election_us / 200, plan.election_us / 30);
}

static void slow_down(unsigned node, uint64_t percent)
{
    struct machine *machine = &machines[node];
    uint64_t delay_us = plan.delay_us + worst.delay_us * percent / 100;
    machine->disk.sync_us = plan.sync_us + worst.sync_us * percent / 100;
    machine->cpu_us = worst.cpu_us * percent / 100;
    for (unsigned to = 0; to < plan.nodes; to++)
        if (to != node)
            links[node][to].delay_us = delay_us;
    trace("fault", "speed of n%u: sync %lu us, link %lu us, CPU %lu us", node,
          machine->disk.sync_us, delay_us, machine->cpu_us);
}

/* Three syncs and a round trip, on the leader and then on a follower. */
static uint64_t step_us(void)
{
    return 6 * (plan.sync_us + worst.sync_us) + 4 * (plan.delay_us + worst.delay_us) +
           40 * worst.cpu_us;
}

static void require_write(const struct node *lost, uint64_t first_term, unsigned elections_max)
{
    static unsigned count;
    struct client *client = client_new("slow");
    uint64_t began_us = now_us;
    count++;
    for (bool is_applied = false; !is_applied; pause_us(200 * MS)) {
        uint64_t elections = newest_term - first_term;
        REQUIRE(elections <= elections_max, "slow nodes hold %lu elections", elections);
        REQUIRE(now_us - began_us < (2 + elections) * (step_us() + 2 * plan.election_us + SECOND),
                "slow nodes apply no write for %lu ms", (now_us - began_us) / MS);
        client->pinned = random_node();
        if (client->pinned == lost)
            continue;
        client->patience_us = SECOND;
        (void)ask(client, "200", "PUT /kv/slow/%u\n\n%s", count, write_new(1)->value);
        client->patience_us = SECOND;
        is_applied = ask(client, "200 404", "GET /kv/slow/%u?stale=true", count) == 200;
    }
}

static void require_progress(const struct node *lost, unsigned elections_max)
{
    uint64_t first_term = newest_term;
    require_write(lost, first_term, elections_max);
    for (uint64_t until_us = now_us + LASTING_US; now_us < until_us;)
        require_write(lost, first_term, elections_max);
}

void slowness_run(void)
{
    static const char *const losses[] = {"stop node", "power loss", "isolate"};
    choose_worst();
    faults_count++;
    for (unsigned i = 0; i < plan.nodes; i++)
        slow_down(i, one_in(4) ? random_scale(4, 40) : 40 + random_below(61));
    bool loses_leader = !one_in(3);
    if (!loses_leader || one_in(2))
        require_progress(NULL, HANDOVERS_MAX);
    if (loses_leader) {
        faults_begin(losses[random_below(COUNT(losses))], latest_leader, RAFTD);
        require_progress(latest_leader, ELECTIONS_MAX);
    }
    for (unsigned i = 0; i < plan.nodes; i++)
        slow_down(i, 0);
    faults_end();
    pause_us(worst.sync_us); /* for the syncs that have begun */
}
