/* Transactions: conditions, and two lists of operations. If all conditions hold, the first list is
 * carried out, otherwise the second, as one entry. Owner: storaged.
 *
 * Everything that can refuse the transaction is checked before the first change. After that, only a
 * damaged page can stop it. The process then exits without another checkpoint, so the incomplete
 * change never reaches the disk (store_apply). */
#pragma once

#include "storaged/store/context.h"

/* The result is in the answer of the context, even if the command is invalid. */
apply_fn transaction_apply;
