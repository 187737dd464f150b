/* The user of the node. Checks often run as root, who can read files that the node cannot. */
#pragma once

#include "common/config/config.h"

#include <sys/types.h>

/* As in deploy/conuredb.service.in. systemd gives the directory to the user. */
#define INSTALLED_USER "conuredb"
#define INSTALLED_DATA_DIR "/var/lib/conuredb"

/* Whether this is the configuration of the installed service. */
bool user_is_of_service(const struct config *config);
/* Must be called first, in the data directory if that exists. `is_new`: no node was started in it.
 * `expects_unit`: a new node whose configuration is in the service's folder will run as that service. */
void user_find(const struct config *config, bool has_directory, bool is_new, bool expects_unit);
uid_t user_of_node(void);
/* The owner of the data directory; this process's user if that is root, or there is no directory. */
uid_t user_of_writer(void);
/* The name, or the number if there is none. Valid until the next call. */
const char *user_name(uid_t user);

/* Between these calls, a command that runs as root has the user and the groups of the node. Without
 * user_find, they do nothing. */
void user_become_node(void);
void user_return(void);
/* As user_become_node, but only if that user owns the data directory, and so must own what is written there. */
void user_become_writer(void);

/* If root runs the command, and another user owns the directory, the process and its children become that
 * user permanently. So the node can use what they create, and a link in there cannot make root write to
 * other files. They can still read all files, if root could. Errors: a negative errno with a text. */
int user_become_owner(const char *directory, struct error *error);
