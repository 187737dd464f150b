/* The commands `conure-launch new-key [FILE]` and `new-token [FILE]`. */
#pragma once

#include "common/config/config.h"

/* Creates a key for cluster_key_file. Writes it to a new file that only this user can access, or
 * without an argument to standard output. Returns the exit code. */
int new_key_run(const struct config *config, int words_count, char **words);
/* The same for initial_token_file. */
int new_token_run(const struct config *config, int words_count, char **words);
