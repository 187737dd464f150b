/* Random faults seldom meet the moments in which durability is at stake. Each drill brings one about in a
 * healthy cluster. The usual checks then notice a lost write, a repair without a cause, or a node that stays down. */
#include "common/datadir.h"
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/damage.h"
#include "tests/search/cluster/faults.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/operator.h"
#include "tests/search/cluster/plan.h"

#include <unistd.h>

#define VALUE_BYTES 12000u /* five fill a segment */

static uint64_t load_until_us;

static void *write_load(void *unused)
{
    struct client *client = client_new("load");
    for (; now_us < load_until_us; pause_us(random_below(200 * MS))) {
        client->pinned = latest_leader;
        client->patience_us = SECOND;
        (void)ask(client, "200", "PUT /kv/load\n\n%s", write_of_size(1, VALUE_BYTES)->value);
    }
    return unused;
}

static void begin_load(unsigned clients)
{
    load_until_us = NEVER;
    while (clients--)
        task_start(NULL, write_load, NULL);
}

static void recover(void)
{
    load_until_us = 0;
    for (unsigned i = 0; i < plan.nodes; i++)
        machines[i].disk.sync_us = plan.sync_us;
    faults_end();
    operator_await_repairs(0);
    REQUIRE(operator_await_all_ready(now_us + RECOVERY_US), "not all nodes recover from a drill");
    faults_count++;
}

static struct node *any_follower(void)
{
    return &nodes[(latest_leader->number + 1 + random_below(plan.nodes - 1)) % plan.nodes];
}

static void await_step(struct node *node, const char *step)
{
    REQUIRE(node_await_step(node, step, now_us + RECOVERY_US), "n%u does not come to: %s",
            node->number, step);
}

static void await_revisions(uint64_t count)
{
    uint64_t revision = ledger_revision() + count;
    for (uint64_t until_us = now_us + RECOVERY_US; ledger_revision() < revision; pause_us(MS))
        REQUIRE(now_us < until_us, "too few writes are applied");
}

static void reboot(struct node *first, unsigned count)
{
    for (struct node *node = first; node < first + count; node++) {
        trace("fault", "power loss at n%u", node->number);
        node_cut_power(node);
        node_restore_power(node);
    }
}

/* ---- power losses ---- */

/* Writes queue behind slow syncs. One has just been applied, so a quorum must have it. */
static void lose_power_at_commit(void)
{
    for (unsigned i = 0; i < plan.nodes; i++)
        machines[i].disk.sync_us = plan.election_us / 4;
    begin_load(4);
    pause_us(plan.election_us / 2);
    await_revisions(1);
    reboot(nodes, plan.nodes);
}

/* Often a write is lost as a whole. */
static void tear_log(void)
{
    for (unsigned i = 0; i < 8 && !goal_is_reached("log_tail_removed"); i++) {
        begin_load(2);
        await_step(any_follower(), "sync raft/*.log");
        reboot(nodes, plan.nodes);
        recover();
        goal_reach("a power loss at a sync");
        goal_reach("an aimed power loss of all nodes");
    }
}

/* The log grows during a slow checkpoint, and must keep what that lacks. */
static void lose_power_after_compaction(void)
{
    struct node *node = any_follower();
    node->machine->disk.store_delay_us = SECOND;
    await_step(node, "sync store/*");
    begin_load(2);
    await_step(node, "rename raft/hard_state");
    pause_us(4 * plan.sync_us);
    node->machine->disk.store_delay_us = 0;
    reboot(node, 1);
}

/* A follower needs a snapshot, and loses power before its store is replaced, and at a step after that. */
static void lose_power_in_snapshot(void)
{
    struct node *node = any_follower();
    node_cut_power(node);
    begin_load(2);
    await_revisions(40);
    pause_us(SECOND);
    load_until_us = 0;
    pause_us(7 * SECOND); /* the others write a checkpoint, and compact their logs */
    node_restore_power(node);
    if (!node_await_step(node, "sync store/conure.db.new", now_us + 5 * SECOND))
        return;
    reboot(node, 1);
    await_step(node, "rename store/conure.db");
    await_step(node, "rename raft/hard_state");
    pause_us(one_in(3) ? 0 : 2 * plan.sync_us);
    reboot(node, 1);
    goal_reach("a power loss at a rename");
}

/* ---- damage ---- */

static void spoil_log(enum log_place place, bool restarts)
{
    struct node *node = random_node();
    for (uint64_t until_us = now_us + RECOVERY_US; !damage_log(node, place); pause_us(10 * MS)) {
        REQUIRE(now_us < until_us, "n%u does not apply its log", node->number);
        if (now_us / SECOND % 2) /* a log that a snapshot has just replaced needs writes first */
            clients_pause_until_us = now_us + 100 * MS;
    }
    if (restarts)
        reboot(node, 1);
    else
        (void)operator_finds_intact(node); /* before the segment is compacted anyway */
    excuse_end_later(node, HAD_BAD_LOG);
}

static void spoil_last_write(void)
{
    spoil_log(LOG_LAST_WRITE, true);
}

static void lose_last_write(void)
{
    spoil_log(LOG_LOST_END, true);
}

/* Without run/applied, the seal of the log shows that the write was complete. If that is lost too, the store does. */
static void spoil_last_write_after_stop(void)
{
    struct node *node = any_follower();
    clients_pause_until_us = NEVER;
    pause_us(SECOND);
    REQUIRE(node_stop(node, now_us + RECOVERY_US), "n%u does not stop", node->number);
    if (damage_log(node, LOG_LAST_WRITE))
        excuse_end_later(node, HAD_BAD_LOG);
    (void)unlinkat(node->machine->disk.folder_fd, DATADIR_RUN_PATH "/applied", 0);
    reboot(node, 1);
    node->stops--;
}

static void spoil_format_version(void)
{
    spoil_log(LOG_VERSION, true);
}

static void spoil_running_log(void)
{
    spoil_log(LOG_RECORD, false);
}

/* One intact copy repairs all others. */
static void spoil_most_stores(void)
{
    const struct node *intact = random_node();
    for (struct node *node = nodes; node < nodes + plan.nodes; node++)
        if (node != intact && damage_store(node))
            excuse_end_later(node, HAD_BAD_STORE);
}

static void fail_all_reads(void)
{
    faults_begin("read errors of all", nodes, STORAGED);
    pause_us(2 * SECOND);
}

void disk_drills_run(void)
{
    static void (*const drills[])(void) = {
        lose_power_at_commit,        lose_power_at_commit,   tear_log,
        lose_power_after_compaction, lose_power_in_snapshot, spoil_last_write,
        spoil_last_write_after_stop, spoil_format_version,   spoil_running_log,
        spoil_most_stores,           fail_all_reads,         lose_last_write,
    };
    for (unsigned i = 0; i < COUNT(drills); i++) {
        trace("story", "disk drill %u", i);
        drills[i]();
        recover();
    }
}
