/* Creates the modules of raftd, and calls them at the end of each turn of the event loop. */
#include "raftd/raftd.h"

#include "common/entropy.h"
#include "common/logger.h"
#include "common/timeouts.h"
#include "proto/commands/command.h"
#include "proto/commands/key_budget.h"
#include "raftd/members/copy_mark.h"

/* With backup_dir, storaged learns at least so often that its state is the latest. */
#define IDLE_MS_MIN 5000u

/* ---- starting ---- */

static int open_consensus(struct raftd *raftd, struct error *error)
{
    struct consensus_options options = {
        .loop = raftd->loop, .config = raftd->config, .raftd = raftd};
    int code = copy_mark_check(error);
    return code ? code : consensus_open(&raftd->consensus, &options, error);
}

static void open_availability(struct raftd *raftd)
{
    struct availability_options options = {
        .loop = raftd->loop,
        .config = raftd->config,
        .consensus = raftd->consensus,
        .feed = &raftd->feed,
        .peers = &raftd->peers,
        .seeds = &raftd->seeds,
        .founding = &raftd->founding,
        .repair = &raftd->repair,
        .keys = raftd->keys,
    };
    raftd->instance = entropy_number();
    raftd->availability = availability_new(&options);
}

static int open_peers(struct raftd *raftd, struct error *error)
{
    struct peers_options options = {.loop = raftd->loop,
                                    .listen = &raftd->config->raft_address,
                                    .keys = raftd->keys,
                                    .silence_ms =
                                        timeouts_silence_ms(raftd->config->election_timeout_ms),
                                    .raftd = raftd};
    if (raftd->config->insecure && !raftd->keys)
        logger_warning("not_encrypted", "reason=\"other machines can read and change all data: set "
                                        "cluster_key_file\"");
    return peers_new(&raftd->peers, &options, error);
}

/* A node notices within an election timeout that it has lost the leader. */
static uint64_t idle_ms(const struct config *config)
{
    uint64_t ms = 2 * config->election_timeout_ms;
    if (!config->backup_dir[0])
        return 0;
    return ms > IDLE_MS_MIN ? ms : IDLE_MS_MIN;
}

static int open_feed(struct raftd *raftd, struct error *error)
{
    struct feed_options options = {
        .loop = raftd->loop,
        .hello = &raftd->hello,
        .consensus = raftd->consensus,
        .proposals = raftd->proposals,
        .idle_ms = idle_ms(raftd->config),
        .raftd = raftd,
    };
    return feed_new(&raftd->feed, &options, error);
}

static int open_seeds(struct raftd *raftd, struct error *error)
{
    struct seeds_options options = {
        .keys = raftd->keys,
        .loop = raftd->loop,
        .config = raftd->config,
        .consensus = raftd->consensus,
        .peers = raftd->peers,
        .founding = &raftd->founding,
        .instance = raftd->instance,
        .listed = &raftd->listed,
        .raftd = raftd,
    };
    return seeds_new(&raftd->seeds, &options, error);
}

static void open_replication(struct raftd *raftd)
{
    struct changes_options changes = {.loop = raftd->loop,
                                      .consensus = raftd->consensus,
                                      .peers = raftd->peers,
                                      .health = &raftd->health,
                                      .listed =
                                          raftd->config->members_file[0] ? &raftd->listed : NULL,
                                      .remove_dead_after_ms = raftd->config->remove_dead_after_ms};
    struct snapshot_out_options out = {.loop = raftd->loop,
                                       .feed = raftd->feed,
                                       .peers = raftd->peers,
                                       .consensus = raftd->consensus,
                                       .conditions = &raftd->health.suspected};
    struct snapshot_in_options in = {.loop = raftd->loop,
                                     .feed = raftd->feed,
                                     .consensus = raftd->consensus,
                                     .repair = &raftd->repair};
    struct replicate_options replicate = {
        .loop = raftd->loop, .consensus = raftd->consensus, .peers = raftd->peers};
    raftd->repair = (struct repair){raftd->loop, raftd->consensus, raftd->peers, raftd->feed};
    raftd->health =
        (struct health){raftd->loop, raftd->config, raftd->consensus, raftd->peers, raftd->feed};
    health_open(&raftd->health);
    raftd->changes = changes_new(&changes);
    raftd->snapshot_out = replicate.snapshots = snapshot_out_new(&out);
    raftd->snapshot_in = snapshot_in_new(&in);
    raftd->snapshot_report =
        (struct snapshot_report){raftd->loop, raftd->consensus, raftd->peers, raftd->snapshot_out};
    raftd->replicate = replicate_new(&replicate);
}

static void open_scaling(struct raftd *raftd)
{
    struct scaling_options options = {
        .loop = raftd->loop,
        .config = raftd->config,
        .list = &raftd->listed,
        .consensus = raftd->consensus,
        .peers = raftd->peers,
        .changes = raftd->changes,
        .seeds = raftd->seeds,
    };
    raftd->scaling = scaling_new(&options);
}

static void open_requests(struct raftd *raftd)
{
    struct router_options router = {.loop = raftd->loop,
                                    .config = raftd->config,
                                    .consensus = raftd->consensus,
                                    .peers = raftd->peers,
                                    .availability = raftd->availability,
                                    .writes = &raftd->writes,
                                    .returned = &raftd->returned,
                                    .rules = raftd_rules,
                                    .raftd = raftd};
    struct leases_options leases = {.loop = raftd->loop,
                                    .consensus = raftd->consensus,
                                    .feed = raftd->feed,
                                    .availability = raftd->availability,
                                    .writes = &raftd->writes,
                                    .returned = &raftd->returned};
    struct lease_barrier_options barrier = {.loop = raftd->loop,
                                            .consensus = raftd->consensus,
                                            .feed = raftd->feed,
                                            .peers = raftd->peers,
                                            .server = &raftd->server,
                                            .first_number = raftd->instance};
    raftd->writes = (struct writes){.consensus = raftd->consensus,
                                    .feed = raftd->feed,
                                    .proposals = raftd->proposals,
                                    .changes = raftd->changes,
                                    .availability = raftd->availability};
    raftd->reads = reads_new(raftd->consensus, raftd->availability);
    raftd->leases = leases_new(&leases);
    raftd->lease_barrier = lease_barrier_new(&barrier);
    raftd->router = router_new(&router);
    raftd->quota_checks = quota_checks_new(&(struct quota_checks_options){
        raftd->loop, &raftd->writes, router_on_checked, raftd->router});
}

int raftd_open(struct raftd *raftd, struct error *error)
{
    int code = open_consensus(raftd, error);
    if (code)
        return code;
    raftd->proposals = proposals_new(raftd->consensus);
    raftd->nodes = nodes_new(raftd);
    raftd->loads = loads_new(raftd);
    raftd->founding = (struct founding){raftd->loop, raftd->config, raftd->consensus};
    founding_open(&raftd->founding);
    open_availability(raftd);
    code = open_peers(raftd, error);
    if (!code)
        code = open_feed(raftd, error);
    if (!code)
        code = open_seeds(raftd, error);
    if (code)
        return code;
    open_replication(raftd);
    open_scaling(raftd);
    open_requests(raftd);
    raftd->scrub = scrub_new(raftd->loop, raftd->config, raftd->consensus, raftd->feed);
    raftd->catch_up = (struct catch_up){.loop = raftd->loop,
                                        .consensus = raftd->consensus,
                                        .peers = raftd->peers,
                                        .feed = raftd->feed,
                                        .health = &raftd->health,
                                        .availability = raftd->availability};
    raftd->arrivals = (struct arrivals){raftd->loop, raftd->consensus, raftd->peers};
    arrivals_open(&raftd->arrivals);
    events_on_members(raftd);
    return raftd_listen(raftd, error);
}

/* ---- the end of a turn ---- */

/* If the log needs space itself, it keeps its files. */
static void give_back_space(struct raftd *raftd)
{
    struct log *log = consensus_log(raftd->consensus);
    if (log && !log_is_disk_full(log))
        log_give_back(log);
}

static void update_key_budgets(struct raftd *raftd, uint16_t health)
{
    uint32_t disk =
        health == PROTO_STATUS_NO_SPACE ? KEY_BUDGET_MIN : nodes_disk_key_budget(raftd->nodes);
    uint32_t memory = nodes_memory_key_budget(raftd->nodes);
    raftd->key_budget = MIN(disk, memory);
    raftd->short_key_budget = memory < disk ? disk : 0;
}

/* Near the limit, space is freed and used up several times a second, so disk_space counts, too. */
static void update_health(struct raftd *raftd, uint16_t store)
{
    uint32_t found =
        repair_flush(&raftd->repair) | nodes_conditions(raftd->nodes) |
        condition_if(raftd->writes.is_draining, IS(raftd_stopped)) |
        condition_if(store == PROTO_STATUS_DAMAGED, IS(damaged)) |
        condition_if(store == PROTO_STATUS_NO_SPACE || raftd->disk_space.is_full, IS(disk_full));
    health_flush(&raftd->health, found, raftd->catch_up.was_done);
}

void raftd_flush(struct raftd *raftd)
{
    router_flush(raftd->router);
    quota_checks_flush(raftd->quota_checks);
    uint16_t health = feed_health(raftd->feed);
    if (health == PROTO_STATUS_NO_SPACE)
        give_back_space(raftd);
    disk_space_update(&raftd->disk_space, raftd->loop, health == PROTO_STATUS_NO_SPACE);
    update_health(raftd, health);
    uint32_t doubts = conditions_with(raftd->health.suspected, NO_SNAPSHOT);
    if (doubts)
        snapshot_out_stop_all(raftd->snapshot_out, conditions_first(doubts)->text);
    handover_flush(raftd);
    changes_flush(raftd->changes);
    events_report_removals(raftd);
    founding_flush(&raftd->founding);
    update_key_budgets(raftd, health);
    lease_barrier_flush(raftd->lease_barrier);
    leases_flush(raftd->leases, raftd->key_budget, raftd->short_key_budget,
                 !raftd->arrivals.awaited &&
                     !conditions_with(raftd->health.own.conditions, NO_DATA));
    consensus_keep_after(raftd->consensus, snapshot_out_keep_after(raftd->snapshot_out),
                         snapshot_out_keep_bytes(raftd->snapshot_out));
    int code = replicate_flush(raftd->replicate);
    if (code)
        consensus_fail(code, "log read");
    peers_set_snapshot_receiver(raftd->peers, snapshot_out_receiver(raftd->snapshot_out));
    snapshot_report_flush(&raftd->snapshot_report);
    consensus_flush(raftd->consensus);
    peers_flush(raftd->peers);
    feed_flush(raftd->feed);
    availability_flush(raftd->availability, raftd->health.own.conditions, raftd->health.others);
    catch_up_flush(&raftd->catch_up, health);
}

/* ---- stopping ---- */

static void on_drain_end(void *context)
{
    struct raftd *raftd = context;
    loop_stop(raftd->loop, EXIT_CODE_OK);
}

void raftd_begin_drain(struct raftd *raftd)
{
    uint64_t successor = changes_successor(raftd->changes);
    raftd->writes.is_draining = true;
    if (consensus_is_leader(raftd->consensus) && successor) {
        raftd->drains_as_leader = true;
        (void)consensus_transfer(raftd->consensus, successor);
    }
    loop_timer_set(raftd->loop, &raftd->drain_timer, loop_now_ms(raftd->loop) + RAFTD_DRAIN_MS_MAX,
                   on_drain_end, raftd);
}

void raftd_close(struct raftd *raftd)
{
    bus_server_free(raftd->server);
    scrub_free(raftd->scrub);
    replicate_free(raftd->replicate);
    snapshot_in_free(raftd->snapshot_in);
    snapshot_out_free(raftd->snapshot_out);
    scaling_free(raftd->scaling);
    changes_free(raftd->changes);
    seeds_free(raftd->seeds);
    founding_close(&raftd->founding);
    availability_free(raftd->availability);
    loop_timer_cancel(raftd->loop, &raftd->disk_space.timer);
    loop_timer_cancel(raftd->loop, &raftd->arrivals.timer);
    loop_timer_cancel(raftd->loop, &raftd->repair.timer);
    loop_timer_cancel(raftd->loop, &raftd->health.timer);
    feed_free(raftd->feed);
    peers_free(raftd->peers);
    loop_timer_cancel(raftd->loop, &raftd->drain_timer);
    loop_timer_cancel(raftd->loop, &raftd->files_timer);
    consensus_close(raftd->consensus);
    proposals_free(raftd->proposals);
    reads_free(raftd->reads);
    quota_checks_free(raftd->quota_checks);
    router_free(raftd->router);
    lease_barrier_free(raftd->lease_barrier);
    leases_free(raftd->leases);
    nodes_free(raftd->nodes);
    loads_free(raftd->loads);
    buffer_free(&raftd->reply);
}
