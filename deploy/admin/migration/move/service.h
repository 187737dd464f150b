/* Whether the checks know how the node will be started. A script or a changed systemd unit may first set
 * the owner of the data, or run the node with another user, working directory or capability. */
#pragma once

#include <stdbool.h>

/* Whether these commands of --stop and --start do no more than to stop etcd, and to start the unit
 * conuredb as it was installed. */
bool service_is_standard(const char *stop, const char *start);
