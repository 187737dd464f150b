#include "tests/search/cluster/faults.h"

#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/damage.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/machine/network.h"
#include "tests/search/cluster/operator.h"
#include "tests/search/cluster/plan.h"

#include <sys/param.h>

/* One fault at one node. Its function begins it, waits while it lasts, and ends it. */
struct injection {
    const struct fault *fault;
    struct node *node, *other;
    struct process *process;
    bool hits_all; /* processes of that daemon */
    uint64_t until_us;
    bool is_skipped;
};

struct fault {
    const char *name;
    void (*run)(struct injection *);
    bool can_last; /* it leaves the other nodes healthy */
};

unsigned faults_count;
static unsigned running_count;
static bool is_ending, is_changing_members, have_members_changed;

/* Waits for at most `us`. False: the fault is over. */
static bool lasts(const struct injection *injection, uint64_t us)
{
    if (!is_ending)
        wait_on(&is_ending,
                us == NEVER ? injection->until_us : MIN(now_us + us, injection->until_us));
    return !is_ending && now_us < injection->until_us;
}

static void await_end(const struct injection *injection)
{
    (void)lasts(injection, NEVER);
}

/* ---- daemons and machines ---- */

static void hit(const struct injection *injection, void (*action)(struct process *))
{
    FOR_EACH_PROCESS (process, injection->node->machine)
        if (process == injection->process ||
            (injection->hits_all && process->daemon == injection->process->daemon))
            action(process);
}

static void kill_daemon(struct injection *injection)
{
    hit(injection, process_kill);
}

static void terminate_daemon(struct injection *injection)
{
    hit(injection, process_terminate);
}

static void restart_daemon(struct injection *injection)
{
    hit(injection, node_restart_daemon);
}

static void crash_in_loop(struct injection *injection)
{
    do
        hit(injection, process_kill);
    while (lasts(injection, random_scale(300 * MS, 2 * SECOND)));
}

static void aim_restarts(struct injection *injection)
{
    injection->is_skipped = !plan.aims_restarts;
    if (!injection->is_skipped)
        restarts_aim(injection->node, one_in(2));
}

static void freeze(struct process *process)
{
    process_freeze(process, true);
}

static void thaw(struct process *process)
{
    process_freeze(process, false);
}

/* It also catches the process with which the watchdog replaces the first. */
static void freeze_daemon(struct injection *injection)
{
    do
        hit(injection, freeze);
    while (lasts(injection, 500 * MS));
    hit(injection, thaw);
}

static void freeze_machine(struct injection *injection)
{
    do
        FOR_EACH_PROCESS (process, injection->node->machine)
            freeze(process);
    while (lasts(injection, 500 * MS));
    FOR_EACH_PROCESS (process, injection->node->machine)
        thaw(process);
}

static void stop_node(struct injection *injection)
{
    (void)node_stop(injection->node, now_us + 3 * SECOND);
    await_end(injection);
    injection->node->stops--;
}

static void cut_power(struct injection *injection)
{
    node_cut_power(injection->node);
    await_end(injection);
    node_restore_power(injection->node);
}

static void cut_all_power(struct injection *injection)
{
    for (unsigned i = 0; i < plan.nodes; i++)
        node_cut_power(&nodes[i]);
    for (unsigned i = 0; i < plan.nodes; i++) {
        (void)lasts(injection, random_below(SECOND));
        node_restore_power(&nodes[(injection->node->number + i) % plan.nodes]);
    }
}

/* Few moments have anything to lose. If the step does not come, the power fails at the end. */
static bool await_step(struct injection *injection)
{
    static const char *const steps[] = {
        "sync *",      "sync raft/*.log", "sync raft/*.log",        "sync raft/hard_state*",
        "sync store*", "rename *",        "rename raft/hard_state", "rename store/*",
        "unlink *"};
    const char *step = steps[random_below(COUNT(steps))];
    uint64_t began_us = now_us;
    while (!node_await_step(injection->node, step, now_us + 200 * MS))
        if (is_ending || now_us > began_us + 6 * SECOND)
            return false;
    injection->until_us += now_us - began_us;
    if (*step != 'u')
        goal_reach(*step == 's' ? "a power loss at a sync" : "a power loss at a rename");
    return true;
}

static void aim_power_loss(struct injection *injection)
{
    (void)await_step(injection);
    cut_power(injection);
}

static void aim_power_loss_of_all(struct injection *injection)
{
    if (await_step(injection))
        goal_reach("an aimed power loss of all nodes");
    cut_all_power(injection);
}

static void shift_clock(struct injection *injection)
{
    int64_t us = (int64_t)random_scale(SECOND, 400 * 86400 * SECOND) * (one_in(2) ? 1 : -1);
    excuse_begin(injection->node, HAD_WRONG_CLOCK);
    injection->node->machine->clock_error_us += us;
    await_end(injection);
    injection->node->machine->clock_error_us -= us;
    excuse_end_later(injection->node, HAD_WRONG_CLOCK);
}

/* ---- the network ---- */

static void cut_links(struct injection *injection, bool outward, bool inward, bool only_other)
{
    unsigned own = injection->node->number;
    for (int step = 1; step >= -1; step -= 2) {
        for (unsigned i = 0; i < plan.nodes; i++)
            if (i != own && (!only_other || i == injection->other->number)) {
                links[own][i].cuts += outward ? (unsigned)step : 0;
                links[i][own].cuts += inward ? (unsigned)step : 0;
            }
        if (step > 0)
            await_end(injection);
    }
}

static void isolate(struct injection *injection)
{
    cut_links(injection, true, true, false);
}

static void cut_one_way(struct injection *injection)
{
    bool is_outward = one_in(2);
    cut_links(injection, is_outward, !is_outward, false);
}

static void cut_pair(struct injection *injection)
{
    cut_links(injection, true, one_in(2), true);
}

static void delay_links(struct injection *injection)
{
    struct link *row = links[injection->node->number];
    uint64_t us = random_scale(10 * MS, 2 * plan.election_us);
    for (unsigned i = 0; i < plan.nodes; i++)
        row[i].delay_us += i == injection->node->number ? 0 : us;
    await_end(injection);
    for (unsigned i = 0; i < plan.nodes; i++)
        row[i].delay_us -= i == injection->node->number ? 0 : us;
}

/* ---- disks ---- */

static void slow_disk(struct injection *injection)
{
    uint64_t us = random_scale(50 * MS, 4 * SECOND);
    injection->node->machine->disk.sync_us += us;
    await_end(injection);
    injection->node->machine->disk.sync_us -= us;
}

static void hang_disk(struct injection *injection)
{
    struct disk *disk = &injection->node->machine->disk;
    disk->is_hung = true;
    await_end(injection);
    disk->is_hung = false;
    wake(disk);
}

static void fail_disk(struct injection *injection)
{
    excuse_begin(injection->node, WAS_DEAD);
    injection->node->machine->disk.is_dead = true;
    await_end(injection);
    injection->node->machine->disk.is_dead = false;
    excuse_end_later(injection->node, WAS_DEAD);
}

static void fill_disk(struct injection *injection)
{
    struct node *node = injection->node;
    excuse_begin(node, WAS_FULL);
    node_begin_epoch(node);
    node->is_full = true;
    node->machine->disk.free_bytes = one_in(2) ? 0 : random_scale(4096, 32 << 20);
    await_end(injection);
    node->machine->disk.free_bytes = DISK_BYTES;
    node->is_full = false;
    excuse_end_later(node, WAS_FULL);
    node_begin_epoch(node);
}

/* A quorum stays intact, because any fewer nodes may all be behind. */
static struct node *node_to_damage(struct node *node)
{
    while (excused_nodes(WAS_DAMAGED) >= (plan.nodes - 1) / 2 && !(node->excuses & WAS_DAMAGED))
        node = random_node();
    return node;
}

/* While the fault lasts, the operator starts no scrub. */
static void spoil_store(struct injection *injection)
{
    struct node *node = node_to_damage(injection->node);
    injection->is_skipped = !damage_store(node);
    if (injection->is_skipped)
        return;
    await_end(injection);
    excuse_end_later(node, HAD_BAD_STORE);
}

/* A node without a log counts as down, and so does one that is being replaced. */
static void spoil_log(struct injection *injection)
{
    struct node *node = node_to_damage(injection->node);
    injection->is_skipped =
        is_changing_members || !damage_log(node, (enum log_place)random_below(LOG_PLACES));
    if (injection->is_skipped)
        return;
    if (!one_in(3))
        (one_in(2) ? process_kill : process_terminate)(&node->machine->processes[RAFTD]);
    await_end(injection);
    excuse_end_later(node, HAD_BAD_LOG);
}

/* A running raftd seldom reads, so it often restarts, too. */
static void fail_reads_of(struct injection *injection, struct node *first, unsigned count)
{
    bool restarts = one_in(2), is_cached = restarts && one_in(2);
    for (struct node *node = first; node < first + count; node++) {
        if (restarts)
            process_kill(&node->machine->processes[RAFTD]);
    }
    (void)lasts(injection, restarts ? random_below(200 * MS) : 0);
    for (struct node *node = first; node < first + count; node++)
        read_errors_begin(node, is_cached);
    (void)lasts(injection, random_scale(500 * MS, 2 * SECOND));
    for (struct node *node = first; node < first + count; node++)
        read_errors_end(node);
}

static void fail_reads(struct injection *injection)
{
    fail_reads_of(injection, injection->node, 1);
}

static void fail_all_reads(struct injection *injection)
{
    fail_reads_of(injection, nodes, plan.nodes);
    goal_reach("read errors on all nodes");
}

/* ---- members; one change at a time, because two could destroy the quorum permanently ---- */

static void change_members(struct injection *injection, void (*change)(struct node *))
{
    injection->is_skipped = true;
    if (is_changing_members || (change == operator_remove && plan.has_members_file))
        return;
    is_changing_members = true;
    if (operator_finds_all_ready() && !is_ending && !excused_nodes(HAD_BAD_LOG)) {
        injection->is_skipped = false;
        have_members_changed = true;
        change(injection->node);
        while (!is_ending && !operator_await_all_ready(now_us + SECOND))
            continue;
    }
    is_changing_members = false;
}

static void lose_volume(struct injection *injection)
{
    change_members(injection, node_replace_disk);
}

static void remove_member(struct injection *injection)
{
    change_members(injection, operator_remove);
}

static void transfer_leadership(struct injection *injection)
{
    operator_transfer(injection->other);
}

static void pause_clients(struct injection *injection)
{
    clients_pause_until_us = injection->until_us;
}

static const struct fault faults[] = {
    {"kill", kill_daemon},
    {"terminate", terminate_daemon},
    {"restart", restart_daemon},
    {"aimed restarts", aim_restarts},
    {"crash loop", crash_in_loop, true},
    {"freeze", freeze_daemon, true},
    {"freeze machine", freeze_machine, true},
    {"stop node", stop_node, true},
    {"power loss", cut_power, true},
    {"power loss of all", cut_all_power},
    {"aimed power loss", aim_power_loss},
    {"aimed power loss of all", aim_power_loss_of_all},
    {"clock jump", shift_clock, true},
    {"isolate", isolate, true},
    {"cut one way", cut_one_way, true},
    {"cut pair", cut_pair, true},
    {"delay", delay_links},
    {"slow disk", slow_disk, true},
    {"hung disk", hang_disk, true},
    {"dead disk", fail_disk, true},
    {"full disk", fill_disk, true},
    {"damaged store", spoil_store},
    {"damaged log", spoil_log},
    {"read errors", fail_reads},
    {"read errors of all", fail_all_reads},
    {"lost volume", lose_volume},
    {"remove", remove_member},
    {"transfer", transfer_leadership},
    {"quiet time", pause_clients},
};

/* ---- the injector ---- */

static bool is_active[NODES_MAX][COUNT(faults)];

static void *run_injection(void *context)
{
    struct injection *injection = context;
    trace("fault", "begins: %s at n%u (%s%s; n%u)", injection->fault->name, injection->node->number,
          injection->hits_all ? "all like " : "", injection->process->name,
          injection->other->number);
    injection->fault->run(injection);
    trace("fault", "%s: %s at n%u", injection->is_skipped ? "skipped" : "ends",
          injection->fault->name, injection->node->number);
    faults_count += !injection->is_skipped;
    is_active[injection->node->number][injection->fault - faults] = false;
    running_count--;
    wake(&running_count);
    return NULL;
}

/* NULL: the node has this fault already. */
static struct injection *inject(const struct fault *fault, struct node *node, uint64_t until_us)
{
    if (is_active[node->number][fault - faults])
        return NULL;
    struct injection *injection = memory_new(sizeof(*injection));
    *injection = (struct injection){.fault = fault, .node = node, .until_us = until_us};
    injection->other = &nodes[(node->number + 1 + random_below(plan.nodes - 1)) % plan.nodes];
    injection->process = machine_choose_process(
        node->machine, (enum daemon)random_below(one_in(2) ? DAEMONS : HTTPD));
    injection->hits_all = one_in(2);
    is_active[node->number][fault - faults] = true;
    running_count++;
    task_start(NULL, run_injection, injection);
    return injection;
}

static const struct fault *fault_named(const char *name)
{
    const struct fault *fault = faults;
    while (strcmp(fault->name, name) != 0)
        REQUIRE(++fault < faults + COUNT(faults), "there is no fault %s", name);
    return fault;
}

void faults_begin(const char *name, struct node *node, enum daemon daemon)
{
    inject(fault_named(name), node, NEVER)->process = &node->machine->processes[daemon];
}

static struct node *choose_node(void)
{
    return one_in(3) ? latest_leader : random_node();
}

void faults_end(void)
{
    is_ending = true;
    clients_pause_until_us = 0;
    wake(&is_ending);
    while (running_count)
        wait_on(&running_count, NEVER);
    is_ending = false;
}

void faults_inject(uint64_t until_us)
{
    const struct fault *chosen[12];
    uint64_t count = random_scale(2, COUNT(chosen)),
             longest_us = random_scale(2 * SECOND, 16 * SECOND);
    for (unsigned i = 0; i < count; i++)
        chosen[i] = &faults[random_below(COUNT(faults))];
    while (now_us < until_us) {
        uint64_t us = one_in(3) ? random_scale(10 * MS, longest_us) : random_below(longest_us);
        inject(chosen[random_below(count)], choose_node(), now_us + us);
        wait_on(one_in(2) ? &logged_event : NULL, now_us + random_below(plan.fault_pause_us));
        pause_us(random_scale(1, 20 * MS));
    }
    faults_end();
}

bool faults_have_changed_members(void)
{
    return have_members_changed;
}

struct node *faults_break_one_node(uint64_t settle_us)
{
    struct node *node = one_in(2) ? latest_leader : random_node();
    bool has_damage = excused_nodes(WAS_DAMAGED);
    while (has_damage && !(node->excuses & WAS_DAMAGED))
        node = random_node();
    const struct fault *fault = plan.kind == DRILLS ? fault_named("cut pair") : NULL;
    while (!fault || !fault->can_last || (has_damage && fault->run == cut_pair))
        fault = &faults[random_below(COUNT(faults))];
    struct injection *injection = inject(fault, node, NEVER);
    struct node *other = injection->other;
    /* A leader stays while it has any httpd, so redirected clients would reach the broken one. */
    injection->hits_all |= plan.redirects;
    pause_us(settle_us);
    if (fault->run != cut_pair)
        return node;
    goal_reach("a lasting cut between two nodes");
    return node == latest_leader ? other : node;
}

void faults_cause_disaster(void)
{
    /* Only members_file tells the seeds of a further member. */
    struct node *survivor =
        &nodes[plan.has_members_file ? plan.nodes - 1 : random_below(SEEDS_COUNT)];
    trace("fault", "begins: disaster, except at n%u", survivor->number);
    faults_count++;
    node_cut_power(survivor);
    for (struct node *node = nodes; node < nodes + plan.nodes; node++)
        if (node != survivor)
            node_replace_disk(node);
}
