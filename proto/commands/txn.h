/* Transactions are commands for several keys.
 *
 * The operations of a list are carried out in order, and each one sees the changes of the previous
 * ones. Either all of them are applied or none.
 *
 * The status of the result is OK, regardless of the comparisons; TOO_LARGE, if the values of
 * TXN_GET exceed the largest size of the result, or if TXN_DELETE_RANGE would delete more keys
 * than the key budget allows (key_budget.h); NO_LEASE,
 * if a lease does not exist or has too many keys; LEASES_FULL; or BAD_REQUEST. Except with OK,
 * nothing is changed.
 *
 * A transaction with a TXN_INCREMENT is the command TXN_WITH_INCREMENTS, which has no TXN_DELETE_RANGE. Its
 * status is REFUSED if an increment fails. The only record of that result then has the position of the
 * increment in its list as `revision`, and as `value` the counter that would overflow, if it is one. */
#pragma once

#include "common/buffer.h"
#include "common/limits.h"
#include "common/wire.h"
#include "proto/commands/command.h"

#include <stdbool.h>
#include <stdint.h>

enum txn_compare_kind {
    TXN_EXISTS = 1,
    TXN_ABSENT = 2,
    TXN_REVISION = 3, /* the key has this revision; 0: it does not exist */
    TXN_VALUE = 4,    /* the key exists and has this value */
};

struct txn_compare {
    uint8_t kind;
    uint64_t revision;
    const uint8_t *key, *value;
    size_t key_bytes, value_bytes;
};

enum txn_operation_kind {
    TXN_PUT = 1,
    TXN_DELETE = 2,
    TXN_GET = 3,
    TXN_DELETE_RANGE = 4, /* from `key` to `value` (exclusive); empty: from the first, to the end */
    /* Only in the encoded command: `struct txn_operation` has TXN_PUT and the lease. */
    TXN_PUT_WITH_LEASE = 5,
    /* Adds the amount in `value` to the counter (common/counter.h), which is 0 if the key does not exist. Only then
     * does `lease.ttl_ms` apply; an existing key keeps its lease. */
    TXN_INCREMENT = 6,
};

struct txn_operation {
    uint8_t kind;
    const uint8_t *key, *value;
    size_t key_bytes, value_bytes;
    struct key_lease lease;
};

/* Longer commands and results are invalid. */
#define TXN_BYTES_MAX (LIMIT_VALUE_BYTES_CAP + 4096u)
#define TXN_RESULT_BYTES_MAX (LIMIT_VALUE_BYTES_CAP + 4096u)

/* Sizes without keys and values. */
#define TXN_HEAD_BYTES 17u
#define TXN_COMPARE_BYTES 17u
#define TXN_OPERATION_BYTES 9u
#define TXN_LEASE_BYTES 16u
#define TXN_RESULT_HEAD_BYTES 15u
#define TXN_RESULT_RECORD_BYTES 18u

/* The command: its largest result, and three lists, each with the number of its records. */
struct txn_lists {
    const struct txn_compare *compares;
    const struct txn_operation *thens, *elses; /* if all comparisons are true, or not */
    uint32_t compares_count, thens_count, elses_count;
    uint32_t result_bytes_max;
};
/* COMMAND_TXN or COMMAND_TXN_WITH_INCREMENTS. */
enum command_operation txn_operation_of(const struct txn_lists *lists);
void txn_encode(struct buffer *into, const struct txn_lists *lists);

/* A command that has been checked. */
struct txn {
    uint8_t operation; /* as in txn_operation_of */
    uint32_t result_bytes_max;
    struct message_list compares, thens, elses;
};
/* Returns 0 or -EPROTO. Everything points into `bytes`. */
int txn_decode(const uint8_t *bytes, size_t length, struct txn *ret_txn);
bool txn_compare_next(struct message_list *list, struct txn_compare *ret_compare);
bool txn_operation_next(struct message_list *list, struct txn_operation *ret_operation);

struct txn_result_head {
    uint16_t status;
    uint64_t index; /* of the entry */
    bool succeeded; /* all comparisons were true */
};
struct txn_result_record {
    uint8_t kind;
    uint64_t revision; /* of a TXN_DELETE_RANGE, the number of keys that it deleted */
    bool existed;
    const uint8_t *key, *value; /* both for TXN_GET, and the new value for TXN_INCREMENT */
    size_t key_bytes, value_bytes;
};
LIST_FORMAT(txn_result, txn_result_head, txn_result_record)
