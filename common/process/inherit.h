/* What a process inherits from the launcher, as systemd defines it: $NOTIFY_SOCKET for reporting
 * that it is ready (sd_notify(3)), and $LISTEN_PID and $LISTEN_FDS for listening sockets
 * (sd_listen_fds(3)). */
#pragma once

#include <stdbool.h>

/* With these lines, raftd tells the launcher that the node has caught up with its cluster, is doing
 * so, or cannot do so now, for example because there is no leader. */
#define INHERIT_CAUGHT_UP "X_CATCH_UP=done"
#define INHERIT_BEHIND "X_CATCH_UP=running"
#define INHERIT_BLOCKED "X_CATCH_UP=blocked"
/* A daemon asks for its restart, because its sandbox hides a file that was replaced (replaced.h). */
#define INHERIT_REPLACED "X_FILE_REPLACED=1"

/* Sends "READY=1" or other lines to $NOTIFY_SOCKET, which may be relative to the data directory.
 * Does nothing without the variable, never blocks, and ignores errors, because the daemon also
 * works without the launcher. Returns true if the receiver's queue was full, which may hold as few as
 * 10 messages of all daemons. Lines that matter must then be sent again after INHERIT_RETRY_MS. */
bool inherit_notify(const char *lines);
#define INHERIT_RETRY_MS 50u

/* Asks systemd to keep a copy of the listening socket and to pass it to the next process of this
 * service. The name, which may not contain a colon, is then in $LISTEN_FDNAMES. */
void inherit_store_fd(int fd, const char *name);

/* Returns the number of inherited listening sockets, whose descriptors begin with INHERIT_LISTEN_FD.
 * Removes the environment variables. */
#define INHERIT_LISTEN_FD 3
unsigned inherit_listen_fds(void);
/* Returns the only one, or -1 if there is none. */
int inherit_listen_fd(void);

/* The memory that processes of the same kind share: an inherited descriptor, whose number is in this
 * environment variable. */
#define INHERIT_SHARED_VARIABLE "CONURE_SHARED_FD"
/* Returns the descriptor, or -1 if there is none. */
int inherit_shared_fd(void);

/* While the launcher restarts a daemon, it locks this byte of the front ends' shared
 * memory. A lock needs no disk, ends with the launcher, and means nothing to other releases. */
enum inherit_mark {
    INHERIT_RESTART_STORAGED = 1024,
    INHERIT_RESTART_RAFTD = 1025,
    INHERIT_RESTART_FRONT = 1026, /* any of them; a front end looks at it once, after SIGTERM */
    INHERIT_NODE_STOPS = 1027,    /* no restart: the sockets for clients must stay shut */
};
/* The byte that it locks after the command `stop` for that daemon. */
#define INHERIT_STOP_OF(restart) ((enum inherit_mark)((restart) + 16))
/* And from a start that has failed, as on a dead disk, until the daemon is ready or stopped. */
#define INHERIT_FAILURE_OF(restart) ((enum inherit_mark)((restart) + 32))
void inherit_set_mark(int shared_fd, enum inherit_mark mark, bool is_set);
bool inherit_has_mark(enum inherit_mark mark);

/* Pass a descriptor to a child that already runs, over a socket pair. -1: the parent has closed it. */
void inherit_send_fd(int socket_fd, int fd);
int inherit_receive_fd(int socket_fd);
