#include "common/bus/bus_descriptor.h"

#include "common/fault.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* The search fails anyway if more than one candidate has no duplicate. */
#define CANDIDATES_MAX 16u

struct ends {
    pid_t peer_pid;
    bool was_accepted;
};

struct candidate {
    int fd;
    ino_t inode;
    unsigned descriptors; /* number of descriptors with this inode */
};

/* ---- the two ends ---- */

/* A listening socket has a name, and so have the sockets accepted from it. A connecting socket has
 * none. */
static bool has_ends(int fd, const struct ends *ends)
{
    struct sockaddr_un name;
    struct ucred peer;
    socklen_t name_bytes = sizeof(name), peer_bytes = sizeof(peer);
    if (getsockname(fd, (struct sockaddr *)&name, &name_bytes) || name.sun_family != AF_UNIX ||
        getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &peer_bytes))
        return false;
    bool has_name = name_bytes > offsetof(struct sockaddr_un, sun_path);
    return has_name == ends->was_accepted && peer.pid == ends->peer_pid;
}

/* Excludes connections that have ended but are not closed yet. */
static bool fits(int fd, const struct ends *ends)
{
    struct sockaddr_storage peer;
    socklen_t bytes = sizeof(peer);
    struct pollfd state = {.fd = fd};
    return !getpeername(fd, (struct sockaddr *)&peer, &bytes) && has_ends(fd, ends) &&
           poll(&state, 1, 0) == 0;
}

/* ---- the search ---- */

static ino_t inode_of(int fd)
{
    struct stat status;
    return fstat(fd, &status) ? 0 : status.st_ino;
}

/* Adds the descriptor and returns the new number of candidates. If that exceeds CANDIDATES_MAX, the
 * descriptor was not stored. */
static unsigned note(struct candidate *candidates, unsigned count, int fd)
{
    ino_t inode = inode_of(fd);
    for (unsigned i = 0; i < count; i++) {
        if (candidates[i].inode == inode) {
            candidates[i].descriptors++;
            return count;
        }
    }
    if (count < CANDIDATES_MAX)
        candidates[count] = (struct candidate){.fd = fd, .inode = inode, .descriptors = 1};
    return count + 1;
}

static unsigned search(const struct ends *ends, struct candidate *candidates)
{
    DIR *folder = opendir("/proc/self/fd");
    struct dirent *entry;
    unsigned count = 0;
    while (folder && count <= CANDIDATES_MAX && (entry = readdir(folder))) {
        int fd = atoi(entry->d_name); /* 0 for . and .. */
        if (fd > STDERR_FILENO && fits(fd, ends))
            count = note(candidates, count, fd);
    }
    if (folder)
        (void)closedir(folder);
    return count;
}

/* Returns the only candidate without a duplicate, or NULL if there is none or more than one. */
static const struct candidate *choose(const struct candidate *candidates, unsigned count)
{
    const struct candidate *chosen = NULL;
    for (unsigned i = 0; i < count; i++) {
        if (candidates[i].descriptors > 1)
            continue;
        if (chosen)
            return NULL;
        chosen = &candidates[i];
    }
    return chosen;
}

/* nng's threads may have closed the socket in the meantime, and its number may belong to another
 * file. */
static int duplicate(const struct candidate *candidate)
{
    int fd = fcntl(candidate->fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (fd < 0 || inode_of(fd) == candidate->inode)
        return fd;
    (void)close(fd);
    return -1;
}

int bus_descriptor_dup(pid_t peer_pid, bool was_accepted)
{
    struct candidate candidates[CANDIDATES_MAX];
    struct ends ends = {peer_pid, was_accepted};
    if (fault_check("bus.descriptor") || !peer_pid)
        return -1;
    unsigned count = search(&ends, candidates);
    const struct candidate *chosen = count <= CANDIDATES_MAX ? choose(candidates, count) : NULL;
    return chosen ? duplicate(chosen) : -1;
}
