/* Makes the files in a folder equal to a set of values:
 *
 *    open --> stage --> preview, if there is a check --> swap --> close
 *
 * Staging makes the plan, and writes and syncs all changed files and new folders under temporary
 * names. The swap only deletes and renames. So an obstacle, a full disk, a failed check or a signal
 * leaves the previous state complete.
 *
 * After a function has failed, plan.problems has the reasons. */
#pragma once

#include "repl/commands/files/pull_plan.h"

struct pull_folder {
    /* Set by the owner. */
    const char *name;
    bool deletes_others; /* not only the files of earlier updates are deleted */
    /* Set here. The owner may reset the counts. */
    uint64_t written, deleted;
    struct buffer owned; /* the paths of earlier updates (path_set.h) */
    /* From pull_folder_open to pull_folder_close. */
    struct pull_plan plan;
    uint64_t id;    /* in temporary names */
    size_t staged;  /* so many steps may have a temporary entry */
    unsigned syncs; /* since the last sync of the file system */
    char *preview;  /* an absolute path; NULL: there is none */
};

/* Creates the folder if necessary, and locks it against other pulls. -EWOULDBLOCK: one has the lock.
 * The folder must also be closed after an error. */
int pull_folder_open(struct pull_folder *folder);
/* The files are sorted by their paths. It fails if interrupt_requested is set. */
int pull_folder_stage(struct pull_folder *folder, const struct pull_file *files, size_t count);
/* Writes all files, changed or not, into a private temporary folder, and sets `preview`. */
int pull_folder_preview(struct pull_folder *folder);
int pull_folder_swap(struct pull_folder *folder);
/* Deletes what is temporary, and releases the lock. */
void pull_folder_close(struct pull_folder *folder);
void pull_folder_free(struct pull_folder *folder);
