/* The first records of a range in an order other than that of the keys. It is given all records, and keeps
 * as many as are wanted and fit into ETCD_SORT_WINDOW_BYTES. Zeroed, with its `range`, it is empty. */
#pragma once

#include "httpd/etcd/codec/messages.h"

struct window {
    const struct etcd_range_request *range; /* has the order */
    struct etcd_key_value *records;
    size_t count, capacity, bytes;
    size_t cut; /* records after the first so many were left out; 0: none were */
};

/* Records that are equal in this order follow that of their keys, as with etcd. */
int window_compare(const struct window *window, const struct etcd_key_value *a,
                   const struct etcd_key_value *b);
/* Sorts records that are in no window. */
void records_sort(const struct etcd_range_request *range, struct etcd_key_value *records,
                  size_t count);
/* Copies the record. Its value may have only a length. */
void window_add(struct window *window, const struct etcd_key_value *record, uint64_t wanted);
/* After the last record. */
void window_sort(struct window *window, uint64_t wanted);
void window_clear(struct window *window);

/* A copy that owns its key and value. */
struct etcd_key_value record_copy(const struct etcd_key_value *record);
void record_free(struct etcd_key_value *record);
