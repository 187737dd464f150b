/* storaged as part of daemons.h: the store, the countdowns of the leases, and requests that
 * wait. */
#include "tests/search/sim/daemons.h"

#include "storaged/serve/expiry.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#define HANG_MS_MAX 1500u
#define FAULT_MS 2000u
#define LEASE_STEP_MS 100u /* so that the deadlines of short leases are saved */
#define ENTRIES_IN_TURN_MAX 32u

struct storaged_daemon {
    struct loop *loop;
    struct loop_timer arrival;
    struct store *store;
    struct wait_queue *wait_queue;
    struct expiry *expiry;
    uint64_t commit_index; /* as raftd has sent it */
    uint64_t hangs_until_ms;
    uint64_t turn_ms,
        turn_term; /* of the last turn; the term is 0 unless the node was the leader */
};

/* ---- the store ---- */

static void apply_next_entry(struct daemons *daemons)
{
    struct store *store = daemons->storaged->store;
    uint64_t index = store_applied_index(store) + 1;
    const struct model_entry *entry = model_log_at(&daemons->cluster->committed, index);
    struct apply_entry applied = {.term = entry->term, .kind = ENTRY_CLOCK};
    struct command_result result;
    if (entry->command)
        applied = (struct apply_entry){.term = entry->term,
                                       .kind = ENTRY_COMMAND,
                                       .data = entry->command->bytes,
                                       .data_bytes = entry->command->length};
    daemons_must(daemons, store_apply(store, &applied, &result));
    promises_check(daemons->cluster, store, index);
}

static void apply_until(struct daemons *daemons, uint64_t index)
{
    while (store_applied_index(daemons->storaged->store) < index)
        apply_next_entry(daemons);
}

/* Begins with an empty store, and applies all entries again. This is faster than to copy a file. */
static void fill_store(struct daemons *daemons, uint64_t index)
{
    struct store **store = &daemons->storaged->store;
    struct error error = {""};
    struct pager *old = NULL;
    char path[64];
    snprintf(path, sizeof(path), "conure-sim-%d.db", getpid());
    int code = *store ? store_reopen(*store, path, &old, &error) : store_open(store, path, &error);
    (void)unlink(path);
    if (code)
        cluster_violate(daemons->cluster, "%s", error.text);
    if (old)
        pager_close(old);
    apply_until(daemons, index);
}

/* ---- the event loop ---- */

static void receive(struct daemons *daemons, const struct letter *letter)
{
    struct expiry *expiry = daemons->storaged->expiry;
    struct bus_request request = {.route = daemons_route(daemons, letter->call),
                                  .type = letter->type,
                                  .body = wire_reader_of(letter->body.bytes, letter->body.length)};
    if (letter->type == PROTO_LEASE_POLL) {
        daemons_must(daemons, expiry_on_poll(expiry, &request));
    } else if (letter->type == PROTO_LEASE_USE) {
        daemons_must(daemons, expiry_on_use(expiry, &request));
    } else if (letter->type == PROTO_RENEW_USE) {
        daemons_must(daemons, expiry_on_renew(expiry, &request));
    } else if (letter->type == PROTO_LEASE_DUE) {
        daemons_must(daemons, expiry_on_due(expiry, &request));
    } else if (letter->type == PROTO_APPLY) {
        daemons->storaged->commit_index = wire_load_u64(letter->body.bytes);
    } else { /* INSTALL_END */
        expiry_reset(expiry);
        fill_store(daemons, wire_load_u64(letter->body.bytes));
    }
}

static void on_arrival(void *context)
{
    struct daemons *daemons = context;
    for (; !TAILQ_EMPTY(&daemons->to_storaged); letters_remove_first(&daemons->to_storaged))
        receive(daemons, TAILQ_FIRST(&daemons->to_storaged));
}

static void at_turn_end(void *context)
{
    struct daemons *daemons = context;
    uint64_t index = store_applied_index(daemons->storaged->store) + ENTRIES_IN_TURN_MAX;
    apply_until(daemons, MIN(index, daemons->storaged->commit_index));
    wait_queue_on_applied(daemons->storaged->wait_queue);
}

/* storaged hangs or crashes, more often in runs with many other faults. Called at each tick. */
static void cause_fault(struct daemons *daemons)
{
    struct chance *chance = &daemons->cluster->chance;
    unsigned per_mille = (unsigned)(FAULT_MS / daemons->cluster->fault_pause_ms_max);
    if (daemons->cluster->is_healed) {
        daemons->storaged->hangs_until_ms = 0;
    } else if (chance_is(chance, per_mille)) {
        daemons->storaged->hangs_until_ms =
            daemons->cluster->now_ms + chance_below(chance, HANG_MS_MAX);
    } else if (daemons->is_about_to_crash || chance_is(chance, per_mille)) {
        daemons->is_about_to_crash = false;
        storaged_end(daemons);
        storaged_start(daemons);
        daemons->is_connected = false;
        daemons_post(daemons, &daemons->to_raftd, PROTO_HELLO, 0, &(struct buffer){0});
    }
}

/* As in a real turn, messages are handled before timers. */
void node_on_storaged_turn(struct cluster *cluster, struct node *node,
                           const struct scheduled *scheduled)
{
    struct daemons *daemons = node->daemons;
    if (daemons && scheduled->kind == TICK)
        daemons->has_work = true;
    if (daemons && (scheduled->kind == TICK || daemons->is_about_to_crash))
        cause_fault(daemons);
    if (!daemons || cluster->now_ms < daemons->storaged->hangs_until_ms)
        return;
    promises_on_stall(cluster, daemons->storaged->turn_ms, daemons->storaged->turn_term);
    daemons->storaged->turn_ms = cluster->now_ms;
    daemons->storaged->turn_term = node->raft.role == RAFT_LEADER ? node->raft.hard_state.term : 0;
    if (!TAILQ_EMPTY(&daemons->to_storaged))
        loop_timer_set(daemons->storaged->loop, &daemons->storaged->arrival, 0, on_arrival,
                       daemons);
    loop_turn(daemons->storaged->loop, 0);
}

/* ---- life ---- */

void storaged_start(struct daemons *daemons)
{
    struct storaged_daemon *storaged = memory_new_zeroed(1, sizeof(*storaged));
    daemons->storaged = storaged;
    daemons->connection++;
    fill_store(daemons, daemons->node->checkpoint.applied_index);
    daemons_must(daemons, loop_new(&storaged->loop));
    loop_at_turn_end(storaged->loop, at_turn_end, daemons);
    storaged->wait_queue = wait_queue_new(storaged->loop, storaged->store, NULL);
    storaged->expiry =
        expiry_new(storaged->loop, storaged->store, storaged->wait_queue,
                   daemons->cluster->saves_deadlines ? LEASE_STEP_MS : LEASE_TIMES_STEP_MS);
}

void storaged_end(struct daemons *daemons)
{
    struct storaged_daemon *storaged = daemons->storaged;
    while (!TAILQ_EMPTY(&daemons->to_storaged))
        letters_remove_first(&daemons->to_storaged);
    expiry_free(storaged->expiry);
    wait_queue_free(storaged->wait_queue);
    store_close(storaged->store);
    loop_free(storaged->loop);
    free(storaged);
}
