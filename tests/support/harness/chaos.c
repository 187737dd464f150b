#include "tests/support/harness/chaos.h"

#include "tests/support/harness/clients.h"
#include "tests/support/lib/chance.h"

#include <check.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

#define SERVES_MS_MAX 5000u /* after a fault that leaves a majority */
#define WHOLE_MS_MAX 20000u /* until the node that was hit is a ready follower again */
#define START_MS_MAX 20000u /* after a fault of all nodes, which have to start first */

struct chaos {
    struct cluster *cluster;
    struct clients *clients;
    struct chance chance;
    unsigned target; /* when the fault began */
    pid_t frozen;    /* of its raftd */
    unsigned slowest_ms;
};

/* ---- faults: each lasts until the node is healed ---- */

static void kill_storaged(struct chaos *chaos)
{
    cluster_kill_daemon(chaos->cluster, chaos->target, "storaged");
}

static void kill_raftd(struct chaos *chaos)
{
    cluster_kill_daemon(chaos->cluster, chaos->target, "raftd");
}

static void kill_httpd(struct chaos *chaos)
{
    cluster_kill_daemon(chaos->cluster, chaos->target, "httpd");
}

static void kill_node(struct chaos *chaos)
{
    node_kill_all(&chaos->cluster->nodes[chaos->target]);
}

static void start_node(struct chaos *chaos)
{
    node_launch(&chaos->cluster->nodes[chaos->target]);
}

static void kill_everything(struct chaos *chaos)
{
    for (unsigned i = 0; i < chaos->cluster->count; i++)
        node_kill_all(&chaos->cluster->nodes[i]);
}

static void start_everything(struct chaos *chaos)
{
    for (unsigned i = 0; i < chaos->cluster->count; i++)
        node_launch(&chaos->cluster->nodes[i]);
}

static void freeze(struct chaos *chaos)
{
    node_freeze(&chaos->cluster->nodes[chaos->target]);
}

static void thaw(struct chaos *chaos)
{
    node_thaw(&chaos->cluster->nodes[chaos->target]);
}

/* Only raftd, so that requests reach the node and wait. When it continues, it still believes what
 * it believed before. */
static void freeze_raftd(struct chaos *chaos)
{
    chaos->frozen = node_daemon_pid(&chaos->cluster->nodes[chaos->target], "raftd");
    if (chaos->frozen > 0)
        (void)kill(chaos->frozen, SIGSTOP);
}

static void thaw_raftd(struct chaos *chaos)
{
    if (chaos->frozen > 0)
        (void)kill(chaos->frozen, SIGCONT);
}

static void isolate(struct chaos *chaos)
{
    cluster_isolate(chaos->cluster, chaos->target);
}

static void block_outgoing(struct chaos *chaos)
{
    cluster_block_outgoing(chaos->cluster, chaos->target);
}

static void block_incoming(struct chaos *chaos)
{
    cluster_block_incoming(chaos->cluster, chaos->target);
}

static void unplug(struct chaos *chaos)
{
    cluster_unplug(chaos->cluster, chaos->target);
}

static void heal(struct chaos *chaos)
{
    cluster_heal(chaos->cluster);
}

static const struct fault {
    const char *name;
    unsigned weight;
    bool leaves_majority; /* nodes hit, in a cluster of three */
    bool needs_network;
    void (*inject)(struct chaos *chaos);
    void (*heal)(struct chaos *chaos); /* NULL: the node recovers by itself */
} faults[] = {
    {"kill storaged", 3, true, false, kill_storaged, NULL},
    {"kill raftd", 3, true, false, kill_raftd, NULL},
    {"kill httpd", 2, true, false, kill_httpd, NULL},
    {"kill the node", 4, true, false, kill_node, start_node},
    {"kill everything", 1, false, false, kill_everything, start_everything},
    {"freeze the node", 3, true, false, freeze, thaw},
    {"freeze raftd", 3, true, false, freeze_raftd, thaw_raftd},
    {"isolate the node", 3, true, true, isolate, heal},
    {"drop packets from the node", 1, true, true, block_outgoing, heal},
    {"drop packets to the node", 1, true, true, block_incoming, heal},
    {"unplug the node", 1, true, true, unplug, heal},
};

#define FAULTS (sizeof(faults) / sizeof(*faults))

static const struct fault *choose_fault(struct chaos *chaos)
{
    unsigned total = 0, die;
    for (unsigned i = 0; i < FAULTS; i++)
        total += chaos->cluster->has_network || !faults[i].needs_network ? faults[i].weight : 0;
    die = (unsigned)chance_below(&chaos->chance, total);
    for (unsigned i = 0;; i++) {
        unsigned weight =
            chaos->cluster->has_network || !faults[i].needs_network ? faults[i].weight : 0;
        if (die < weight)
            return &faults[i];
        die -= weight;
    }
}

/* Half of all faults hit the leader. */
static unsigned choose_target(struct chaos *chaos)
{
    unsigned leader = cluster_wait_leader(chaos->cluster, CLUSTER_NONE, START_MS_MAX);
    unsigned other = (unsigned)chance_below(&chaos->chance, chaos->cluster->count);
    return chance_is(&chaos->chance, 500) ? leader : other;
}

/* A write that was sent after `since_ns` is acknowledged by now. */
static unsigned wait_served(struct chaos *chaos, uint64_t since_ns, unsigned ms_max)
{
    CLUSTER_WAIT(chaos->cluster, clients_writes_since(chaos->clients, since_ns) > 0, ms_max);
    unsigned ms = (unsigned)((clients_now_ns() - since_ns) / 1000000u);
    chaos->slowest_ms = ms > chaos->slowest_ms ? ms : chaos->slowest_ms;
    return ms;
}

static void pass_time(struct chaos *chaos, unsigned ms_min, unsigned ms_max)
{
    uint64_t until_ms = now_ms() + chance_between(&chaos->chance, ms_min, ms_max);
    while (now_ms() < until_ms)
        node_pause();
}

static void inject(struct chaos *chaos, unsigned number)
{
    const struct fault *fault = choose_fault(chaos);
    bool has_majority = fault->leaves_majority && (chaos->cluster->count > 2 || !fault->heal);
    chaos->target = choose_target(chaos);
    fprintf(stderr, "%3u %" PRIu64 " %s%s: %s", number, now_ms(),
            chaos->cluster->nodes[chaos->target].id,
            cluster_leader(chaos->cluster) == (int)chaos->target ? " (leads)" : "", fault->name);
    fault->inject(chaos);
    if (has_majority)
        fprintf(stderr, ", a write after %u ms",
                wait_served(chaos, clients_now_ns(), SERVES_MS_MAX));
    if (fault->heal) {
        pass_time(chaos, 0, 2500);
        fault->heal(chaos);
        fprintf(stderr, ", healed, a write after %u ms",
                wait_served(chaos, clients_now_ns(), has_majority ? SERVES_MS_MAX : START_MS_MAX));
    }
    uint64_t healed_ms = now_ms();
    CLUSTER_WAIT(chaos->cluster, cluster_is_led(chaos->cluster), WHOLE_MS_MAX);
    fprintf(stderr, ", whole after %" PRIu64 " ms\n", now_ms() - healed_ms);
    pass_time(chaos, 0, 500);
}

static void check_files(struct cluster *cluster)
{
    char output[4096];
    for (unsigned i = 0; i < cluster->count; i++) {
        node_stop(&cluster->nodes[i]);
        int code = run_command(output, sizeof(output), "%s --check %s/store/conure.db",
                               binary("conure-storaged"), cluster->nodes[i].data);
        ck_assert_msg(code == 0 && !strstr(output, "warning:"), "%s", output);
    }
}

void chaos_run(struct cluster *cluster, unsigned faults_max, uint64_t ms_max)
{
    struct chaos chaos = {.cluster = cluster, .chance = chance_new()};
    uint64_t until_ms = now_ms() + ms_max;
    chaos.clients = clients_start(cluster, &(struct clients_options){.seed = chaos.chance.state});
    uint64_t began_ns = clients_now_ns();
    wait_served(&chaos, began_ns, SERVES_MS_MAX);
    unsigned count = 0;
    while (count < faults_max && now_ms() < until_ms)
        inject(&chaos, ++count);
    clients_stop(chaos.clients);
    CLUSTER_WAIT(cluster, cluster_is_led(cluster), WHOLE_MS_MAX);
    clients_read_all(chaos.clients);
    fprintf(stderr, "%u faults; a write at most %u ms after each; longest silence %u ms\n", count,
            chaos.slowest_ms, clients_longest_gap_ms(chaos.clients, began_ns, clients_now_ns()));
    clients_check(chaos.clients);
    cluster_wait_same(cluster, WHOLE_MS_MAX);
    cluster_check_logs(cluster);
    check_files(cluster);
    clients_free(chaos.clients);
}
