/* The lineage of records (proto/reads/lineage.h): what is known about the earlier writes of a key, and its
 * lease. Owner: storaged.
 *
 * storaged counts the writes only after the command COUNT_VERSIONS (proto/commands/command.h), which creates
 * a system record:
 *
 *   'C'      -> nothing, or u64 compacted revision
 *
 * From then on, each put stores an origin (tree/origin.h) in the record. Release 0.3 cannot read
 * that, so while a member may return to it, the origin is a separate system record. Afterwards
 * lineage_migrate moves these into the records. The state hash is the same either way, and nothing
 * that is replicated may depend on where the origin is.
 *
 * A key without any origin was created by its last write, or storaged did not count then. */
#pragma once

#include "proto/reads/watch.h"
#include "storaged/store/context.h"
#include "storaged/store/store.h"
#include "storaged/tree/bulk.h"

/* The MESSAGES_VERSION (proto/hello.h) of the first release that reads origins in records. */
#define ORIGINS_SINCE 7u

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
/* The same without the lease. */
int lineage_read_origin(struct lineages *lineages, const struct tree_record *record,
                        struct origin *ret_origin);

/* The lineage of a record that was replaced, from the history. Zeros, because storaged did not
 * count: what lineage_read says without counting. */
static inline struct lineage lineage_of_replaced(struct lineage known, uint64_t revision)
{
    return known.version
               ? known
               : (struct lineage){.created = revision, .version = 1, .lease = known.lease};
}
/* Fills in the lineage of a change. `lease` is that of the new record. So a client
 * always sees whether a record was replaced: the version of the new one is then at least 2. */
void lineage_describe(struct watch_change *event, uint64_t old_revision,
                      const struct lineage *old_lineage, uint64_t lease);

/* COUNT_VERSIONS for a new file: adds the record 'C', in its place among the system records. `compacted`
 * is the result of lineage_oldest. Returns the same as bulk_add. */
int lineage_begin_in_bulk(struct bulk *bulk, uint64_t index, uint64_t compacted);
/* The store was opened. */
void lineage_open(struct store *store);
/* The oldest revision that clients of etcd may read; 0: any. */
uint64_t lineage_oldest(const struct store *store);
struct apply;
/* The handler of COMPACT. */
int lineage_compact(struct apply *apply, const struct forget_before *compact);
/* Precedes the change of a key, whose record is `old` or zeros. Determines change->old_lineage and
 * the origin for the new record. May change system records. */
int lineage_count(struct store *store, const struct tree_record *old, struct change *change,
                  struct origin *ret_origin);

/* Whether a change of a key may also change a separate origin. This differs between nodes. */
bool lineage_is_separate(const struct store *store);
/* Whether lineage_migrate has something to do. */
bool lineage_is_migrating(const struct store *store);
/* Moves separate origins into their records, until about `pages` pages have changed. */
int lineage_migrate(struct store *store, unsigned pages);
