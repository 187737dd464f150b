/* Continuous backup: writes a base copy of the store to backup_dir, and then every applied entry, so
 * that any moment can be restored (archive/restore.h). Owner: storaged.
 *
 * The event loop only collects entries in memory and reads the base copy in small chunks. A thread passes
 * them to the writer (archive/writer.h), so a slow or full disk delays neither clients nor checkpoints.
 * If the entries that wait exceed ARCHIVE_PENDING_BYTES_MAX, they are lost for the backup, and a new
 * base copy begins as soon as the disk accepts data.
 *
 * When the log has become larger than the base copy, a new one is written. The oldest ones are then
 * deleted with their log, so that the size of the folder is limited, but always two remain.
 *
 * While the state of the node differs from that of a quorum, every step fails (archive_disk_mark). */
#pragma once

#include "common/worker.h"
#include "proto/status/status.h"
#include "storaged/archive/writer.h"
#include "storaged/store/fetcher.h"

#define ARCHIVE_WAIT_MS 1000u /* entries are written at the latest after this time */
#define ARCHIVE_RETRY_MS 2000u
#define ARCHIVE_BASE_RETRY_MS 60000u /* after a base copy that failed */
/* A shorter log is not worth a new base copy. */
#define ARCHIVE_LOG_BYTES_MIN (64u << 20)

struct archive;

struct archive_options {
    struct loop *loop;
    struct store *store;
    struct fetcher *fetcher;       /* may be NULL */
    struct archive_writer *writer; /* NULL: the thread itself writes */
    const char *backup_dir;        /* a copy is not made */
    const char *node_id;
    uint64_t bytes_max; /* for all files, if they can be so small */
};

/* Returns 0 or a negative errno. */
int archive_new(struct archive **ret_archive, const struct archive_options *options);
/* Writes what is in memory, unless the disk fails or is silent. */
void archive_free(struct archive *archive);

/* Must be called for each entry, after it was applied. */
void archive_add(struct archive *archive, const struct apply_entry *entry);
/* Must be called at the end of every turn. */
void archive_on_turn_end(struct archive *archive);
/* raftd reports that there are no entries after the applied one. A second such report proves that the
 * state at the time of the first one was the latest. The log gets this time, so that it can be
 * restored. */
void archive_on_idle(struct archive *archive);
/* Writes the entries without waiting for more. */
void archive_flush(struct archive *archive);
/* Each step looks for the verdict on the node. This call does it for an idle one, which has no steps. */
void archive_check_verdict(struct archive *archive);
void archive_fill_status(const struct archive *archive, struct archive_status *status);
/* The store has been replaced by that of another node. */
void archive_on_installed(struct archive *archive);
