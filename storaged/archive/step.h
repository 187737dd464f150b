/* One unit of work on the files of a continuous backup (archive.h). Owner: storaged. */
#pragma once

#include "storaged/archive/disk.h"

#define ARCHIVE_STEP_BYTES (1u << 20) /* so many bytes of entries are written without waiting */

/* What is done, in this order. A part that has been done is emptied, so the
 * rest can be done later if the disk is full. */
struct archive_step {
    bool opens;
    bool forgets;          /* the folder contains other data, so a new one is created */
    struct buffer entries; /* as in APPLY */
    uint64_t entries_last, time_ms;
    bool begins_base;
    uint64_t base_index, base_time_ms;
    enum bulk_format base_format;
    struct buffer chunk;
    bool is_last_chunk;
    struct bulk_end end;
    uint8_t configuration[LIMIT_CONFIGURATION_BYTES_MAX];
    bool has_made_space;
    struct error error;
};

/* May wait for the volume without limit. Returns 0, or a negative errno with a text in `step->error`. */
int archive_step_run(struct archive_step *step, struct archive_disk *disk);
