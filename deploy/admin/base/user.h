/* The user of the node. The doctor often runs as root, who can read files that the node cannot. */
#pragma once

#include "deploy/admin/base/findings.h"

#include <sys/types.h>

/* Must be called first, in the data directory, or where that will be created. */
void user_find(const struct doctor *doctor);
uid_t user_of_node(void);
/* The name, or the number if there is none. Valid until the next call. */
const char *user_name(uid_t user);

/* Between these calls, a doctor that runs as root has the user and the groups of the node. */
void user_become_node(void);
void user_return(void);
