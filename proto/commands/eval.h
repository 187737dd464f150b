/* Transactions with etcd's semantics, which storaged evaluates completely (storaged/store/eval.h).
 * One with writes is the command EVAL. A read-only one is the same command within the call EVALUATE.
 * Both have the same result.
 *
 * Nested transactions are flattened into one list of items, in the order of their text. The Nth
 * EVAL_BEGIN opens the branches eval_then(N) and eval_else(N); branch 0 is always taken. An item counts
 * only if its branch is taken. Compares are the first items of a `then` branch, and one that fails
 * switches to the `else` branch. They see the state before the transaction, whereas each operation
 * sees the writes before it.
 *
 * The result has one outcome for each EVAL_BEGIN and each operation that counts. It contains records
 * up to `records_bytes_max`. The front end reads the others, and those of earlier revisions, from its
 * own storaged (`entry` in scan.h). */
#pragma once

#include "common/limits.h"
#include "proto/commands/command.h"
#include "proto/reads/scan.h"

/* The outermost EVAL_BEGIN, and LIMIT_TXN_OPERATIONS_MAX compares and other items. */
#define EVAL_ITEMS_MAX (1 + 2 * LIMIT_TXN_OPERATIONS_MAX)
#define EVAL_BRANCHES_MAX (3 + 2 * LIMIT_TXN_OPERATIONS_MAX)
/* Leaves space for the commands that wrap it (PROPOSE_BLOB_BYTES_MAX). */
#define EVAL_BYTES_MAX (LIMIT_VALUE_BYTES_CAP + 3584u)

static inline uint16_t eval_then(unsigned begin)
{
    return (uint16_t)(2 * begin + 1);
}

static inline uint16_t eval_else(unsigned begin)
{
    return (uint16_t)(2 * begin + 2);
}

enum eval_kind { EVAL_BEGIN = 1, EVAL_COMPARE, EVAL_RANGE, EVAL_PUT, EVAL_DELETE };

enum eval_flags {
    EVAL_HAS_END = 1,     /* all keys from `key` to `end` (exclusive; empty: to the last one) */
    EVAL_PREVIOUS = 2,    /* a write returns the records that it replaces */
    EVAL_KEEP_VALUE = 4,  /* of a put; the key must exist */
    EVAL_KEEP_LEASE = 8,  /* the same */
    EVAL_REVERSE = 16,    /* of a range, as in scan.h */
    EVAL_KEYS_ONLY = 32,  /* the same */
    EVAL_COUNT_ONLY = 64, /* the same */
};
#define EVAL_FLAGS_MAX 127u

/* A compare holds if all its keys are in one of its `orders`. Without keys, the numbers are 0, and a
 * compare of values fails. */
enum eval_target { EVAL_ZERO, EVAL_VERSION, EVAL_CREATED, EVAL_MODIFIED, EVAL_LEASE, EVAL_VALUE };
enum eval_order { EVAL_LESS = 1, EVAL_EQUAL = 2, EVAL_GREATER = 4, EVAL_ANY_ORDER = 7 };

struct eval_item {
    uint8_t kind, flags;
    uint16_t branch;
    uint8_t target, orders; /* of a compare */
    /* Of a compare, the operand, which is signed. Of a put, the lease. Of a range, the revision; 0: the
     * present state. */
    uint64_t number;
    uint64_t keys_max; /* that a range returns; 0: all */
    const uint8_t *key, *end, *value;
    size_t key_bytes, end_bytes, value_bytes;
};
extern const struct format eval_item_format;

struct eval_head {
    uint64_t front;  /* the boot epoch in the HELLO of the sender; 0: no node keeps views */
    uint64_t ticket; /* a number by which it asks for these views */
    uint64_t oldest; /* earlier revisions count as compacted, because its node lacks them */
    uint32_t records_bytes_max;
};

/* Appends the beginning of the command. `count` calls of eval_put_item follow. */
void eval_put_head(struct buffer *into, const struct eval_head *head, uint32_t count);
void eval_put_item(struct buffer *into, const struct eval_item *item);

/* A command that has been checked. */
struct eval {
    struct eval_head head;
    struct message_list items;
    bool has_writes; /* in any branch */
};
/* Returns 0 or -EPROTO. Everything points into `bytes`. */
int eval_decode(const uint8_t *bytes, size_t length, struct eval *ret_eval);
bool eval_next(struct message_list *items, struct eval_item *ret_item);

static inline bool eval_is_write(const struct eval_item *item)
{
    return item->kind == EVAL_PUT || item->kind == EVAL_DELETE;
}

/* Sizes without records. */
#define EVAL_RESULT_HEAD_BYTES 24u
#define EVAL_OUTCOME_BYTES 12u

struct eval_result {
    /* Except with OK, nothing was changed, and there are no outcomes. NOT_FOUND: a put cannot keep what
     * does not exist. GAP, REFUSED: a revision is compacted, or in the future. TOO_LARGE, NO_LEASE,
     * FORBIDDEN: as in txn.h. EVALUATE also has AGAIN, TIMEOUT and DAMAGED. */
    uint16_t status;
    uint8_t exceeded;       /* enum key_limit */
    bool compares_too_much; /* LIMIT_TXN_COMPARED_KEYS_MAX */
    uint64_t entry;         /* the index of the command; for EVALUATE, that of the next entry */
    uint64_t oldest;        /* for the head of the command */
};
struct eval_outcome {
    uint32_t count;   /* of changed keys. EVAL_BEGIN: 1 if its compares hold */
    uint32_t changes; /* its records are those after so many changes of the entry */
    /* An eval_chunk; empty: the records are not included. */
    const uint8_t *chunk;
    size_t chunk_bytes;
};
LIST_FORMAT(eval_result, eval_result, eval_outcome)
/* The only chunk of a scan with lineage and SCAN_COUNT_ALL. Unlike SCAN_CHUNK, it is frozen. */
LIST_FORMAT(eval_chunk, scan_chunk_head, scan_record)
