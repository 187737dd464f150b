#include "proto/reads/lease_list.h"

#include "proto/format_table.h"

/* The members of a lease_list in a struct that is one, or contains one. */
#define LEASE_LIST(type, in)                                                                       \
    MEMBER(type, in is_of_locks), MEMBER_FROM_TO(type, in count_max, 1, LEASE_LIST_MAX),           \
        MEMBER(type, in after_lease), COPY(type, in prefix), COPY(type, in after)

const struct format lease_list_format = {sizeof(struct lease_list),
                                         MEMBERS(LEASE_LIST(lease_list, ))};

const struct format lease_list_use_format = {sizeof(struct lease_list_use),
                                             MEMBERS(MEMBER(lease_list_use, leadership),
                                                     MEMBER(lease_list_use, index_min),
                                                     LEASE_LIST(lease_list_use, list.))};

const struct format token_times_use_format = {
    sizeof(struct lease_list_use),
    MEMBERS(MEMBER(lease_list_use, leadership), MEMBER(lease_list_use, index_min))};

static const struct format listed_format = {
    sizeof(struct listed_lease),
    MEMBERS(MEMBER(listed_lease, id), MEMBER(listed_lease, ttl_ms),
            MEMBER(listed_lease, remaining_ms), MEMBER(listed_lease, fence),
            MEMBER(listed_lease, keys_count),
            BLOB(listed_lease, lock, 0, LIMIT_LOCK_NAME_BYTES_MAX),
            BLOB(listed_lease, client, 0, LIMIT_LOCK_CLIENT_BYTES_MAX))};

const struct format lease_listed_format = {
    sizeof(struct lease_listed_head),
    MEMBERS(MEMBER(lease_listed_head, status), MEMBER(lease_listed_head, more)),
    .record = &listed_format};
