#include "tests/release/upgrade/upgrade_status.h"

#include <check.h>
#include <regex.h>
#include <stdio.h>
#include <string.h>

#define NODES 3u

/* Something from each part of the status of raftd and storaged, and how often it appears. */
static const struct {
    bool is_etcd;
    const char *target, *pattern;
    unsigned count;
} status_parts[] = {
    {false, "/status", "\"state_hash\":\"0*[1-9a-f]", 1},
    {false, "/status", "\"backup_revision\":[1-9]", 1},
    {false, "/raft/config", "\"connected\":true", NODES - 1},
    {false, "/nodes", "\"reachable\":true", NODES},
    {false, "/readyz?verbose", "^\\[\\+\\] (raftd|storaged) ok", 2},
    {false, "/metrics", "^conure_daemon_memory_bytes.daemon=\"(raftd|storaged)\". [1-9]", 2},
    {false, "/metrics", "^conure_(store_history_limit_bytes|backup_last_index) [1-9]", 2},
    {true, "/health", "\"health\":\"true\"", 1},
    {true, "/readyz", "^ok", 1},
    {true, "/metrics", "^etcd_server_leader_changes_seen_total [1-9]", 1},
    {true, "/metrics", "^etcd_disk_wal_fsync_duration_seconds_count [1-9]", 1},
    {true, "/metrics", "^etcd_network_peer_sent_bytes_total", NODES - 1},
    {true, "/metrics", "^etcd_network_peer_(sent|received)_bytes_total[^ ]* [1-9]",
     2 * (NODES - 1)},
    {true, "/metrics", "^etcd_network_peer_round_trip_time_seconds_count[^ ]* [1-9]", NODES - 1},
    {true, "/metrics", "^process_cpu_seconds_total.daemon=\"(raftd|storaged)\". [0.]*[1-9]", 2},
};

static bool shows_status_part(const struct node *node, unsigned part)
{
    struct client *client =
        client_new(status_parts[part].is_etcd ? node->etcd_url : node->url, CLUSTER_SETTLE_MS);
    struct answer answer = client_do(client, "GET", status_parts[part].target, NULL, 0, NULL);
    unsigned count = 0;
    regex_t pattern;
    regmatch_t match;
    ck_assert_int_eq(regcomp(&pattern, status_parts[part].pattern, REG_EXTENDED | REG_NEWLINE), 0);
    for (const char *at = answer.body; answer.status == 200 && !regexec(&pattern, at, 1, &match, 0);
         at += match.rm_eo)
        count++;
    regfree(&pattern);
    client_free(client);
    return count == status_parts[part].count;
}

/* With their ids and client URLs, which only the traits of the members have. */
static void copy_members(const struct node *node, char *into, size_t into_bytes)
{
    struct client *client = client_new(node->etcd_url, CLUSTER_SETTLE_MS);
    struct answer answer = client_do(client, "POST", "/v3/cluster/member/list", "{}", 2, NULL);
    const char *members = answer.status == 200 ? strstr(answer.body, "\"members\"") : NULL;
    snprintf(into, into_bytes, "%s", members ? members : "");
    client_free(client);
}

static bool lists_same_members(const struct node *node, const struct node *other)
{
    char members[2048], expected[2048];
    copy_members(node, members, sizeof(members));
    copy_members(other, expected, sizeof(expected));
    return expected[0] && !strcmp(members, expected);
}

void status_pages_check(struct cluster *cluster)
{
    const struct node *node = &cluster->nodes[0];
    for (unsigned i = 0; i < sizeof(status_parts) / sizeof(*status_parts); i++)
        WAIT_OR_FAIL(shows_status_part(node, i), node_pause(), CLUSTER_SETTLE_MS,
                     cluster_fail(cluster, __FILE__, __LINE__, status_parts[i].pattern));
    CLUSTER_WAIT(cluster, lists_same_members(node, &cluster->nodes[1]), CLUSTER_SETTLE_MS);
}
