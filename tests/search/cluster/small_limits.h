/* Precedes the sources that meson.build compiles again, so that a few thousand writes need several batches,
 * segments and snapshots. Each seed chooses its own values (plan.c). */
#pragma once

#include "common/limits.h"

extern struct small_limits {
    unsigned batch_records, log_kept_entries, log_kept_bytes, log_memory_bytes;
    unsigned snapshot_chunk_bytes, recent_changes, watch_cache_chunks;
    unsigned scan_chunk_records, memtable_from_bytes, spare_pages, grow_pages;
    unsigned txn_read_bytes, range_kept_bytes;
    unsigned memory_bytes_per_slot, slot_bytes, slot_body_bytes, slots_idle_ms;
} small_limits;

#if defined(SMALL_RAFTD)
#include "raftd/disk/segment.h"
#undef SEGMENT_BYTES
#define SEGMENT_BYTES (64u << 10)
#undef LIMIT_BATCH_RECORDS_MAX
#define LIMIT_BATCH_RECORDS_MAX small_limits.batch_records
#undef LIMIT_LOG_KEPT_ENTRIES
#define LIMIT_LOG_KEPT_ENTRIES small_limits.log_kept_entries
#undef LIMIT_LOG_KEPT_BYTES
#define LIMIT_LOG_KEPT_BYTES small_limits.log_kept_bytes
#undef LIMIT_LOG_MEMORY_BYTES
#define LIMIT_LOG_MEMORY_BYTES small_limits.log_memory_bytes

#elif defined(SMALL_STORAGED)
#include "storaged/history/recent.h"
#include "storaged/serve/downloads.h"
#include "storaged/store/store.h"
#include "storaged/tree/compact.h"
#include "storaged/tree/pager_private.h"
#undef LIMIT_SCAN_CHUNK_RECORDS_MAX
#define LIMIT_SCAN_CHUNK_RECORDS_MAX small_limits.scan_chunk_records
#undef STORE_MEMTABLE_FROM_BYTES
#define STORE_MEMTABLE_FROM_BYTES small_limits.memtable_from_bytes
#undef COMPACT_SPARE_PAGES_MIN
#define COMPACT_SPARE_PAGES_MIN small_limits.spare_pages
#undef PAGER_GROW_PAGES_MIN
#define PAGER_GROW_PAGES_MIN small_limits.grow_pages
#undef HISTORY_CHANGES_MAX
#define HISTORY_CHANGES_MAX small_limits.recent_changes
#undef DOWNLOADS_CHUNK_BYTES
#define DOWNLOADS_CHUNK_BYTES small_limits.snapshot_chunk_bytes

#elif defined(SMALL_SLOTS)
#undef LIMIT_BUS_MEMORY_BYTES_PER_SLOT
#define LIMIT_BUS_MEMORY_BYTES_PER_SLOT small_limits.memory_bytes_per_slot
#undef LIMIT_BUS_SLOT_BYTES
#define LIMIT_BUS_SLOT_BYTES small_limits.slot_bytes
#undef LIMIT_BUS_SLOT_BODY_BYTES_MIN
#define LIMIT_BUS_SLOT_BODY_BYTES_MIN small_limits.slot_body_bytes
#undef LIMIT_BUS_SLOTS_IDLE_MS
#define LIMIT_BUS_SLOTS_IDLE_MS small_limits.slots_idle_ms

#elif defined(SMALL_HTTPD) || defined(SMALL_ETCDD)
#include "httpd/http/limits.h"
#undef HTTPD_WATCH_CACHE_CHUNKS_MAX
#define HTTPD_WATCH_CACHE_CHUNKS_MAX small_limits.watch_cache_chunks
#undef LIMIT_TXN_READ_BYTES_MAX
#define LIMIT_TXN_READ_BYTES_MAX small_limits.txn_read_bytes
#undef ETCD_RANGE_KEPT_BYTES_SOFT
#define ETCD_RANGE_KEPT_BYTES_SOFT small_limits.range_kept_bytes
#undef LIMIT_SCAN_CHUNK_BYTES_SOFT /* how far a range reads ahead of its client */
#define LIMIT_SCAN_CHUNK_BYTES_SOFT (small_limits.range_kept_bytes / 16)
#undef HTTPD_RESPONSE_SMALL_BYTES
#define HTTPD_RESPONSE_SMALL_BYTES 256u
#undef ETCD_SORT_WINDOW_BYTES
#define ETCD_SORT_WINDOW_BYTES (8u << 10) /* the queue of a lock must fit */
#endif
