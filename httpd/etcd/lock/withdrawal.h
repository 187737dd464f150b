/* Deletes the key of a Lock or Campaign that has ended without success, unless a later call has written
 * it again (campaign.h).
 *
 *   [the write is repeated] --its revision--> the key is deleted if it still has this revision
 *
 * If the call has not learned the result of its write, the write is sent again with the same idempotency
 * key. That either returns the result, or applies the write now and makes the first attempt harmless.
 * Both steps are retried while the cluster is unavailable. The key stays until its lease ends if that
 * lasts too long, or if this process ends meanwhile. */
#pragma once

#include "httpd/backend/front_state.h"

/* `revision`: at which the request has written the key. 0: its write, an EVAL with an idempotency key
 * that puts the key if its compares hold, is in doubt. The request may end afterwards. */
void withdrawal_begin(const struct request *request, struct bytes key, uint64_t revision);
/* The front end is closed. */
void withdrawals_free(struct front *front);
