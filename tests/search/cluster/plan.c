#include "tests/search/cluster/plan.h"

#include "tests/search/cluster/machine/network.h"
#include "tests/search/cluster/small_limits.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

#define CLUSTER_KEY "c2ltdWxhdGVkLWNsdXN0ZXIta2V5LW9mLTMyLWJ5dGU="

struct plan plan;
struct small_limits small_limits;
static char key_path[64], members_path[64];

void plan_choose(uint64_t seed)
{
    /* Not by chance, so that any 30 seeds in a row have enough of each. */
    plan.kind = seed % 10 == 0 ? DRILLS : seed % 10 == 5 ? DISK_DRILLS : RANDOM_FAULTS;
    if (seed % 20 == 17)
        plan.kind = REPLACEMENTS;
    plan.needs_all_seeds = one_in(2);
    plan.quota_bytes =
        plan.kind == RANDOM_FAULTS && seed % 3 == 0 ? random_scale(64, 128) << 10 : 0;
    plan.aims_restarts = plan.kind == RANDOM_FAULTS && !plan.quota_bytes;
    plan.nodes = one_in(3) ? 4 + (unsigned)random_below(2) : 3;
    if (plan.kind == REPLACEMENTS)
        plan.nodes = 4 + (unsigned)(seed / 20 % 2);
    /* The drills expect one response of a node, but each process notices a hang at its own time. */
    plan.further_fronts = plan.kind == DRILLS || one_in(2) ? 0 : PROCESSES_MAX - DAEMONS;
    plan.has_key = !one_in(3);
    plan.has_tokens = plan.has_key && !one_in(4); /* without the key, no node could join */
    plan.has_users = plan.has_tokens && one_in(2);
    plan.counts_versions = !one_in(4);
    plan.has_members_file = plan.nodes > SEEDS_COUNT && plan.kind != REPLACEMENTS && one_in(2);
    plan.redirects = !plan.has_tokens && one_in(2);
    plan.election_us = one_in(2) ? SECOND : random_scale(400, 3000) * MS;
    if (plan.kind == REPLACEMENTS)
        plan.dead_us = random_scale(1000, 2000 + 5 * plan.election_us / MS) * MS;
    plan.history_bytes = one_in(4) ? random_scale(4096, 256 << 10) : 0;
    plan.history_age_us = one_in(4) ? random_scale(2, 8) * SECOND : 0;
    plan.delay_us = random_scale(100, plan.election_us / 20);
    plan.sync_us = random_scale(200, 20 * MS);
    /* Only clients/bulk.c reaches the quota. */
    plan.value_bytes = random_scale(8, plan.quota_bytes ? 1000 : 12000);
    plan.request_pause_us = random_scale(40 * MS, 600 * MS);
    plan.grpc_percent = one_in(6) ? 0 : one_in(2) ? 50 : 100;
    plan.fault_pause_us = random_scale(700 * MS, 6 * SECOND);
    small_limits.batch_records = (unsigned)random_scale(4, LIMIT_BATCH_RECORDS_MAX);
    small_limits.log_kept_entries = (unsigned)random_scale(8, LIMIT_LOG_KEPT_ENTRIES);
    if (plan.kind == DISK_DRILLS)
        small_limits.log_kept_entries = 8;
    /* Either limit may be the smaller one, so that many absent members still need a snapshot. */
    small_limits.log_kept_bytes = small_limits.log_kept_entries * 512;
    small_limits.log_memory_bytes = (unsigned)random_scale(1024, 1 << 20);
    small_limits.snapshot_chunk_bytes = (unsigned)random_scale(4096, 256 << 10);
    small_limits.recent_changes = 8u << random_below(10);
    small_limits.watch_cache_chunks = (unsigned)random_scale(2, 256);
    small_limits.scan_chunk_records = (unsigned)random_scale(2, plan.aims_restarts ? 12 : 64);
    small_limits.txn_read_bytes = (unsigned)random_scale(256, LIMIT_TXN_READ_BYTES_MAX);
    small_limits.range_kept_bytes =
        (unsigned)random_scale(256, plan.aims_restarts ? 1024 : 64 << 10);
    small_limits.memtable_from_bytes =
        one_in(3) ? UINT32_MAX : (unsigned)random_scale(1024, 256 << 10);
    small_limits.spare_pages = (unsigned)random_scale(2, 64);
    /* With few, most checkpoints truncate the file, and entries wait for those. */
    small_limits.grow_pages = seed % 5 == 1 ? (unsigned)random_scale(8, 32) : 256;
    small_limits.memory_bytes_per_slot = LIMIT_BUS_MEMORY_BYTES_PER_SLOT / 2 << random_below(3);
    small_limits.slot_bytes = 4096u << random_below(6);
    small_limits.slot_body_bytes = one_in(6) ? UINT32_MAX : (unsigned)random_scale(8, 256);
    small_limits.slots_idle_ms = (unsigned)random_scale(100, LIMIT_BUS_SLOTS_IDLE_MS);
    trace("plan",
          "%u nodes; link %lu us, sync %lu us; values of %lu bytes; batches of %u, log of %u",
          plan.nodes, plan.delay_us, plan.sync_us, plan.value_bytes, small_limits.batch_records,
          small_limits.log_kept_entries);
}

static FILE *create(const char *path)
{
    FILE *file = fopen(path, "w");
    REQUIRE(file && !chmod(path, 0600), "cannot create %s", path);
    return file;
}

/* The log shows the settings without paths, which differ between runs. */
__attribute__((format(printf, 2, 3))) static void set(FILE *file, const char *format, ...)
{
    char line[160];
    va_list values;
    va_start(values, format);
    vsnprintf(line, sizeof(line), format, values);
    va_end(values);
    fprintf(file, "%s\n", line);
    if (!strchr(line, '/'))
        trace("config", "%s", line);
}

void plan_write_config(unsigned node, const char *id)
{
    FILE *file = create(machines[node].config_path);
    set(file, "node_id: %s", id);
    set(file, "data_dir: %s", machines[node].disk.folder);
    set(file, "raft_addr: 127.0.0.1:700%u", node);
    set(file, "http_addr: 127.0.0.1:800%u", node);
    set(file, "etcd_addr: 127.0.0.1:900%u", node);
    /* The first machines may all be gone when a replacement starts. */
    set(file, "seeds: [http://127.0.0.1:8000, http://127.0.0.1:8001, http://127.0.0.1:8002%s]",
        plan.kind == REPLACEMENTS && plan.nodes == 5 ? ", http://127.0.0.1:8003" : "");
    if (!plan.needs_all_seeds)
        set(file, "bootstrap_quorum: majority");
    if (plan.quota_bytes)
        set(file, "quota: %lu", plan.quota_bytes);
    set(file, "http_processes: %u", machine_count_processes(&machines[node], HTTPD));
    set(file, "etcd_processes: %u", machine_count_processes(&machines[node], ETCDD));
    set(file, "etcd_progress_interval: 2s");
    set(file, "scrub_interval: 20s");
    set(file, "follower_mode: %s", plan.redirects ? "redirect" : "forward");
    set(file, "election_timeout: %lums", plan.election_us / MS);
    set(file, "heartbeat_interval: %lums", plan.election_us / MS / 10);
    if (plan.has_key)
        set(file, "cluster_key_file: %s", key_path);
    if (plan.has_members_file)
        set(file, "members_file: %s", members_path);
    if (plan.dead_us)
        set(file, "remove_dead_after: %lums", plan.dead_us / MS);
    if (plan.history_bytes)
        set(file, "history: %lu", plan.history_bytes);
    if (plan.history_age_us)
        set(file, "history_max_age: %lus", plan.history_age_us / SECOND);
    fclose(file);
}

void plan_configure(const char *folder)
{
    snprintf(key_path, sizeof(key_path), "%s/key", folder);
    snprintf(members_path, sizeof(members_path), "%s/members", folder);
    FILE *key = create(key_path), *members = create(members_path);
    fputs(CLUSTER_KEY "\n", key);
    for (unsigned i = 0; i < plan.nodes; i++) {
        fprintf(members, "n%u\n", i);
        snprintf(machines[i].config_path, sizeof(machines[i].config_path), "%s/n%u.yaml", folder,
                 i);
        machines[i].disk = (struct disk){.free_bytes = DISK_BYTES, .sync_us = plan.sync_us};
        if (plan.kind == RANDOM_FAULTS && one_in(5))
            machines[i].pages_per_miss = (unsigned)random_scale(2, 16);
        machines[i].processes_count = DAEMONS + (unsigned)random_below(plan.further_fronts + 1);
    }
    fclose(key);
    fclose(members);
    for (unsigned from = 0; from <= NODES_MAX; from++)
        for (unsigned to = 0; to <= NODES_MAX; to++)
            links[from][to] = from == to ? (struct link){20, 1 << 20}
                              : from == NODES_MAX || to == NODES_MAX
                                  ? (struct link){300, 100 << 10}
                                  : (struct link){plan.delay_us, 10 << 10};
}
