/* Runs the program of a daemon for a single task, while the node does not run. The daemons know the
 * formats of their files; the launcher only calls one after the other. */
#pragma once

#include "common/config/config.h"
#include "deploy/admin/base/program.h"

#define OFFLINE_WORDS 7u           /* of a task with a value; the caller may add more */
#define OFFLINE_OUTPUT_BYTES 8192u /* the names and URLs of 16 members, and some numbers */

/* `kind` is an index in kinds.h. `value` is NULL if the flag of the task has none. */
struct program offline_task(const struct config *config, unsigned kind, const char *data_dir,
                            const char *flag, const char *value);
/* Waits until the process has ended. `ret_output` gets the beginning of its stdout, and may be NULL. Returns an
 * exit code. If it is not 0, the reason was printed on stderr. */
int offline_run(struct program task, char ret_output[OFFLINE_OUTPUT_BYTES]);
