/* The lineage of records (proto/lineage.h): what is known about the earlier writes of a key, and its
 * lease. Owner: storaged.
 *
 * Counting the writes costs another system record for each key, so storaged does it only after the
 * command COUNT_VERSIONS (proto/command.h). System records:
 *
 *   'C'      -> nothing, or u64 compacted revision    storaged counts
 *   'V' key  -> u64 create revision, u64 version      revision: that of the key
 *
 * A key without a record 'V' was created by its last write, or storaged did not count then. */
#pragma once

#include "proto/watch.h"
#include "storaged/store/store.h"

/* The state whose records are asked for: the current one, until the next change, or that of a view. */
struct lineages {
    struct tree system;
    struct lineages_kind {
        bool exists; /* otherwise no key needs a search */
        bool has_path;
        struct tree_path path; /* of the last search; the next key is often near */
    } leases, versions;
};
struct lineages lineages_now(struct store *store);
struct lineages lineages_of_view(const struct view *view);

/* Functions return 0 or -EBADMSG. */

/* `record` must be as it was read from the state; its value is not needed. */
int lineage_read(struct lineages *lineages, const struct tree_record *record,
                 struct lineage *ret_lineage);

/* The lineage of a record that was replaced, from the history. Zeros, because storaged did not
 * count: what lineage_read says without counting. */
static inline struct lineage lineage_of_replaced(struct lineage known, uint64_t revision)
{
    return known.version
               ? known
               : (struct lineage){.created = revision, .version = 1, .lease = known.lease};
}
/* Fills in what only EVENTS_OK says about a change. `lease` is that of the new record. So a client
 * always sees whether a record was replaced: the version of the new one is then at least 2. */
void lineage_describe(struct watch_change *event, uint64_t old_revision,
                      const struct lineage *old_lineage, uint64_t lease);

/* Applies COUNT_VERSIONS. result->existed: storaged counts already. */
int lineage_begin(struct store *store, uint64_t index, struct command_result *result);
/* Applies COMPACT. */
int lineage_compact(struct store *store, uint64_t revision, uint64_t index,
                    struct command_result *result);
/* The store was opened. */
void lineage_open(struct store *store);
/* The oldest revision that clients of etcd may read; 0: any. */
uint64_t lineage_oldest(const struct store *store);
/* The first one precedes the change of a key and determines change->old_lineage; the second one follows it
 * and counts. */
int lineage_before_change(struct store *store, struct change *change);
int lineage_after_change(struct store *store, const struct change *change);
