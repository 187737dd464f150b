/* The disk of a machine, below common/file.h. The files are real, because storaged maps its own. Each change
 * keeps what it has replaced until it is synced, so that a power loss can undo it. */
#pragma once

#include "common/file.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#define DISK_BYTES (UINT64_C(8) << 30)

/* Waits for a step of a disk: "sync PATH" when that begins, "rename NEW_PATH" or "unlink PATH" when it is
 * done. The step then wakes the channel of the trap, and pauses until that task has run. */
struct trap {
    const char *pattern; /* for fnmatch */
    bool is_sprung;
    LIST_ENTRY(trap) link;
};

struct disk {
    char folder[48];
    int folder_fd;
    uint64_t free_bytes;
    uint64_t sync_us;        /* a sync takes from half of this to all of it */
    uint64_t store_delay_us; /* a sync of storaged takes so much longer */
    bool is_dead;            /* writes and syncs fail with EIO */
    bool is_hung;            /* syncs wait; wake the channel of the disk when that ends */
    unsigned read_faults;    /* while there are any, reads fail with EIO */
    LIST_HEAD(, trap) traps;
    LIST_HEAD(, file) files;
    LIST_HEAD(, renaming) renamings; /* those that are not synced, the newest first */
};

extern const struct file_layer disk_layer;

struct process;
/* Gives the disk a new, empty data directory below `parent`. */
void disk_format(struct disk *disk, const char *parent);
/* Each sector and each length keeps any of its states since the last sync. The names keep their first
 * changes, as in a journal. The data directory must be the working directory. */
void disk_lose_power(struct disk *disk);
/* Closes the files of a process that has ended. */
void disk_forget(const struct process *process);
