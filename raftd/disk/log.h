/* The log on disk: entries in segments (segment.h), appended in batches by the writer thread
 * (writer.h). README.md describes the files.
 *
 * log_append collects entries in memory. log_flush passes them to the writer if it is idle. When
 * they are durable, on_durable is called. Entries are read from memory until log_release, and from
 * the files after that.
 *
 * A crash can leave an incomplete write at the end of the newest file, a torn tail. log_open
 * removes it and reports its size. Everything else that is wrong with the files is damage: log_open
 * refuses it with file and offset, and changes nothing. A damaged last batch looks like a torn tail,
 * unless a seal (log_seal) or `applied_index` shows that it was complete. One that has vanished looks
 * as if it was never written, unless a seal or `proven` shows otherwise. */
#pragma once

#include "common/histogram.h"
#include "common/loop.h"
#include "proto/contracts/applied_file.h"
#include "raftd/core/terms.h"
#include "raftd/disk/record.h"
#include "raftd/disk/segment.h"

struct log;

struct log_options {
    struct loop *loop;
    uint8_t cluster_id[16];
    /* The last entry that may be missing, because the log was compacted up to it; 0 and 0: none. */
    uint64_t previous_index, previous_term;
    uint64_t
        applied_index; /* storaged has applied this entry, so none up to it is torn; 0: unknown */
    struct applied_entry proven; /* this log has synced it (applied_file_read_proven) */
    const uint16_t
        *version_min; /* that the members need, for the form of new records; may be NULL */
    /* A batch is durable; this is its last entry. Called from the event loop. */
    void (*on_durable)(void *context, uint64_t index, uint64_t term);
    /* The disk has no space for another segment (log_is_disk_full). Called after each attempt; the
     * caller may compact the log. May be NULL. */
    void (*on_disk_full)(void *context);
    void (*on_failed)(void *context, int code); /* the process must exit (invariant 7) */
    void *context;
    /* If log_open fails because one file is damaged, outdated or unreadable, this gets its path.
     * May be NULL. */
    char (*damaged_path)[SEGMENT_NAME_BYTES];
};

/* Opens the log in raft/. Errors come with a text: -EBADMSG (damage), -EPROTO (another format or
 * cluster) or another negative errno. */
int log_open(struct log **ret_log, const struct log_options *options, uint64_t *ret_torn_bytes,
             struct error *error);
/* Before log_close: leaves a record that calls the last entries durable. The next log_open removes it. */
void log_seal(struct log *log);
/* Waits for the writer and stops it. Entries that were not flushed are lost, as in a crash. */
void log_close(struct log *log);

/* Removes all files of the log, which must be closed, the newest first: after a crash, the log ends
 * earlier. Returns 0 or a negative errno. */
int log_remove_files(void);
/* Creates an empty log that begins after this entry, which is in a snapshot. There must be no
 * files. Returns 0 or a negative errno. */
int log_create_file(const uint8_t cluster_id[16], uint64_t previous_index, uint64_t previous_term);

uint64_t log_first_index(const struct log *log); /* last + 1 if empty */
uint64_t log_last_index(const struct log *log);
void log_newest_path(const struct log *log, char into[SEGMENT_NAME_BYTES]);
uint64_t log_last_term(const struct log *log);
/* As of log_open: the terms of all entries, and the indices of the two newest CONFIGURATION entries
 * (0: none). */
const struct terms *log_terms_found(const struct log *log);
uint64_t log_configuration_index(const struct log *log);
uint64_t log_configuration_before_index(const struct log *log);
/* Whether the log contains, or contained since it was opened, a command other than the one for
 * initial_token_file. */
bool log_has_commands(const struct log *log);
/* The time in the ENTRY_CLOCK that was appended or loaded last, in ms since 1970; 0: none. */
uint64_t log_clock_ms(const struct log *log);
uint64_t log_bytes(const struct log *log);
uint64_t log_syncs(const struct log *log); /* since it was opened */
const struct histogram *log_sync_times(const struct log *log);
uint64_t log_entries_written(const struct log *log); /* since it was opened */
uint64_t log_bytes_appended(const struct log *log);  /* the same */

/* A batch needs a new segment, and the disk has no space for it. The log retries every second.
 * Entries that fit into the newest segment have been written, and reads continue to work. */
bool log_is_waiting_for_space(const struct log *log);
/* The disk has no space for the next segment. What is left of the newest one is reserved for
 * entries that may use the disk reserve (deletes). The log retries every second, and whenever it is
 * compacted, because that frees files. */
bool log_is_disk_full(const struct log *log);
/* Whether `bytes` of entries can certainly be written. */
bool log_has_space(const struct log *log, uint64_t bytes);

/* Appends an entry in memory. */
void log_append(struct log *log, uint64_t term, enum entry_kind kind, const void *data,
                size_t data_bytes);
/* Passes the appended entries to the writer if it is idle. Call at turn end. */
void log_flush(struct log *log);
/* Blocks until all appended entries are durable, unless the log fails or waits for space. */
void log_wait_durable(struct log *log);
/* Removes the entry `index`, which must be in the log, and all after it. `last_term` is the term of
 * the entry before. Blocks until this is durable, which is acceptable because leaders rarely
 * disagree. After a crash, some of the entries may still be there, without a gap. Returns 0 or a
 * negative errno with which the process must exit (also -ENOSPC). */
int log_truncate(struct log *log, uint64_t index, uint64_t last_term);

/* Calls `fn` for the entries `index` to `last`, which must be in the log, until it returns false.
 * -EBADMSG: a file was damaged since the log was opened; log_note_damage has been called. */
typedef bool log_visit_fn(void *context, const struct record *record);
int log_read(struct log *log, uint64_t index, uint64_t last, log_visit_fn *fn, void *context);
/* Frees the memory of entries up to `index`. They can still be read from the files. */
void log_release(struct log *log, uint64_t index);

/* The last index of the oldest segments that must be removed so that at most `bytes_max` of files
 * are left; 0: none. The newest segment always stays. */
uint64_t log_index_over_bytes(const struct log *log, uint64_t bytes_max);
/* The size of the records that follow the entry `index`. */
uint64_t log_bytes_after(const struct log *log, uint64_t index);
/* The last index of the segments that contain only entries up to `index`; 0: there is no such
 * segment. The log can be compacted up to there. */
uint64_t log_compactable_index(struct log *log, uint64_t index, uint64_t *ret_term);
/* Removes the segments up to an index from log_compactable_index. The caller has made this index
 * and its term durable. Returns 0 or a negative errno. */
int log_compact(struct log *log, uint64_t index);
/* Deletes the removed segments that were kept for further ones, because the disk needs the space. */
void log_give_back(struct log *log);

/* ---- damage in an open log ----
 *
 * A damaged segment stays in the log until it can be compacted. It then gets the name
 * DATADIR_DAMAGED_LOG_PATH, instead of being used again. */

/* The segment with this entry is damaged, or the empty one after it. `text` names file and offset. */
void log_note_damage(struct log *log, uint64_t index, const char *text);
/* That text, while a damaged segment is in the log; otherwise NULL. */
const char *log_damage(const struct log *log);
/* Ends the damaged segments and the one with the entry `index`, so that they can be compacted. Returns
 * their last entry. */
uint64_t log_close_damaged(struct log *log, uint64_t index);
