/* The records in etcd's buckets (README.md). Most values are flat protobuf messages, which are
 * handled here as arrays that are indexed by the field number. */
#pragma once

#include "common/limits.h"
#include "common/sorter.h"
#include "common/wire.h"

#include <string.h>

#define BUCKET_KEYS "key"
#define BUCKET_LEASES "lease"
#define BUCKET_META "meta"
#define BUCKET_AUTH "auth"
#define BUCKET_USERS "authUsers"
#define BUCKET_ROLES "authRoles"
#define BUCKET_LEASE_OWNERS "conuredbLeaseOwners"
#define BUCKET_TOKEN_LEASES "conuredbTokenLeases"
#define BUCKET_TOKENS "conuredbTokens"

#define META_VOTERS "confState"
#define META_COMPACTED "finishedCompactRev"
#define META_COMPACTING "scheduledCompactRev"
#define AUTH_ENABLED "authEnabled"
#define AUTH_REVISION "authRevision"

/* u64 revision, '_', u64 number of the change within it; big-endian. A 't' follows for a delete. */
#define REVISION_KEY_BYTES 17u

enum { KV_KEY = 1, KV_CREATED, KV_REVISION, KV_VERSION, KV_VALUE, KV_LEASE };
/* In seconds. The last field is ours: unless etcd runs with lease checkpoints, it would renew a lease
 * only by its LEASE_FIELD_REMAINING for ever. */
enum { LEASE_FIELD_ID = 1, LEASE_FIELD_TTL, LEASE_FIELD_REMAINING, LEASE_FIELD_OWN_REMAINING = 15 };

#define FIELDS_COUNT 16u

/* A number or bytes. If both are zero, the field is absent. */
struct field_value {
    uint64_t number;
    struct bytes bytes;
};

/* Big-endian. */
uint64_t records_load_number(const uint8_t *at);
void records_store_number(uint8_t *at, uint64_t number);

/* Returns the number of the next field, or 0 at the end and if it is invalid. */
uint64_t records_next_field(struct wire_reader *reader, struct field_value *ret_value);
/* Keeps the last value of a repeated field. Returns false if the message is invalid. */
bool records_decode(struct bytes message, struct field_value fields[FIELDS_COUNT]);
/* Appends a field with bytes, even if they are empty. */
void records_put_bytes(struct buffer *into, unsigned field, struct bytes bytes);
/* Replaces the content of `into`. Where bytes are NULL, only their space is reserved. */
void records_encode(struct buffer *into, const struct field_value fields[FIELDS_COUNT]);

/* etcd orders its records by revision, and conure.db by key. The runs are small, so that no call takes more than a
 * few milliseconds, and they leave the space that the store may need. */
static inline struct sorter *records_new_sorter(const char *directory)
{
    return sorter_new(directory, (struct sorter_limits){1u << 20, LIMIT_DISK_HISTORY_BYTES});
}
