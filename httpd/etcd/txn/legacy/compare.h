/* The comparisons of transactions. storaged makes those that are in the command TXN (proto/commands/txn.h) when
 * it applies the command. For the others, etcdd reads the keys first, and the command requires that they
 * still have the revisions that it has seen. */
#pragma once

#include "httpd/etcd/codec/messages.h"
#include "proto/commands/txn.h"

/* false: storaged cannot make this comparison. */
bool compare_translate(const struct etcd_compare *compare, struct txn_compare *ret_compare);
/* Whether it holds for this record, which is NULL if the key does not exist. */
bool compare_holds(const struct etcd_compare *compare, const struct etcd_key_value *record);
