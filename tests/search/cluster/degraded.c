#include "tests/search/cluster/degraded.h"

#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/faults.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/machine/network.h"
#include "tests/search/cluster/operator.h"
#include "tests/search/cluster/plan.h"

#define CLEAN_US (2 * SECOND) /* a mode that only pauses has not ended */
#define THIN_BYTES_PER_MS 60u
#define BURST_WRITES 8u
#define BURST_VALUE_BYTES 100000u

uint64_t renewal_held_us;
static const char *modes[NODES_MAX][PROCESSES_MAX];

void degraded_note(const char *mode)
{
    const struct process *process = running_process();
    modes[process->machine->number][process - process->machine->processes] = mode;
}

void degraded_note_held_renewal(void)
{
    renewal_held_us = now_us;
}

static void set_links(unsigned node, struct link link)
{
    for (unsigned other = 0; other < plan.nodes; other++)
        if (other != node)
            links[node][other] = links[other][node] = link;
}

static void congest(unsigned node, uint64_t delay_us)
{
    struct client *client = client_new("burst");
    trace("fault", "a thin link with a deep queue to n%u", node);
    faults_count++;
    set_links(node, (struct link){delay_us, THIN_BYTES_PER_MS, .has_queue = true});
    client->pinned = latest_leader;
    client->is_admin = true;
    for (unsigned i = 0; i < BURST_WRITES; i++, pause_us(700 * MS))
        (void)ask(client, "200", "PUT /kv/burst\n\n%s", write_of_size(1, BURST_VALUE_BYTES)->value);
    pause_us(random_below(4 * SECOND));
}

static void await_end(void)
{
    uint64_t until_us = now_us + RECOVERY_US;
    for (uint64_t seen_us = now_us; now_us < seen_us + CLEAN_US; pause_us(100 * MS))
        for (unsigned i = 0; i < plan.nodes * PROCESSES_MAX; i++) {
            const char *mode = modes[i / PROCESSES_MAX][i % PROCESSES_MAX];
            seen_us = mode ? now_us : seen_us;
            REQUIRE(seen_us < until_us, "a degraded mode of %s does not end: %s",
                    machines[i / PROCESSES_MAX].processes[i % PROCESSES_MAX].name, mode);
        }
}

void degraded_require_end(void)
{
    unsigned node = (latest_leader->number + 1) % plan.nodes;
    struct link near = links[node][latest_leader->number], far = near;
    far.delay_us = plan.election_us / (one_in(4) ? random_scale(3, 100) : 3);
    trace("fault", "n%u moves to a distance of %lu us", node, far.delay_us);
    if (!plan.quota_bytes && one_in(2))
        congest(node, far.delay_us);
    set_links(node, far);
    await_end();
    set_links(node, near);
}
