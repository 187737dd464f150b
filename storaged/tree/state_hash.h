/* The state hash, by which nodes with the same applied index compare their data (invariant 11).
 * Owner: storaged.
 *
 * It is the sum modulo 2^128 over all records of XXH3-128 of { u32 key bytes, u32 value bytes,
 * u64 revision, key, and the value, or the XXH3-64 of an overflow value }. Because it is a sum, a
 * write changes it in constant time, and the order of the keys does not matter.
 *
 * An origin counts as the system record that would contain it (origin.h). So the hash is the same
 * wherever a node stores it, and each node can migrate at its own pace. */
#pragma once

#include "storaged/tree/record.h"

#define STATE_HASH_BYTES 16u

void state_hash_add(uint8_t hash[STATE_HASH_BYTES], const struct tree_record *record);
void state_hash_subtract(uint8_t hash[STATE_HASH_BYTES], const struct tree_record *record);
