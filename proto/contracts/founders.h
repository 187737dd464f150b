/* The members with which a cluster begins after a move from etcd. conure-launch writes this struct to a
 * file for conure-raftd --begin-cluster --founders. Both are of one release, and each founder gets the
 * same file. */
#pragma once

#include "common/limits.h"

#include <stdint.h>

struct founder {
    uint64_t number; /* raftd/disk/identity.h */
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char raft_address[LIMIT_ADDRESS_BYTES_MAX], http_url[LIMIT_URL_BYTES_MAX];
};

struct founders {
    uint8_t cluster_id[16];
    uint32_t count; /* all of them vote */
    struct founder list[LIMIT_SEEDS_MAX];
};
