/* Turns the keys below a prefix into the environment of a program. The name of a variable is the rest of
 * its key in upper case, with "_" for "/", "-" and ".": app/db/host becomes DB_HOST. */
#pragma once

#include "repl/client/follower.h"

/* Zero-initialised it is empty. */
struct env_variables {
    struct buffer text; /* NAME=VALUE and a NUL for each key, sorted by name */
    char **all;         /* these and the inherited ones, for execve */
};

/* Leaves out only the keys that --exclude matches. False after an error was printed: a key has no valid
 * name, or a protected one that --allow does not list; two keys have one name; or a program cannot
 * receive a value. */
bool env_variables_make(const struct follower *follower, struct env_variables *ret_variables);
/* True if a key with this name below the prefix becomes a variable with the same name and value. */
bool env_variables_is_unchanged(struct bytes name, struct bytes value);
bool env_variables_equal(const struct env_variables *a, const struct env_variables *b);
void env_variables_free(struct env_variables *variables);
