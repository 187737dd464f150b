/* Applies ERASE_HISTORY. The history differs between members, so its size cannot count as the work of the
 * command (invariant 24). */
#include "storaged/history/eraser.h"
#include "storaged/store/lineage.h"
#include "storaged/store/private.h"
#include "storaged/tree/scout.h"

static void on_step(void *store)
{
    store_after_delete(store);
}

static uint64_t revision_of(const struct apply *apply, const struct erase_history *erase)
{
    return erase->revision == ERASE_HISTORY_ALL ? store_applied_index(apply->store)
                                                : erase->revision;
}

/* A revision that was compacted before is erased nevertheless, as etcd would have done then. */
static int apply_erasure(struct apply *apply, const struct erase_history *erase)
{
    struct store *store = apply->store;
    uint64_t revision = revision_of(apply, erase);
    if (revision >= apply->index) {
        apply->result.status = PROTO_STATUS_REFUSED;
        return 0;
    }
    int code = store_admit_leaves(store, recorder_bytes(&store->recorder) / PAGE_BYTES);
    if (code)
        return code;
    history_drop_replaced(store->history, revision);
    code = revision ? eraser_run(&store->recorder, revision, apply->index, on_step) : 0;
    return !code && erase->compacts ? lineage_compact(apply, &(struct forget_before){revision})
                                    : code;
}

static uint64_t scout_erasure(struct apply *apply, const struct erase_history *erase)
{
    struct change_key end = change_key_of(revision_of(apply, erase), CHANGE_ORDINAL_ERASED);
    (void)scout_range(&apply->store->trees[TREE_HISTORY],
                      (struct scout_range){.from = change_blocks_begin(),
                                           .until = {end.bytes, CHANGE_KEY_BYTES},
                                           .direction = FORWARD,
                                           .records = UINT32_MAX});
    return 0;
}

COMMAND_HANDLER(ERASE_HISTORY, erase_history, erase_history_decode, apply_erasure, scout_erasure,
                PUTS_NO_KEY);
