/* The state that the log's files share. Private to log*.c. */
#pragma once

#include "common/buffer.h"
#include "raftd/disk/log.h"
#include "raftd/disk/writer.h"

/* Records that are written to one segment together. */
struct batch {
    struct batch *next;
    struct buffer bytes;
    uint64_t first_index, last_index;
    uint64_t last_term;
    struct segment *segment;
    uint64_t offset; /* in the segment */
};

struct log {
    struct log_options options;
    struct segment *oldest, *newest;
    struct writer *writer;
    /* Batches that are durable or being written. They stay in memory until log_release. */
    struct batch *cached_first, *cached_last;
    uint64_t cached_bytes;
    bool is_writing; /* the last of them is being written */
    /* Batches that the writer has not received yet, one for each segment. */
    struct batch *waiting;
    struct batch *collecting; /* the last of them, to which log_append adds; or NULL */
    uint64_t last_index, last_term;
    uint64_t durable_index;
    uint64_t previous_index;
    uint64_t syncs, entries_written, bytes_appended;
    struct histogram sync_times;
    uint64_t write_began_us; /* of the batch that is being written */
    struct terms terms_found;
    uint64_t synced_found; /* as of log_open: the synced index in the last record */
    uint64_t configuration_index, configuration_before_index; /* as of log_open */
    bool has_commands;
    uint64_t clock_ms; /* log_clock_ms */
    bool has_failed;
    char damage[ERROR_TEXT_BYTES]; /* the last text of log_note_damage */
    struct writer_job job;         /* is running, or waits for space */
    struct loop_timer space_timer; /* set while the job waits for space */
    enum writer_spare spare;
    struct loop_timer spare_timer;
    struct loop_timer quiet_timer; /* gives back the removed segments */
};

/* log.c */
/* Adds the newest segment. */
void log_add_segment(struct log *log, struct segment *segment);
/* NULL for the oldest segment. */
struct segment *log_segment_before(const struct log *log, const struct segment *segment);
/* Takes the newest segment out of the list, and frees it. Its file stays. */
void log_forget_newest(struct log *log);
/* Remembers what later entries depend on, when an entry is read or appended. */
void log_note_entry(struct log *log, enum entry_kind kind, const uint8_t *data, size_t data_bytes);
/* Frees this batch and all that follow it. */
void batches_free(struct batch *first);

/* log_files.c: the first index of each file of the log, in ascending order. */
int log_list_files(uint64_t **ret_firsts, size_t *ret_count, struct error *error);

/* log_load.c: reads and checks all files, and removes a torn tail. */
int log_load(struct log *log, uint64_t *ret_torn_bytes, struct error *error);

/* log_write.c */
int log_start_writer(struct log *log);
/* Begins an empty segment, and waits until it is durable. */
void log_begin_segment(struct log *log);
