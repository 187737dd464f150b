/* Converts a file to UTF-8 for `import --encoding`, so that the readers know only one encoding. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <stdio.h>

/* Reads the whole file, and returns a stream of the converted text, which is in `into`. The caller closes the
 * stream, and then frees `into`. Returns nullptr with an error. */
FILE *import_encoding_open(FILE *file, const char *encoding, struct buffer *into,
                           struct error *error);
