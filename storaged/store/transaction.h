/* Transactions: conditions, and two lists of operations. If all conditions hold, the first list is
 * carried out, otherwise the second, as one entry. Owner: storaged.
 *
 * Everything that can refuse the transaction is checked before the first change. After that, only a
 * damaged page can stop it. The process then exits without another checkpoint, so the incomplete
 * change never reaches the disk (store_apply). */
#pragma once

#include "storaged/store/store.h"

/* `bytes` is the command. Puts the result (proto/commands/txn.h) into ret_answer in any case. The
 * transaction is refused if its result is larger than `result_bytes_max`. Errors as in store_apply. */
int transaction_apply(struct store *store, uint64_t index, struct bytes bytes,
                      uint32_t result_bytes_max, struct buffer *ret_answer);
