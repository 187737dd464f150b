/* Checks the durable records of the log on the disk, a part of one segment at a time.
 *
 *   log_scrub_begin   event loop: chooses the part, and opens its file
 *   log_scrub_read    any thread: reads it past the page cache
 *   log_scrub_end     event loop
 *
 * The log goes on meanwhile. Truncating it leaves the opened file as it is, but a segment that was
 * compacted can be overwritten. So a finding counts only if the segment is still the same. */
#pragma once

#include "raftd/disk/log.h"

/* A part ends after so many bytes, or after the record that exceeds them. */
#define LOG_SCRUB_BYTES (1u << 20)

struct log_scrub {
    uint64_t index; /* of the next record; the caller sets it to 0 to begin */

    /* The part. */
    int fd;
    struct segment_header header;
    uint64_t last_index;
    uint64_t begin, end; /* offsets; zeros must follow the last record up to `end` */
    uint32_t next_crc;   /* of the next segment's header, if the part has such zeros */
    struct error error;
};

enum { LOG_SCRUB_ENDED = 1 };

/* Returns 0, LOG_SCRUB_ENDED if all records up to `until_index` were checked, or a negative errno.
 * Unless it has ended, log_scrub_end must follow, after log_scrub_read if it returned 0. */
int log_scrub_begin(struct log_scrub *scrub, const struct log *log, uint64_t until_index);
int log_scrub_read(struct log_scrub *scrub);
/* Takes the result of the function before. `log` is NULL if there is none now. Returns 0; -EBADMSG
 * after log_note_damage, and the next part is in the next segment; or another negative errno if the
 * part could not be checked. Both come with `error`. */
int log_scrub_end(struct log_scrub *scrub, struct log *log, int code);
