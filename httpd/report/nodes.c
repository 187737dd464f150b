#include "httpd/report/nodes.h"

#include "common/json_writer.h"
#include "common/text.h"
#include "httpd/api/answer.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/http/metrics.h"
#include "httpd/http/reply.h"
#include "proto/message.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Counters are compared to those of the sample before, unless that is older: there is a gap, and nobody
 * knows when the requests arrived. One sample may be missing, because its daemon was restarted. */
#define INTERVAL_MS_MAX (NODE_SAMPLE_MS * 5 / 2)
/* Disks need up to 20 ms for a sync. With this time, a node can only follow if it syncs large batches. */
#define SLOW_SYNC_US 50000u

/* ---- one sample ---- */

/* A counter that is smaller than before has begun again. */
static uint64_t difference(uint64_t now, uint64_t before)
{
    return now >= before ? now - before : now;
}

/* Other nodes have sent these texts, so they may be any bytes. */
static void put_text(struct buffer *into, const char *name, const char *text)
{
    json_add_bytes(into, name, text, strlen(text));
}

/* The time within which this part of the requests was answered, as histogram_quantile of Prometheus
 * calculates it. */
static double quantile_us(const uint64_t *counts, uint64_t all, double part)
{
    double rank = part * (double)all, below = 0, from = 0;
    for (unsigned i = 0; i + 1 < NODE_BUCKETS; i++) {
        double to = (double)metrics_bounds_us[i], count = (double)counts[i];
        if (count > 0 && below + count >= rank)
            return from + (to - from) * (rank - below) / count;
        below += count;
        from = to;
    }
    return from; /* the last bucket has no end */
}

/* Nothing if there was no such request. */
static void put_durations(struct buffer *into, const char *kind, const uint64_t *now,
                          const uint64_t *before)
{
    uint64_t counts[NODE_BUCKETS], all = 0;
    char name[32];
    for (unsigned i = 0; i < NODE_BUCKETS; i++)
        all += counts[i] = difference(now[i], before[i]);
    for (unsigned part = 50; all && part <= 99; part += 49) {
        snprintf(name, sizeof(name), "%s_p%u_ms", kind, part);
        json_add_real(into, name, quantile_us(counts, all, part / 100.0) / 1000, 2);
    }
}

static double sync_us(const struct node_sample *now, const struct node_sample *before)
{
    uint64_t syncs = difference(now->syncs, before->syncs);
    return syncs ? (double)difference(now->sync_us, before->sync_us) / (double)syncs : 0;
}

static void put_interval(struct buffer *into, const struct node_sample *now,
                         const struct node_sample *before)
{
    static const char *const requests[NODE_REQUESTS] = {"reads", "writes", "lists", "watches",
                                                        "others"};
    JSON_ADD(into, "interval_ms", now->time_ms - before->time_ms);
    for (unsigned i = 0; i < NODE_REQUESTS; i++)
        JSON_ADD(into, requests[i], difference(now->answers[i], before->answers[i]));
    JSON_ADD(into, "errors", difference(now->errors, before->errors));
    put_durations(into, "read", now->read_buckets, before->read_buckets);
    put_durations(into, "write", now->write_buckets, before->write_buckets);
    JSON_ADD(into, "log_syncs", difference(now->syncs, before->syncs));
    if (now->syncs != before->syncs)
        json_add_real(into, "log_sync_ms", sync_us(now, before) / 1000, 2);
    JSON_ADD(into, "log_entries_written",
             difference(now->entries_written, before->entries_written));
}

/* `before` is NULL after a gap. */
static void put_daemons(struct buffer *into, const struct node_sample *now,
                        const struct node_sample *before)
{
    json_begin_object(into, "daemons");
    for (unsigned i = 0; i < NODE_DAEMONS; i++) {
        if (!now->memory_bytes[i])
            continue;
        json_begin_object(into, node_daemon_names[i]);
        JSON_ADD(into, "memory_bytes", now->memory_bytes[i], "restarts", now->restarts[i]);
        if (now->started_ms[i] && now->started_ms[i] <= now->time_ms)
            JSON_ADD(into, "uptime_s", (now->time_ms - now->started_ms[i]) / 1000);
        if (before && before->memory_bytes[i])
            json_add_real(into, "cpu_ms",
                          (double)difference(now->cpu_us[i], before->cpu_us[i]) / 1000, 2);
        json_end_object(into);
    }
    json_end_object(into);
}

static bool is_gap(const struct node_sample *now, const struct node_sample *before)
{
    return !before || now->time_ms - before->time_ms > INTERVAL_MS_MAX;
}

static void put_sample(struct buffer *into, const struct node_sample *now,
                       const struct node_sample *before)
{
    JSON_BEGIN(into, JSON_ELEMENT, "time_ms", now->time_ms);
    if (is_gap(now, before))
        before = NULL;
    else
        put_interval(into, now, before);
    JSON_ADD(into, "is_leader", now->is_leader, "connections", now->connections);
    JSON_ADD(into, "open_watches", now->watches, "applied_index", now->applied_index);
    if (now->clock_ms)
        JSON_ADD(into, "applied_time_ms", now->clock_ms);
    JSON_ADD(into, "lag_entries", now->lag_entries, "lag_ms", now->lag_ms);
    if (now->memory_bytes[NODE_STORAGED])
        JSON_ADD(into, "keys", now->keys, "file_bytes", now->file_bytes);
    JSON_ADD(into, "log_bytes", now->log_bytes, "disk_bytes", now->disk_bytes);
    JSON_ADD(into, "disk_free_bytes", now->disk_free_bytes);
    put_daemons(into, now, before);
    json_end_object(into);
}

/* ---- a member ---- */

void nodes_append_conditions(struct buffer *into, uint32_t conditions)
{
    json_begin_array(into, "conditions");
    for (const struct condition *each; (each = conditions_first(conditions));
         conditions &= ~each->bit) {
        bool is_fault =
            each->clients != CLIENTS_STAY || (each->effects & (FAILS_READYZ | FAILS_WAIT));
        JSON_OBJECT(into, JSON_ELEMENT, "name", each->name, "message", each->text, "is_fault",
                    is_fault);
    }
    json_end_array(into);
}

void nodes_append_snapshot(struct buffer *into, const struct snapshot_progress *progress)
{
    static const char *const phases[] = {[SNAPSHOT_KEYS] = "keys",
                                         [SNAPSHOT_HISTORY] = "history",
                                         [SNAPSHOT_INSTALLING] = "installing"};
    if (!progress->phase)
        return;
    struct snapshot_text text = snapshot_progress_text(progress);
    char message[LIMIT_NODE_ID_BYTES_MAX + sizeof(text) + 32];
    snprintf(message, sizeof(message), "%s is receiving a snapshot: %s", progress->node_id,
             text.text);
    json_begin_object(into, "snapshot");
    put_text(into, "node_id", progress->node_id);
    put_text(into, "message", message);
    JSON_ADD(into, "progress", text.text, "phase", phases[progress->phase]);
    JSON_ADD(into, "is_stalled", snapshot_progress_is_stalled(progress), "bytes", progress->bytes);
    JSON_ADD(into, "keys", progress->keys, "keys_total", progress->keys_total);
    JSON_ADD(into, "elapsed_ms", progress->elapsed_ms, "idle_ms", progress->idle_ms);
    json_end_object(into);
}

/* Why a member that can be reached is behind. The text continues "node2 is 5,000 entries behind,
 * because". */
static void put_reason(struct buffer *into, const struct node_sample *now,
                       const struct node_sample *before)
{
    double us = is_gap(now, before) ? 0 : sync_us(now, before);
    uint64_t waiting = now->last_log_index - now->applied_index;
    if (now->is_installing)
        JSON_ADD(into, "lag_reason", "it is receiving a snapshot");
    else if (now->health == PROTO_STATUS_NO_SPACE)
        JSON_ADD(into, "lag_reason", "its disk is full");
    else if (now->health == PROTO_STATUS_DAMAGED)
        JSON_ADD(into, "lag_reason", "its data is damaged");
    else if (now->health != PROTO_STATUS_OK)
        JSON_ADD(into, "lag_reason", "its storaged does not answer");
    else if (us >= SLOW_SYNC_US)
        json_add_printf(into, "lag_reason", "its disk needs %.0f ms for a sync", us / 1000);
    else if (now->last_log_index > now->applied_index && waiting > now->lag_entries / 2)
        JSON_ADD(into, "lag_reason", "it has received the entries, but not applied them yet");
    else
        JSON_ADD(into, "lag_reason", "it is still receiving the entries");
}

/* What follows from its newest samples. */
static void put_newest(struct buffer *into, uint64_t time_ms, const struct raft_status *raft,
                       bool is_reachable, const struct node_sample *now,
                       const struct node_sample *before)
{
    uint64_t entries = now->lag_entries, ms = now->lag_ms;
    if (!is_reachable) {
        entries =
            raft->commit_index > now->applied_index ? raft->commit_index - now->applied_index : 0;
        ms = time_ms > now->time_ms ? time_ms - now->time_ms : 0;
        JSON_ADD(into, "unreachable_since_ms", now->time_ms);
    }
    put_text(into, "version", now->version);
    JSON_ADD(into, "lag_entries", entries, "lag_ms", entries ? ms : 0);
    if (is_reachable && entries)
        put_reason(into, now, before);
}

/* The first sample is only compared to the second, unless it is the only one. */
static void put_member(struct buffer *into, const struct nodes_head *head,
                       const struct raft_status *raft, unsigned server,
                       const struct node_sample *samples, size_t count)
{
    const struct raft_server *each = &raft->servers[server];
    bool is_self = !strcmp(each->id, raft->node_id);
    bool is_reachable = is_self || raft->peers[server].connected;
    json_begin_object(into, JSON_ELEMENT);
    put_text(into, "id", each->id);
    put_text(into, "address", each->raft_address);
    put_text(into, "http_url", each->http_url);
    JSON_ADD(into, "suffrage", each->voter ? "voter" : "staging");
    JSON_ADD(into, "is_leader", (bool)!strcmp(each->id, raft->leader.id));
    JSON_ADD(into, "reachable", is_reachable);
    if (!is_self && is_reachable)
        JSON_ADD(into, "round_trip_us", raft->peers[server].round_trip_us);
    if (count)
        put_newest(into, head->time_ms, raft, is_reachable, &samples[count - 1],
                   count > 1 ? &samples[count - 2] : NULL);
    if (!is_reachable)
        JSON_ADD(into, "lag_reason", "it does not answer");
    nodes_append_conditions(into, head->conditions[server]);
    json_begin_array(into, "samples");
    for (size_t i = count > 1; i < count; i++)
        put_sample(into, &samples[i], i ? &samples[i - 1] : NULL);
    json_end_array(into);
    json_end_object(into);
}

void nodes_render(struct buffer *into, const struct nodes_head *head,
                  const struct raft_status *raft, const struct node_sample *samples, size_t count)
{
    JSON_BEGIN(into, JSON_ALONE, "time_ms", head->time_ms);
    put_text(into, "node_id", raft->node_id);
    put_text(into, "leader_id", raft->leader.id);
    nodes_append_snapshot(into, &head->snapshot);
    json_begin_array(into, "members");
    for (unsigned server = 0; server < raft->servers_count; server++) {
        size_t own = 0;
        while (own < count && samples[own].server == server)
            own++;
        put_member(into, head, raft, server, samples, own);
        samples += own;
        count -= own;
    }
    json_end_array(into);
    json_end_line(into);
}

/* ---- the request ---- */

int nodes_prepare(struct request *request, struct problem *problem)
{
    const struct uri_parameter *since = uri_find(&request->uri, "since");
    uint64_t since_ms;
    if (since && !text_read_number(since->value, since->value_bytes, &since_ms))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter since: invalid value: use the time_ms of an earlier "
                           "answer, or 0");
    return 0;
}

bool nodes_read_reply(unsigned status, struct wire_reader *body, struct nodes_head *ret_head,
                      struct raft_status *ret_raft, struct message_list *ret_samples)
{
    if (status || nodes_ok_decode(body, ret_head, ret_samples))
        return false;
    struct wire_reader encoded = wire_reader_of(ret_head->status, ret_head->status_bytes);
    return !raft_status_decode(&encoded, &raft_summary_format, ret_raft);
}

static void on_reply(void *context, unsigned status, struct wire_reader *body)
{
    static struct raft_status raft;
    struct request *request = context;
    struct nodes_head head;
    struct message_list list;
    struct buffer text = {0};
    if (!nodes_read_reply(status, body, &head, &raft, &list)) {
        answer_unavailable(request, "raftd does not answer on this node");
        return;
    }
    size_t count = 0;
    struct node_sample *samples = memory_new((list.left + 1) * sizeof(*samples));
    while (nodes_ok_next(&list, &samples[count]))
        count++;
    nodes_render(&text, &head, &raft, samples, count);
    free(samples);
    request_answer(request, HTTP_OK, reply_json(&text));
}

void nodes_serve(struct request *request)
{
    const struct uri_parameter *since = uri_find(&request->uri, "since");
    uint64_t since_ms = UINT64_MAX; /* only the newest samples */
    if (since)
        (void)text_read_number(since->value, since->value_bytes, &since_ms);
    rpc_call_for(request, (struct rpc_options){.type = PROTO_NODES,
                                               .body = nodes_message(since_ms),
                                               .on_end = on_reply});
}
