/* Reads the files of a folder for push. Whatever cannot become a key is refused by name, so that it
 * is never mistaken for a deleted file.
 *
 * Links are followed as long as they stay inside the folder: a link in a repository must not publish
 * another file of this machine. */
#pragma once

#include "repl/commands/keys/plan.h"

/* Appends a struct change for each file, in the order of the keys, which the caller frees. Refusals
 * are reported to the plan. `prefix` has its final slash. */
void push_files_read(struct plan *plan, const char *folder, struct bytes prefix,
                     struct buffer *into);
