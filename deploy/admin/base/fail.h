/* Tells the operator why a command has failed, in a line on stderr. */
#pragma once

#include "common/error.h"

/* Returns `exit_code`. */
int fail(int exit_code, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Returns the exit code for `code`, a negative errno. */
int fail_with(int code, const struct error *error);
