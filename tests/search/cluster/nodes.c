#include "tests/search/cluster/nodes.h"

#include "common/error.h"
#include "deploy/launch/launch_limits.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/machine/network.h"
#include "tests/search/cluster/overruns.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>
#include <stdlib.h>

/* Any other error in the log is a violation. */
static const struct {
    const char *event;
    unsigned excuses;
} errors[] = {
    {"checkpoint_failed", WAS_DEAD | STORE_FAILED},
    {"disk_failed", WAS_DEAD | WAS_FULL | LOG_FAILED},
    {"disk_full", WAS_FULL},
    {"displaced", WAS_REPLACED},
    {"entry_not_applied", STORE_FAILED},
    {"file_growth_failed", WAS_DEAD | WAS_FULL},
    {"hard_state_damaged", WAS_UNREADABLE},
    {"log_damaged", LOG_FAILED},
    {"page_damaged", STORE_FAILED},
    {"scrub_found_damage", MAY_REPAIR},
    {"seeds_wrong", WAS_REPLACED}, /* a new leader takes the old member for running at first */
    {"snapshot_too_large", WAS_FULL},
    {"start_failed", WAS_DEAD | WAS_UNREADABLE | WAS_FULL},
    {"store_replacement_failed", WAS_DEAD | STORE_FAILED},
    {"store_unusable", STORE_FAILED},
};

struct node nodes[NODES_MAX], *latest_leader;
uint64_t newest_term;
const char logged_event;
static const char *disks_folder;

/* 0: the event does not contain the text. */
static uint64_t number_after(const char *event, const char *text)
{
    const char *found = strstr(event, text);
    return found ? strtoull(found + strlen(text), NULL, 10) : 0;
}

static void check_log_line(const struct process *process, const char *line)
{
    struct node *node = &nodes[process->machine->number];
    const char *event = strstr(line, " event=");
    REQUIRE(event, "%s logs no event: %s", process->name, line);
    event += strlen(" event=");
    bool is_error = strstr(line, " level=error ");
    trace(process->name, "%s%s", is_error ? "ERROR " : "", event);
    for (unsigned i = 0; i < COUNT(errors); i++)
        if (node->excuses & errors[i].excuses && strstr(event, errors[i].event) == event)
            is_error = false;
    if (strstr(event, "quota_reached ") == event) /* a restart may replay any revision */
        is_error = !ledger_was_at_quota(0);
    REQUIRE(!is_error, "%s logs an error: %s", process->name, event);
    REQUIRE(node->excuses & MAY_REPAIR || strstr(event, "repair_begun ") != event,
            "%s repairs what no fault has damaged: %s", process->name, event);
    goals_note_event(event);
    overruns_note_event(node, event);
    /* No fault changes a state without breaking a checksum. */
    REQUIRE(strstr(event, "state_differs") != event, "%s gives a false verdict: %s", process->name,
            event);
    static uint64_t latest_term; /* votes may arrive late */
    uint64_t term = number_after(event, "role=leader term=");
    newest_term = MAX(newest_term, MAX(term, number_after(event, "role=candidate term=")));
    latest_leader = term > latest_term ? node : latest_leader;
    latest_term = MAX(latest_term, term);
    if (strstr(event, "disk_full ") == event || strstr(event, "disk_has_space ") == event)
        node->reports_full = strstr(event, "disk_full ");
    if (process->daemon == RAFTD && strstr(event, "ready ") == event)
        node->reports_full = false;
    if (process->daemon <= RAFTD && one_in(30))
        wake(&logged_event);
}

/* ---- the launcher ---- */

static void check_exit(const struct node *node, const struct process *process)
{
    int code = process->exit_code;
    REQUIRE(code == EXIT_KILLED || (code == EXIT_CODE_OK && process->is_terminated) ||
                (code == EXIT_CODE_FAILURE && node->excuses & (WAS_DEAD | WAS_FULL | MAY_REPAIR)),
            "%s exits with %d", process->name, code);
}

static void *supervise(void *context)
{
    struct process *process = context;
    struct node *node = &nodes[process->machine->number];
    for (uint64_t backoff_ms = LAUNCH_BACKOFF_MS_MIN;;) {
        pause_us(process->is_restarting ? MS : backoff_ms * MS - random_below(backoff_ms * MS / 4));
        while (node->stops || node->power_cuts)
            pause_us(backoff_ms * MS);
        process->is_restarting = false;
        if (process->daemon == STORAGED && node->excuses & HAD_BAD_STORE)
            node_begin_epoch(node); /* it may open the checkpoint before the last one */
        uint64_t started_us = now_us;
        process_start(process);
        while (process->is_running) {
            wait_on(process->machine, now_us + SECOND);
            if (process->is_ready && now_us > process->heard_us + LAUNCH_WATCHDOG_MS * MS)
                process_kill(process);
        }
        check_exit(node, process);
        if (process->is_restarting)
            continue;
        bool is_single_crash = process->daemon < HTTPD && !node->stops && !node->power_cuts &&
                               now_us >= started_us + TIMEOUTS_STABLE_MS * MS;
        process->restart_until_us = is_single_crash ? now_us + LAUNCH_RESTART_MS_MAX * MS : 0;
        backoff_ms = now_us > started_us + LAUNCH_BACKOFF_RESET_MS * MS
                         ? LAUNCH_BACKOFF_MS_MIN
                         : MIN(2 * backoff_ms, LAUNCH_BACKOFF_READY_MS_MAX);
    }
    return NULL;
}

void node_restart_daemon(struct process *process)
{
    process->is_restarting = true;
    process->restart_until_us = now_us + LAUNCH_RESTART_MS_MAX * MS;
    process_terminate(process);
}

bool node_stop(struct node *node, uint64_t until_us)
{
    bool has_stopped = true;
    node->stops++;
    for (unsigned i = node->machine->processes_count; i--;) {
        struct process *process = &node->machine->processes[i];
        FOR_EACH_PROCESS (each, node->machine) /* the front ends stop together */
            if (!each->is_terminated && (each == process || each->daemon >= HTTPD))
                process_terminate(each);
        while (process->is_running && now_us < until_us)
            wait_on(node->machine, until_us);
        has_stopped = has_stopped && !process->is_running;
        process_kill(process);
    }
    return has_stopped;
}

/* ---- machines ---- */

bool node_await_step(struct node *node, const char *pattern, uint64_t until_us)
{
    struct trap trap = {pattern};
    LIST_INSERT_HEAD(&node->machine->disk.traps, &trap, link);
    wait_on(&trap, until_us);
    LIST_REMOVE(&trap, link);
    return trap.is_sprung;
}

void node_begin_epoch(struct node *node)
{
    node->shown_revision = 0;
    node->epoch++;
}

void node_cut_power(struct node *node)
{
    if (!node->power_cuts++)
        machine_lose_power(node->machine);
    node_begin_epoch(node);
}

void node_restore_power(struct node *node)
{
    struct machine *machine = node->machine;
    if (--node->power_cuts)
        return;
    machine_boot(machine);
    struct listener *listeners[DAEMONS] = {[HTTPD] = listener_open(machine, NULL, "http"),
                                           [ETCDD] = listener_open(machine, NULL, "etcd")};
    FOR_EACH_PROCESS (process, machine)
        process->listener = listeners[process->daemon];
}

static void start_with_new_disk(struct node *node)
{
    disk_format(&node->machine->disk, disks_folder);
    plan_write_config(node->number, node->id);
    node_restore_power(node);
}

void node_replace_disk(struct node *node)
{
    excuse_begin(node, WAS_REPLACED);
    excuse_end_later(node, WAS_REPLACED);
    node_cut_power(node);
    start_with_new_disk(node);
}

struct node *random_node(void)
{
    return &nodes[random_below(plan.nodes)];
}

void nodes_start(const char *folder)
{
    disks_folder = folder;
    on_log_line = check_log_line;
    latest_leader = nodes;
    setenv("WATCHDOG_USEC", "10000000", true);
    for (unsigned i = 0; i < plan.nodes; i++) {
        nodes[i] = (struct node){.number = i, .machine = &machines[i], .power_cuts = 1};
        snprintf(nodes[i].id, sizeof(nodes[i].id), "n%u", i);
        start_with_new_disk(&nodes[i]);
        FOR_EACH_PROCESS (process, &machines[i])
            task_start(NULL, supervise, process);
    }
}
