/* A forked process for work that may never end, such as an access to a dead NFS server. It keeps no lock,
 * pipe or port of its parent, so nobody waits for it, and it gets SIGKILL when its parent exits. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#define HELPER_FD 3

/* Like fork, but returns a negative errno. Closes `fd`, which the child gets as HELPER_FD. The child must
 * end with _exit. */
pid_t helper_fork(const char *name, int fd);
/* The same with a new socket pair, whose other end becomes `*ret_fd`. */
pid_t helper_start(const char *name, int *ret_fd);
/* Closes that end, and returns whether the child has exited in time. */
bool helper_finish(pid_t pid, int fd, int wait_ms);
