/* Reads the JSON of a transaction (transaction.h) strictly. Errors name the list, the index and the
 * operation, as in "then[2].put: missing value". */
#pragma once

#include "common/buffer.h"
#include "common/config/config.h"
#include "httpd/http/problem.h"
#include "proto/commands/txn.h"

struct transaction {
    struct buffer compares;     /* of struct txn_compare */
    struct buffer thens, elses; /* of struct txn_operation */
    struct txn_lists lists;     /* points into the three buffers and into the body */
    bool has_puts, has_gets;
};

/* Decodes strings in place in `body`, which must exist as long as the lists are used. Returns 0, or
 * the status in `problem`. In both cases, the caller calls transaction_free_lists. */
int transaction_read(uint8_t *body, size_t body_bytes, const struct config *config,
                     struct transaction *ret_transaction, struct problem *problem);
void transaction_free_lists(struct transaction *transaction);
