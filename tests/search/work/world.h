/* A store in which everything that a command can multiply is at its limit, or as near to it as a few
 * seconds allow. The keys are in groups, and each client may write all of them. */
#pragma once

#include "common/limits.h"
#include "storaged/store/store.h"

enum group {
    GROUP_FULL_LEASE, /* one lease with space for one more transaction, and keys under two prefixes */
    GROUP_LEASES,     /* a lease for each operation of a transaction, with interleaved keys */
    GROUP_LONG_KEYS, /* of the greatest length, in one lease */
    GROUP_LARGE_VALUES,
    GROUPS_COUNT,
};

enum client {
    CLIENT_ADMIN,
    CLIENT_TOKEN,           /* with the most and the longest prefixes; it owns the leases */
    CLIENT_TWO_PREFIXES,    /* this one and the next ones are users */
    CLIENT_SINGLE_KEYS,     /* a permission for each key with a lease */
    CLIENT_ALL_PERMISSIONS, /* as many as the cluster may have */
    CLIENTS_COUNT,
};

/* Ids that clients have chosen, without a gap from the one that the next entry would get. */
#define WORLD_CHOSEN_IDS 20000u

struct world {
    struct store *store;
    uint64_t numbers[CLIENTS_COUNT];
};

struct key {
    uint8_t bytes[LIMIT_KEY_BYTES_CAP + 1];
    size_t length;
};

/* Creates the store in the current folder. `long_keys` is the size of that group. */
void world_create(struct world *world, bool has_memtable, uint32_t long_keys);
uint32_t world_keys(enum group group);
/* Keys are in the order of their numbers. The one after the last ends the group. */
struct key world_key(enum group group, uint32_t number);
uint64_t world_lease(enum group group, uint32_t number);
