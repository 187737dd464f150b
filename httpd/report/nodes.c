#include "httpd/report/nodes.h"

#include "common/json_bytes.h"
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

typedef unsigned long long number;

/* ---- one sample ---- */

/* A counter that is smaller than before has begun again. */
static uint64_t difference(uint64_t now, uint64_t before)
{
    return now >= before ? now - before : now;
}

static void put_number(struct buffer *into, const char *name, uint64_t value)
{
    buffer_printf(into, ",\"%s\":%llu", name, (number)value);
}

static void put_ms(struct buffer *into, const char *name, double us)
{
    buffer_printf(into, ",\"%s\":%.2f", name, us / 1000);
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
        put_ms(into, name, quantile_us(counts, all, part / 100.0));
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
    put_number(into, "interval_ms", now->time_ms - before->time_ms);
    for (unsigned i = 0; i < NODE_REQUESTS; i++)
        put_number(into, requests[i], difference(now->answers[i], before->answers[i]));
    put_number(into, "errors", difference(now->errors, before->errors));
    put_durations(into, "read", now->read_buckets, before->read_buckets);
    put_durations(into, "write", now->write_buckets, before->write_buckets);
    put_number(into, "log_syncs", difference(now->syncs, before->syncs));
    if (now->syncs != before->syncs)
        put_ms(into, "log_sync_ms", sync_us(now, before));
    put_number(into, "log_entries_written",
               difference(now->entries_written, before->entries_written));
}

/* `before` is NULL after a gap. */
static void put_daemons(struct buffer *into, const struct node_sample *now,
                        const struct node_sample *before)
{
    const char *comma = "";
    buffer_printf(into, ",\"daemons\":{");
    for (unsigned i = 0; i < NODE_DAEMONS; i++) {
        if (!now->memory_bytes[i])
            continue;
        buffer_printf(into, "%s\"%s\":{\"memory_bytes\":%llu", comma, node_daemon_names[i],
                      (number)now->memory_bytes[i]);
        put_number(into, "restarts", now->restarts[i]);
        if (now->started_ms[i] && now->started_ms[i] <= now->time_ms)
            put_number(into, "uptime_s", (now->time_ms - now->started_ms[i]) / 1000);
        if (before && before->memory_bytes[i])
            put_ms(into, "cpu_ms", (double)difference(now->cpu_us[i], before->cpu_us[i]));
        buffer_printf(into, "}");
        comma = ",";
    }
    buffer_printf(into, "}");
}

static bool is_gap(const struct node_sample *now, const struct node_sample *before)
{
    return !before || now->time_ms - before->time_ms > INTERVAL_MS_MAX;
}

static void put_sample(struct buffer *into, const struct node_sample *now,
                       const struct node_sample *before)
{
    buffer_printf(into, "{\"time_ms\":%llu", (number)now->time_ms);
    if (is_gap(now, before))
        before = NULL;
    else
        put_interval(into, now, before);
    buffer_printf(into, ",\"is_leader\":%s", now->is_leader ? "true" : "false");
    put_number(into, "connections", now->connections);
    put_number(into, "open_watches", now->watches);
    put_number(into, "applied_index", now->applied_index);
    if (now->clock_ms)
        put_number(into, "applied_time_ms", now->clock_ms);
    put_number(into, "lag_entries", now->lag_entries);
    put_number(into, "lag_ms", now->lag_ms);
    if (now->memory_bytes[NODE_STORAGED]) {
        put_number(into, "keys", now->keys);
        put_number(into, "file_bytes", now->file_bytes);
    }
    put_number(into, "log_bytes", now->log_bytes);
    put_number(into, "disk_bytes", now->disk_bytes);
    put_number(into, "disk_free_bytes", now->disk_free_bytes);
    put_daemons(into, now, before);
    buffer_printf(into, "}");
}

/* ---- a member ---- */

void nodes_append_conditions(struct buffer *into, uint32_t conditions)
{
    const char *comma = "";
    buffer_printf(into, "[");
    for (const struct condition *each; (each = conditions_first(conditions));
         conditions &= ~each->bit) {
        bool is_fault =
            each->clients != CLIENTS_STAY || (each->effects & (FAILS_READYZ | FAILS_WAIT));
        buffer_printf(into, "%s{\"name\":\"%s\",\"message\":\"%s\",\"is_fault\":%s}", comma,
                      each->name, each->text, is_fault ? "true" : "false");
        comma = ",";
    }
    buffer_printf(into, "]");
}

void nodes_append_snapshot(struct buffer *into, const struct snapshot_progress *progress)
{
    static const char *const phases[] = {[SNAPSHOT_KEYS] = "keys",
                                         [SNAPSHOT_HISTORY] = "history",
                                         [SNAPSHOT_INSTALLING] = "installing"};
    struct snapshot_text text = snapshot_progress_text(progress);
    char message[LIMIT_NODE_ID_BYTES_MAX + sizeof(text) + 32];
    snprintf(message, sizeof(message), "%s is receiving a snapshot: %s", progress->node_id,
             text.text);
    buffer_printf(into, "{");
    json_append_bytes(into, "node_id", progress->node_id, strlen(progress->node_id));
    buffer_printf(into, ",");
    json_append_bytes(into, "message", message, strlen(message));
    buffer_printf(into, ",\"progress\":\"%s\",\"phase\":\"%s\",\"is_stalled\":%s", text.text,
                  phases[progress->phase],
                  snapshot_progress_is_stalled(progress) ? "true" : "false");
    put_number(into, "bytes", progress->bytes);
    put_number(into, "keys", progress->keys);
    put_number(into, "keys_total", progress->keys_total);
    put_number(into, "elapsed_ms", progress->elapsed_ms);
    put_number(into, "idle_ms", progress->idle_ms);
    buffer_printf(into, "}");
}

/* Why a member that can be reached is behind. The text continues "node2 is 5,000 entries behind,
 * because". */
static void put_reason(struct buffer *into, const struct node_sample *now,
                       const struct node_sample *before)
{
    double us = is_gap(now, before) ? 0 : sync_us(now, before);
    uint64_t waiting = now->last_log_index - now->applied_index;
    buffer_printf(into, ",\"lag_reason\":\"");
    if (now->is_installing)
        buffer_printf(into, "it is receiving a snapshot");
    else if (now->health == PROTO_STATUS_NO_SPACE)
        buffer_printf(into, "its disk is full");
    else if (now->health == PROTO_STATUS_DAMAGED)
        buffer_printf(into, "its data is damaged");
    else if (now->health != PROTO_STATUS_OK)
        buffer_printf(into, "its storaged does not answer");
    else if (us >= SLOW_SYNC_US)
        buffer_printf(into, "its disk needs %.0f ms for a sync", us / 1000);
    else if (now->last_log_index > now->applied_index && waiting > now->lag_entries / 2)
        buffer_printf(into, "it has received the entries, but not applied them yet");
    else
        buffer_printf(into, "it is still receiving the entries");
    buffer_printf(into, "\"");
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
        put_number(into, "unreachable_since_ms", now->time_ms);
    }
    buffer_printf(into, ",");
    json_append_bytes(into, "version", (const uint8_t *)now->version, strlen(now->version));
    put_number(into, "lag_entries", entries);
    put_number(into, "lag_ms", entries ? ms : 0);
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
    buffer_printf(into, "%s{", server ? "," : "");
    json_append_bytes(into, "id", (const uint8_t *)each->id, strlen(each->id));
    buffer_printf(into, ",");
    json_append_bytes(into, "address", (const uint8_t *)each->raft_address,
                      strlen(each->raft_address));
    buffer_printf(into, ",");
    json_append_bytes(into, "http_url", (const uint8_t *)each->http_url, strlen(each->http_url));
    buffer_printf(into, ",\"suffrage\":\"%s\",\"is_leader\":%s,\"reachable\":%s",
                  each->voter ? "voter" : "staging",
                  strcmp(each->id, raft->leader.id) ? "false" : "true",
                  is_reachable ? "true" : "false");
    if (!is_self && is_reachable)
        put_number(into, "round_trip_us", raft->peers[server].round_trip_us);
    if (count)
        put_newest(into, head->time_ms, raft, is_reachable, &samples[count - 1],
                   count > 1 ? &samples[count - 2] : NULL);
    if (!is_reachable)
        buffer_printf(into, ",\"lag_reason\":\"it does not answer\"");
    buffer_printf(into, ",\"conditions\":");
    nodes_append_conditions(into, head->conditions[server]);
    buffer_printf(into, ",\"samples\":[");
    for (size_t i = count > 1; i < count; i++) {
        buffer_printf(into, i > 1 ? "," : "");
        put_sample(into, &samples[i], i ? &samples[i - 1] : NULL);
    }
    buffer_printf(into, "]}");
}

void nodes_render(struct buffer *into, const struct nodes_head *head,
                  const struct raft_status *raft, const struct node_sample *samples, size_t count)
{
    buffer_printf(into, "{\"time_ms\":%llu,", (number)head->time_ms);
    json_append_bytes(into, "node_id", (const uint8_t *)raft->node_id, strlen(raft->node_id));
    buffer_printf(into, ",");
    json_append_bytes(into, "leader_id", (const uint8_t *)raft->leader.id, strlen(raft->leader.id));
    if (head->snapshot.phase) {
        buffer_printf(into, ",\"snapshot\":");
        nodes_append_snapshot(into, &head->snapshot);
    }
    buffer_printf(into, ",\"members\":[");
    for (unsigned server = 0; server < raft->servers_count; server++) {
        size_t own = 0;
        while (own < count && samples[own].server == server)
            own++;
        put_member(into, head, raft, server, samples, own);
        samples += own;
        count -= own;
    }
    buffer_printf(into, "]}\n");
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
