/* The history of the keys: every change, with the record that it replaced. It is stored in conure.db
 * and contains the newest changes up to a limit. Owner: storaged.
 *
 * The new value of a change is not stored here: it is the replaced value of the next change of the
 * same key, or the current record if there is none. So the value of a key at revision R is the
 * replaced value of the first change of the key after R, or the current record.
 *
 * Each node drops old changes by its own limits, so the history is not part of the state hash. */
#pragma once

#include "storaged/history/change_block.h"
#include "storaged/tree/cursor.h"

/* The place after the first `ordinal` changes of the revision. */
struct log_position {
    uint64_t revision;
    uint32_t ordinal;
};

static inline bool log_position_is_before(struct log_position a, struct log_position b)
{
    return a.revision < b.revision || (a.revision == b.revision && a.ordinal < b.ordinal);
}

/* A position in the history of a read view, which moves forward. It stays valid as long as the view
 * is open, and needs no cleanup. The bytes of a change are valid until the end of the current turn
 * of the event loop. */
struct change_cursor {
    struct cursor block;
    size_t at; /* of the next change in the block */
    struct change_place last;
};

/* The changes of this revision and of all later ones are complete. If there are none, this is the
 * revision after the state of the view. */
uint64_t change_log_oldest(const struct view *view);

/* Whether this revision precedes the oldest one, and has all its changes except for their replaced values
 * (CHANGE_ORDINAL_COMPACTED, CHANGE_ORDINAL_ERASED). Cursors can then begin there. */
bool change_log_begins_compacted(const struct view *view, struct log_position at);

/* A restored cluster has skipped revisions (proto/contracts/revisions.h), which the old one may have given to
 * changes after the backup. If a client that has seen everything before `revision` may have seen such
 * a change, returns the first revision after the skipped ones, otherwise 0. `revision` must be at least
 * change_log_oldest. */
uint64_t change_log_after_skipped(const struct view *view, uint64_t revision);

/* The scout (tree/scout.h) for reading so many changes from *at on. Moves *at past those that it has found,
 * and returns their number, which is smaller if the log ends or a page is missing. Of `key`, which may be
 * empty, the replaced values are needed too, up to the size of a chunk. */
unsigned change_log_scout(const struct view *view, struct log_position *at, unsigned changes,
                          struct bytes key);

/* Searches the last change at or before a time, from the newest block back.
 *
 * The result is right only if the next change was written after that time. If a later change or the
 * present has an earlier time than that change, a fast clock has dated it, which proves nothing. */
struct change_search {
    uint64_t time_ms; /* since 1970 */
    struct time_bound bound;
    uint64_t until_ms; /* the present, then the lowest time that was passed; 0: unknown */
    uint64_t revision; /* the result */
    bool has_begun, is_found;
    struct change_key before; /* the block that was read last */
    uint64_t later, later_ms; /* revision and time of the oldest change that was passed; 0: none */
};
/* Reads some blocks. Returns 0 with the revision whose state was the current one at this time, -EAGAIN if
 * this must be called again, now or with a later view, -ERANGE if the history does not go back that
 * far, -EDOM if the change `later` is misdated, -ESTALE or -EBADMSG. */
int change_search_step(struct change_search *search, const struct view *view);
void change_search_scout(struct change_search search, const struct view *view);
/* The earliest time that a search finds: that of the first change with a time. 0: unknown. UINT64_MAX:
 * the history has no change. */
uint64_t change_search_oldest_ms(const struct view *view, struct time_bound bound);

/* Positions the cursor before the first change of `revision`, not counting its first `skip`
 * changes, or of a later one. `revision` must be at least change_log_oldest. The functions return 0,
 * CURSOR_END (there is no further change), -ESTALE (the view has expired) or -EBADMSG (a page is
 * damaged; pager_damage says which one). */
int change_cursor_seek(struct change_cursor *cursor, const struct view *view, uint64_t revision,
                       uint32_t skip);
/* Returns the change after the cursor and advances the cursor. authors_load reads its author. */
int change_cursor_next(struct change_cursor *cursor, struct change *ret_change);
/* The same for the change after so many others. */
int change_cursor_skip(struct change_cursor *cursor, unsigned skipped, struct change *ret_change);
/* Reads old_value if it is in an overflow run. The change must be the one that was returned last. */
int change_cursor_load(struct change_cursor *cursor, struct change *change);
/* Reads old_revision and old_value of one change. */
int change_log_load(const struct view *view, uint64_t revision, uint32_t ordinal,
                    uint64_t *ret_revision, struct bytes *ret_value);
