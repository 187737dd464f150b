/* Turns a pipe or a compressed backup into a plain file, because storaged seeks in its source. The
 * system's own programs decompress, so no library is needed; gzip also reads a zip with one file. */
#pragma once

#include "common/error.h"

/* Returns a name for the operand that stays valid in another working directory, or NULL with errno.
 * The caller frees it. */
char *unpack_locate(const char *operand);
/* *path is a result of unpack_locate. Unless it is a plain file or a directory, it is replaced by the
 * name of a copy in STAGING_PATH, which must exist. The copy ends with that directory. */
int unpack(const char **path, struct error *error);
