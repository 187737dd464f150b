/* Is linked into storaged, and shows the ledger each change that it applies. It also notes the goals that no log shows,
 * and verifies the store. */
#include "tests/search/cluster/witness.h"
#include "storaged/history/recent.h"
#include "storaged/parts.h"
#include "storaged/serve/scan/scan.h"
#include "storaged/store/fetcher.h"
#include "storaged/store/live_size.h"
#include "storaged/store/result_views.h"
#include "storaged/store/verify.h"
#include "storaged/tree/compact.h"
#include "storaged/tree/memtable.h"
#include "storaged/tree/page_loader.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/machine/scheduler.h"
#include "tests/search/cluster/verification.h"

WRAP(void, history_add, struct history *history, const struct change *change, struct bytes value)
{
    static uint64_t revision;
    static unsigned ordinal;
    ordinal = change->revision == revision ? ordinal + 1 : 0;
    revision = change->revision;
    ledger_note(revision, ordinal, change->kind, change->key, value, change->lease);
    __real_history_add(history, change, value);
}

WRAP(int, memtable_flush, struct memtable *memtable)
{
    if (memtable_has_records(memtable))
        goal_reach("a checkpoint with a memtable");
    return __real_memtable_flush(memtable);
}

WRAP(int, memtable_open, struct memtable *memtable, struct tree *keys, struct tree *log,
     struct error *error)
{
    int code = __real_memtable_open(memtable, keys, log, error);
    if (!code && memtable_has_records(memtable))
        goal_reach("a start with a memtable");
    return code;
}

WRAP(int, compact_step, struct compact *compact, struct tree *trees, unsigned leaves_max)
{
    int code = __real_compact_step(compact, trees, leaves_max);
    if (compact->moved_pages)
        goal_reach("a compaction that moves pages");
    return code;
}

WRAP(int, file_resize, const char *point, int fd, uint64_t bytes)
{
    if (!strcmp(point, "tree.shrink"))
        goal_reach("a store that shrinks");
    return __real_file_resize(point, fd, bytes);
}

WRAP(int, scan_walk, struct scan *scan, scan_take_fn *take, struct buffer *chunk)
{
    if (scan->keys)
        goal_reach("a scan of several chunks");
    return __real_scan_walk(scan, take, chunk);
}

WRAP(struct view *, result_views_claim, struct result_views *views, const struct scan_entry *entry,
     uint64_t scan, uint64_t deadline_ms)
{
    struct view *view = __real_result_views_claim(views, entry, scan, deadline_ms);
    if (view)
        goal_reach("a read from the view of a transaction");
    return view;
}

WRAP(bool, fetch_must_wait, struct fetcher *fetcher, struct fetch *fetch)
{
    bool must_wait = __real_fetch_must_wait(fetcher, fetch);
    if (must_wait)
        goal_reach("a read that waits for its pages");
    return must_wait;
}

/* Other requests and entries overtake the one that waits. */
WRAP(void, page_load_run, const struct page_load *load)
{
    pause_us(random_scale(20, 2 * MS));
    __real_page_load_run(load);
}

/* Returns false at a page that cannot be read. */
static bool verify(const struct quota *quota)
{
    if (store_verify(quota->store, verification_on_finding, NULL) < 0)
        return false;
    if (quota->bytes && !quota->count.is_queued && !live_size_is_complete(quota->store))
        verification_on_finding(NULL, "nothing counts its keys for the quota");
    return true;
}

WRAP(void, storaged_on_install_ended, void *context, bool is_installed)
{
    struct storaged *storaged = context;
    __real_storaged_on_install_ended(context, is_installed);
    if (is_installed && verify(&storaged->quota))
        goal_reach("a store that is verified after a snapshot");
}

/* storaged calls this in each turn, between entries. */
WRAP(bool, quota_update, struct quota *quota, bool is_replaying)
{
    if (verification_is_due() && verify(quota))
        verification_note_done();
    return __real_quota_update(quota, is_replaying);
}
