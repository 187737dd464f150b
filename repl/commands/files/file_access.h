/* Gives a new file what the file that it will replace has: owner, group, mode and extended attributes,
 * which include the ACL and the security label.
 *
 * Privileges and signatures belong to the old content, and are not passed on: set-user-ID,
 * set-group-ID, capabilities, and the attributes of IMA and EVM. */
#pragma once

#include "common/error.h"

/* `fd` has the mode 0600. `former` is the path of the old file. Fails if an attribute cannot be kept,
 * or if another owner or group would change who can read the file. */
int file_access_copy(const char *former, int fd, struct error *error);
