#include "httpd/etcd/series.h"

#include "httpd/backend/status/collector.h"
#include "httpd/backend/status/figures.h"
#include "httpd/etcd/grpc_series.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/etcd/version.h"
#include "httpd/http/prometheus.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LABEL_BYTES 48u

static const char *member_label(const char *name, uint64_t id, char into[LABEL_BYTES])
{
    snprintf(into, LABEL_BYTES, "%s=\"%llx\"", name, (unsigned long long)id);
    return into;
}

/* The size at which writes would be refused. */
static uint64_t quota_bytes(const struct node_status *node)
{
    uint64_t space = node->store.process.disk_free_bytes;
    if (node->store.quota.bytes)
        return node->store.quota.bytes;
    return node->store.file_bytes +
           (space > LIMIT_DISK_RESERVE_BYTES ? space - LIMIT_DISK_RESERVE_BYTES : 0);
}

/* A node without raftd has no leader, so the first rows are always known. */
static void put_numbers(struct buffer *into, const struct node_status *node,
                        const struct share_figures *etcdd)
{
    const struct raft_status *raft = &node->raft;
    const struct {
        const char *name, *type, *help;
        bool is_known;
        uint64_t value;
    } rows[] = {
        {"etcd_server_has_leader", "gauge", "1 if the node knows the leader.", true,
         raft->leader.id[0] != '\0'},
        {"etcd_server_is_leader", "gauge", "1 on the leader.", true,
         raft->state == RAFT_STATE_LEADER},
        {"etcd_server_is_learner", "gauge", "1 if the node does not vote.", node->raftd_up,
         !raft_status_is_voter(raft)},
        {"etcd_server_leader_changes_seen_total", "counter",
         "Terms in which the node knew a leader.", node->raftd_up, raft->metrics.leaders},
        {"etcd_server_proposals_committed_total", "gauge", "The commit index.", node->raftd_up,
         raft->commit_index},
        {"etcd_server_proposals_applied_total", "gauge", "The applied index.", node->raftd_up,
         raft->applied_index},
        {"etcd_server_proposals_failed_total", "counter",
         "Writes that found no leader or timed out.", true, etcdd->failed_writes},
        {"etcd_server_quota_backend_bytes", "gauge",
         "The quota; without a quota, the size at which conure.db fills the disk.",
         node->storaged_up, quota_bytes(node)},
        {"etcd_mvcc_db_total_size_in_bytes", "gauge", "Size of conure.db.", node->storaged_up,
         node->store.file_bytes},
        {"etcd_debugging_mvcc_keys_total", "gauge", "Number of keys.", node->storaged_up,
         node->store.keys},
        {"etcd_debugging_mvcc_current_revision", "gauge", "The revision of this node.",
         node->storaged_up, node->store.applied_index},
        {"etcd_debugging_mvcc_watcher_total", "gauge", "Watches of etcd clients.", true,
         etcdd->now.watches},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        if (!rows[i].is_known)
            continue;
        prometheus_head(into, rows[i].name, rows[i].type, rows[i].help);
        prometheus_sample(into, rows[i].name, "", rows[i].value);
    }
}

static void put_info(struct buffer *into, const char *name, const char *label)
{
    prometheus_head(into, name, "gauge", "Always 1; see the label.");
    prometheus_sample(into, name, label, 1);
}

/* There is no sum of CPU time: it would fall when one daemon restarts, which rate() takes for a
 * reset of the whole counter. */
static void put_processes(struct buffer *into, const struct node_status *node,
                          const struct share_figures *fronts)
{
    static const char memory[] = "process_resident_memory_bytes",
                      cpu[] = "process_cpu_seconds_total";
    prometheus_head(into, memory, "gauge", "Memory of all daemons of the node.");
    prometheus_sample(into, memory, "",
                      fronts->now.memory_bytes + node->raft.process.memory_bytes +
                          node->store.process.memory_bytes);
    prometheus_head(into, cpu, "counter", "CPU time of the daemons.");
    buffer_printf(into, "%s{daemon=\"fronts\"} %.6f\n", cpu, (double)fronts->cpu_us / 1e6);
    buffer_printf(into, "%s{daemon=\"raftd\"} %.6f\n", cpu,
                  (double)node->raft.process.cpu_us / 1e6);
    buffer_printf(into, "%s{daemon=\"storaged\"} %.6f\n", cpu,
                  (double)node->store.process.cpu_us / 1e6);
}

static void put_peer_counters(struct buffer *into, const struct raft_status *raft)
{
    static const struct {
        const char *name, *label, *help;
        size_t offset;
    } rows[] = {
        {"etcd_network_peer_sent_bytes_total", "To", "Size of the messages to the member.",
         offsetof(struct raft_peer, bytes_sent)},
        {"etcd_network_peer_received_bytes_total", "From", "Size of the messages from the member.",
         offsetof(struct raft_peer, bytes_received)},
        {"etcd_network_peer_sent_failures_total", "To", "Raft messages that could not be sent.",
         offsetof(struct raft_peer, messages_dropped)},
    };
    char label[LABEL_BYTES];
    for (size_t k = 0; k < sizeof(rows) / sizeof(*rows); k++) {
        prometheus_head(into, rows[k].name, "counter", rows[k].help);
        for (unsigned i = 0; i < raft->servers_count; i++)
            if (raft_status_is_peer(raft, i))
                prometheus_sample(
                    into, rows[k].name,
                    member_label(rows[k].label, identity_of_server(&raft->servers[i]), label),
                    wire_load_u64((const uint8_t *)&raft->peers[i] + rows[k].offset));
    }
}

static void put_raft(struct buffer *into, const struct raft_status *raft)
{
    static const char syncs[] = "etcd_disk_wal_fsync_duration_seconds",
                      pings[] = "etcd_network_peer_round_trip_time_seconds";
    char label[LABEL_BYTES];
    prometheus_head(into, syncs, "histogram", "Time to write and sync a batch of the log.");
    prometheus_durations(into, syncs, "", &raft->metrics.syncs);
    prometheus_head(into, pings, "histogram", "Time from a ping to its response.");
    for (unsigned i = 0; i < raft->servers_count; i++)
        if (raft_status_is_peer(raft, i))
            prometheus_durations(into, pings,
                                 member_label("To", identity_of_server(&raft->servers[i]), label),
                                 &raft->peers[i].round_trips);
    put_peer_counters(into, raft);
}

static void respond(struct request *request)
{
    static struct share_figures total;
    const struct node_status *node = request->data;
    struct buffer text = {0};
    char label[LABEL_BYTES];
    put_info(&text, "etcd_server_version", "server_version=\"" VERSION_OF_ETCD "\"");
    put_info(&text, "etcd_server_id",
             member_label("server_id", identity_header(request->front, 0).member_id, label));
    share_total(SHARE_ETCDD, &total);
    put_numbers(&text, node, &total);
    if (node->raftd_up)
        put_raft(&text, &node->raft);
    grpc_series_put(&text, request->front->routes, &total.metrics);
    figures_publish_process();
    share_total(SHARE_ALL, &total);
    if (node->raftd_up && node->storaged_up)
        put_processes(&text, node, &total);
    buffer_append(&text, "", 1);
    if (budget_reserve(&request->claim, text.length, respond))
        request_answer(request, HTTP_OK, reply_typed((char *)text.bytes, PROMETHEUS_TYPE));
    else
        buffer_free(&text);
}

/* The response may have to wait for memory, so it gets a copy. */
static void on_status(struct request *request, const struct node_status *node)
{
    request_set_data(request, memcpy(memory_new(sizeof(*node)), node, sizeof(*node)), free);
    respond(request);
}

void series_serve(struct request *request)
{
    collector_ask_for(request, COLLECT_BOTH | COLLECT_METRICS, on_status);
}
