#include "raftd/nodes.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "common/memory_limit.h"
#include "common/timeouts.h"
#include "proto/commands/key_budget.h"
#include "proto/message.h"
#include "proto/status/process.h"
#include "raftd/raftd.h"
#include "raftd/status/samples.h"

#include <stdlib.h>
#include <sys/param.h>

#define STEADY_GAP_MS (2 * NODE_SAMPLE_MS + 1000u) /* one restart may spoil one sample */

/* When the last sample of a steady httpd has arrived. */
struct steady {
    uint64_t member, arrived_ms;
};

/* A member that has received all samples of this node. */
struct informed {
    uint64_t member;
    uint64_t
        connects; /* as in struct peers_counters: after a new connection, samples may be lost */
};

struct nodes {
    struct raftd *raftd;
    struct samples *samples;
    struct informed informed[RAFT_MEMBERS_MAX]; /* in the order of the membership */
    struct steady steady[RAFT_MEMBERS_MAX];
    uint64_t started_ms; /* of the grace period for each httpd, which begins with the cluster */
    struct buffer message, status;
    uint32_t key_budget;               /* by the disks */
    uint64_t memory_bytes, file_bytes; /* the least and the most of any member */
    /* log_bytes_appended at the last own sample, and the part of it that file_bytes includes. */
    uint64_t sampled_bytes, counted_bytes;
    bool lacks_etcdd;
};

/* ---- the sample of this node ---- */

static void set_process(struct node_sample *sample)
{
    struct process process;
    process_describe(DATADIR_RAFT_PATH, &process);
    sample->restarts[NODE_RAFTD] = process.restarts;
    sample->memory_bytes[NODE_RAFTD] = process.memory_bytes;
    sample->memory_limit_bytes = memory_limit_bytes();
    sample->cpu_us[NODE_RAFTD] = process.cpu_us;
    sample->disk_free_bytes = process.disk_free_bytes;
    sample->disk_bytes = process.disk_bytes;
}

static void set_starts(struct node_sample *sample)
{
    for (unsigned i = 0; i < NODE_DAEMONS; i++)
        sample->started_ms[i] = datadir_lock_time_ms(node_daemon_names[i]);
}

static void set_log(struct node_sample *sample, const struct log *log)
{
    if (!log)
        return;
    sample->last_log_index = log_last_index(log);
    sample->log_bytes = log_bytes(log);
    sample->syncs = log_syncs(log);
    sample->sync_us = log_sync_times(log)->sum_us;
    sample->entries_written = log_entries_written(log);
}

static void complete(const struct nodes *nodes, struct node_sample *sample)
{
    const struct raftd *raftd = nodes->raftd;
    uint64_t now_ms = loop_now_ms(raftd->loop);
    set_process(sample);
    set_starts(sample);
    set_log(sample, consensus_log(raftd->consensus));
    sample->applied_index = feed_applied_index(raftd->feed);
    sample->health =
        feed_is_responsive(raftd->feed) ? feed_health(raftd->feed) : PROTO_STATUS_UNAVAILABLE;
    sample->is_leader = consensus_is_leader(raftd->consensus);
    sample->is_installing = snapshot_in_is_installing(raftd->snapshot_in);
    samples_mark(nodes->samples, consensus_raft(raftd->consensus)->commit_index, now_ms);
    samples_set_lag(nodes->samples, sample, now_ms);
}

/* ---- the key budget ---- */

static uint32_t key_budget_of(const struct raftd *raftd, uint64_t member,
                              const struct node_sample *last)
{
    if (member != consensus_raft(raftd->consensus)->self &&
        !peers_counters(raftd->peers, member).is_connected)
        return KEY_BUDGET_MAX;
    if (last->health == PROTO_STATUS_NO_SPACE)
        return KEY_BUDGET_MIN;
    return last->disk_bytes ? key_budget_of_disk(last->disk_free_bytes, last->file_bytes)
                            : KEY_BUDGET_MAX;
}

/* The memory of a member counts also while it is down, because it applies the entries later. */
static void update_key_budget(struct nodes *nodes)
{
    const struct membership *members = consensus_membership(nodes->raftd->consensus);
    nodes->key_budget = KEY_BUDGET_MAX;
    nodes->memory_bytes = memory_limit_bytes();
    nodes->file_bytes = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        uint64_t member = members->numbers[i];
        unsigned count;
        const struct node_sample *last = samples_after(nodes->samples, member, UINT64_MAX, &count);
        if (!count)
            continue;
        last += count - 1;
        nodes->key_budget = MIN(nodes->key_budget, key_budget_of(nodes->raftd, member, last));
        nodes->file_bytes = MAX(nodes->file_bytes, last->file_bytes);
        if (last->memory_limit_bytes)
            nodes->memory_bytes = MIN(nodes->memory_bytes, last->memory_limit_bytes);
    }
}

static uint64_t bytes_appended(const struct nodes *nodes)
{
    const struct log *log = consensus_log(nodes->raftd->consensus);
    return log ? log_bytes_appended(log) : 0;
}

uint32_t nodes_disk_key_budget(const struct nodes *nodes)
{
    return nodes->key_budget;
}

/* Between two samples, clients can write more than fits into a small memory. */
uint32_t nodes_memory_key_budget(const struct nodes *nodes)
{
    uint64_t appended = bytes_appended(nodes); /* begins again if the log is replaced */
    uint64_t growth = 2 * (appended - MIN(appended, nodes->counted_bytes));
    uint64_t file_bytes = nodes->file_bytes ? nodes->file_bytes + growth : 0;
    return key_budget_of_memory(nodes->memory_bytes, file_bytes);
}

/* ---- the httpd of each member ---- */

static void note_httpd(struct nodes *nodes, uint64_t member, const struct node_sample *sample)
{
    struct steady *place = nodes->steady; /* the member's own, or else the oldest */
    for (unsigned i = 1; i < RAFT_MEMBERS_MAX && place->member != member; i++)
        if (nodes->steady[i].member == member || nodes->steady[i].arrived_ms < place->arrived_ms)
            place = &nodes->steady[i];
    /* The difference is large, too, if the clock was set back. */
    if (sample->time_ms - sample->started_ms[NODE_HTTPD] >= TIMEOUTS_STABLE_MS)
        *place = (struct steady){member, loop_now_ms(nodes->raftd->loop)};
}

bool nodes_has_steady_httpd(const struct nodes *nodes, uint64_t member)
{
    uint64_t arrived_ms = nodes->started_ms;
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (nodes->steady[i].member == member)
            arrived_ms = MAX(arrived_ms, nodes->steady[i].arrived_ms);
    return loop_now_ms(nodes->raftd->loop) <= arrived_ms + STEADY_GAP_MS;
}

/* ---- the etcdd of this node ---- */

void nodes_check_etcdd(struct nodes *nodes)
{
    nodes->lacks_etcdd = nodes->raftd->config->etcd_address.port && !datadir_lock_owner("etcdd");
}

uint32_t nodes_conditions(const struct nodes *nodes)
{
    return condition_if(nodes->lacks_etcdd, IS(etcdd_down));
}

/* ---- to the other members ---- */

/* Sends the newest sample, or all of them. */
static void send_to(struct nodes *nodes, uint64_t member, struct informed *informed)
{
    const struct raftd *raftd = nodes->raftd;
    uint64_t self = consensus_raft(raftd->consensus)->self;
    uint64_t connects = peers_counters(raftd->peers, member).connects;
    bool is_informed = informed->member == member && informed->connects == connects;
    unsigned count;
    const struct node_sample *samples =
        samples_after(nodes->samples, self, is_informed ? UINT64_MAX : 0, &count);
    if (!peers_version(raftd->peers, member))
        return; /* it is not connected */
    node_samples_begin(&nodes->message);
    for (unsigned i = is_informed ? count - 1 : 0; i < count; i++)
        node_samples_add(&nodes->message, &samples[i]);
    if (peers_send_samples(raftd->peers, member, &nodes->message))
        *informed = (struct informed){member, connects};
}

void nodes_on_own(struct nodes *nodes, struct node_sample *sample)
{
    const struct raftd *raftd = nodes->raftd;
    const struct membership *members = consensus_membership(raftd->consensus);
    uint64_t self = consensus_raft(raftd->consensus)->self;
    if (!self) { /* this node belongs to no cluster */
        nodes->started_ms = loop_now_ms(raftd->loop);
        return;
    }
    nodes_check_etcdd(nodes);
    complete(nodes, sample);
    bool has_applied_all = sample->applied_index == sample->last_log_index;
    nodes->counted_bytes = has_applied_all ? bytes_appended(nodes) : nodes->sampled_bytes;
    nodes->sampled_bytes = bytes_appended(nodes);
    note_httpd(nodes, self, sample);
    samples_add(nodes->samples, self, sample, clock_wall_ms());
    update_key_budget(nodes);
    for (uint32_t i = 0; i < members->count; i++)
        if (members->numbers[i] != self)
            send_to(nodes, members->numbers[i], &nodes->informed[i]);
    buffer_clear(&nodes->message, sizeof(*sample));
}

void nodes_on_samples(struct nodes *nodes, uint64_t from, struct message_list samples)
{
    struct node_sample sample;
    while (node_samples_next(&samples, &sample)) {
        if (!samples.left) /* the others may be old */
            note_httpd(nodes, from, &sample);
        samples_add(nodes->samples, from, &sample, clock_wall_ms());
        samples_mark(nodes->samples, sample.applied_index, loop_now_ms(nodes->raftd->loop));
    }
    update_key_budget(nodes);
}

/* ---- the answer ---- */

static void add_samples(struct nodes *nodes, uint64_t member, uint8_t server, uint64_t since_ms)
{
    unsigned count;
    const struct node_sample *samples = samples_after(nodes->samples, member, since_ms, &count);
    for (unsigned i = 0; i < count; i++) {
        struct node_sample sample = samples[i];
        sample.server = server;
        nodes_ok_add(&nodes->message, &sample);
    }
}

void nodes_answer(struct nodes *nodes, const struct bus_route *route, uint64_t since_ms)
{
    static struct raft_status status;
    const struct membership *members = consensus_membership(nodes->raftd->consensus);
    struct nodes_head head = {.time_ms = clock_wall_ms()};
    uint64_t oldest_ms = head.time_ms - SAMPLES_MS; /* a member may have been down for longer */
    raftd_fill_status(nodes->raftd, &status);
    raft_status_encode(&nodes->status, &raft_summary_format, &status);
    head.status = nodes->status.bytes;
    head.status_bytes = nodes->status.length;
    head.snapshot = status.snapshot;
    nodes_check_etcdd(nodes); /* `wait` on a single node does not wait for the next sample */
    for (uint32_t i = 0; i < members->count; i++) {
        bool is_self = members->numbers[i] == consensus_raft(nodes->raftd->consensus)->self;
        head.conditions[i] = health_of(&nodes->raftd->health, members->numbers[i]) |
                             condition_if(is_self, nodes_conditions(nodes));
    }
    nodes_ok_begin(&nodes->message, &head);
    for (uint32_t i = 0; i < members->count; i++)
        add_samples(nodes, members->numbers[i], (uint8_t)i,
                    since_ms > oldest_ms ? since_ms : oldest_ms);
    bus_reply(route, PROTO_NODES_OK, &nodes->message);
    buffer_clear(&nodes->message, sizeof(struct node_sample));
}

/* ---- life ---- */

struct nodes *nodes_new(struct raftd *raftd)
{
    struct nodes *nodes = memory_new_zeroed(1, sizeof(*nodes));
    nodes->raftd = raftd;
    nodes->started_ms = loop_now_ms(raftd->loop);
    nodes->key_budget = KEY_BUDGET_MAX;
    nodes->memory_bytes = memory_limit_bytes();
    nodes->samples = samples_new();
    return nodes;
}

void nodes_free(struct nodes *nodes)
{
    if (!nodes)
        return;
    samples_free(nodes->samples);
    buffer_free(&nodes->message);
    buffer_free(&nodes->status);
    free(nodes);
}
