/* Runs the steps of a continuous backup in another process, conure-backup. Owner: storaged.
 *
 * A thread would not do. One that waits for a dead NFS server cannot be killed, so storaged could neither
 * exit nor release its locks. And Landlock permits a directory, not a path, so a volume that is mounted
 * later needs a new sandbox.
 *
 * Before storaged enters its own sandbox, it forks a spawner. Each time the folder is opened, the spawner
 * forks a writer, which restricts itself to backup_dir and store/. All three are the same program image,
 * so they exchange structs over a socket pair; nng does not work after a fork. */
#pragma once

#include "common/config/config.h"
#include "storaged/archive/step.h"

/* A volume counts as silent once a step has taken this long. */
#define ARCHIVE_SILENT_MS 5000u

struct archive_writer;

/* Must be called in the data directory, before any thread starts. Errors have a text. */
int archive_writer_new(struct archive_writer **ret_writer, const struct config *config,
                       struct error *error);
void archive_writer_free(struct archive_writer *writer);

/* Like archive_step_run. `disk` becomes a copy of the writer's, whose descriptors must not be used. */
int archive_writer_run(struct archive_writer *writer, struct archive_step *step,
                       struct archive_disk *disk);
/* From now on, all steps fail once the volume is silent. May be called while one runs. */
void archive_writer_hurry(struct archive_writer *writer);
