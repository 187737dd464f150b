/* Reads the files of a folder for push. Whatever cannot become a key is refused by name, so that it
 * is never mistaken for a deleted file. Only what is never configuration is skipped: sockets, the lock
 * links of Emacs, and the folders of Git and of file systems.
 *
 * Links are followed as long as they stay inside the folder: a link in a repository must not publish
 * another file of this machine. */
#pragma once

#include "repl/commands/plan/plan.h"

/* Makes each file a wanted key of the plan, and reports refusals to it. `prefix` has its final slash. Appends a
 * struct buffer with each key to `keys`, in their order, which the caller frees. */
void push_files_read(struct plan *plan, const char *folder, struct bytes prefix,
                     struct buffer *keys);

/* Whether push leaves the key with this path alone, whether or not it has a file: --exclude matches the
 * path or one of its folders, or one of these belongs to a file system. */
bool push_files_ignores(const struct options *options, struct bytes path);
