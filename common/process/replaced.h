/* Notices that a key, a certificate or members_file was replaced by a file that the sandbox hides.
 *
 * A daemon may read everything in the directory of such a file, unless that directory contains the
 * data. There it may read only the file that existed at its start, and its permissions cannot grow.
 * So it asks the supervisor for a restart (INHERIT_REPLACED). It does not exit by itself: the new file
 * may be invalid, and only a process outside the sandbox can check that. */
#pragma once

#include "common/loop.h"

#define REPLACED_FILES_MAX 8u
#define REPLACED_CHECK_MS 1000u
#define REPLACED_REPEAT_MS 5000u /* until it asks again, because the file may have been corrected */

/* `files` are those of sandbox_enter, which must have been called. The paths must remain valid. */
void replaced_watch(struct loop *loop, const char *const *files);
