/* Lists what a snapshot of etcd contains beyond our limits, so that one run shows all that has to
 * change in etcd. */
#pragma once

#include "common/error.h"
#include "common/wire.h"

#include <stdio.h>

/* Further ones of a cause are only counted, and the rest of a longer name is left out. */
#define REFUSALS_LISTED_MAX 100u
#define REFUSALS_NAME_BYTES_MAX 2048u

enum refusal_cause {
    REFUSAL_KEY,
    REFUSAL_VALUE,
    REFUSAL_NO_LEASE,
    REFUSAL_TTL,
    REFUSAL_LEASE_KEYS,
    REFUSAL_LEASES,
    REFUSAL_USER,
    REFUSAL_ROLE,
    REFUSAL_CAUSES
};

/* Zero-initialised, it is empty. */
struct refusals {
    uint64_t total, counts[REFUSAL_CAUSES];
    struct buffer lines[REFUSAL_CAUSES];
};

/* Appends the beginning of a name in quotes, as ASCII. */
void refusals_quote(struct buffer *into, struct bytes name, size_t bytes_max);
/* `name` is a key, a user or a role. `detail` follows it, after `number` unless that is 0. */
void refusals_add(struct refusals *refusals, enum refusal_cause cause, struct bytes name,
                  uint64_t number, const char *detail);
void refusals_add_lease(struct refusals *refusals, enum refusal_cause cause, uint64_t id,
                        uint64_t number, const char *detail);
/* Prints the list, which is ASCII. Returns 0 if it is empty, or else -EBADMSG. */
int refusals_report(const struct refusals *refusals, FILE *out, struct error *error);
void refusals_free(struct refusals *refusals);
