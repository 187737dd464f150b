/* The settings of one run, which its seed chooses. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define SEEDS_COUNT 3u /* the first nodes */

extern struct plan {
    enum { RANDOM_FAULTS, DRILLS, DISK_DRILLS, REPLACEMENTS } kind;
    unsigned nodes;
    unsigned further_fronts; /* at most on each node, besides one httpd and one etcdd */
    bool has_key, has_tokens, has_members_file, redirects, needs_all_seeds;
    bool has_users;       /* etcd's auth is enabled, too */
    bool counts_versions; /* etcd writes before the clients do, so each key's lineage is known */
    bool aims_restarts;
    uint64_t quota_bytes; /* 0: none */
    uint64_t election_us;
    uint64_t dead_us;                       /* remove_dead_after; 0: not set */
    uint64_t history_bytes, history_age_us; /* 0: the default */
    uint64_t delay_us, sync_us;             /* of a sound link and disk */
    uint64_t value_bytes;                   /* at most */
    unsigned grpc_percent;                  /* of the requests to etcd's API */
    uint64_t request_pause_us, fault_pause_us;
} plan;

void plan_choose(uint64_t seed);
/* Applies the plan to the machines, and writes their configuration into the folder. */
void plan_configure(const char *folder);
/* The file of one node. It names the data directory, so write it again for a new one. */
void plan_write_config(unsigned node, const char *id);
