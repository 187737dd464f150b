/* The bounds of a range may be longer than any key: the next page begins at the last key followed by a
 * zero byte. Messages and commands cannot hold that, so they get shorter bounds around the same keys. */
#pragma once

#include "common/limits.h"
#include "proto/reads/scan.h"

/* Writes the first key after all that begin with `prefix`, and returns its length, which is at most that
 * of `prefix`. 0: there is none, because all its bytes are 0xff. */
size_t bounds_after_prefix(struct bytes prefix, uint8_t *into);

/* Limits the start to LIMIT_KEY_BYTES_CAP bytes, and the end to one more. The result needs no rights
 * that the original did not need. The start may then point to `space`. */
void bounds_shorten(struct scan_open *range, uint8_t space[LIMIT_KEY_BYTES_CAP]);
