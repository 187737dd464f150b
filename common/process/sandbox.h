/* Restricts what a daemon can do for the rest of its life, so that an attacker who controls it gets
 * as little as possible. The table in sandbox.c says what each daemon may do.
 *
 * Landlock limits the files that a daemon can open, and a seccomp filter the system calls. A
 * forbidden call fails with an error; it never ends the process. Both are inherited by threads that
 * start later, so a daemon must enter its sandbox before it starts a thread.
 *
 * A kernel without one of them is no error: the daemon runs with what there is, and logs a
 * warning. */
#pragma once

#include "common/error.h"

#include <stdbool.h>

/* `name` is that of the daemon; the current directory is the data directory. `files` are
 * further files that the daemon must be able to read again later, such as keys and certificates,
 * and end with NULL; empty paths are ignored. It may be NULL. `writable` is a further directory that the
 * daemon may change, or NULL or empty. Errors: negative errno with a line. */
int sandbox_enter(const char *name, const char *const *files, const char *writable,
                  struct error *error);

/* Whether this process could read the file without its sandbox, but cannot with it. */
bool sandbox_hides(const char *path);

/* The files by which libraries find and trust other machines, for example /etc/resolv.conf. The last one
 * is NULL. */
extern const char *const sandbox_network_files[];
/* Returns one of these files that only the sandbox of this process hides; otherwise NULL. This happens when a link to it has changed. The
 * permissions of a process cannot grow, so only a restart helps. */
const char *sandbox_hidden_file(void);
