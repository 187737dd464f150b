/* Each bin/conure-NAME of the archive is this static program. It starts bin/.conure-NAME, the real
 * one, with the dynamic loader in lib/.
 *
 * The kernel finds the loader only by a fixed path. Running the loader as a command avoids that,
 * but then the process has the loader's name, arguments and /proc/self/exe. So the fixed path is
 * /proc/self/fd/LOADER_FD, and this program opens the loader there. bundled.c closes it again. */
#include "deploy/archive/loader.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CANNOT_RUN 127 /* as in a shell */

static int fail(const char *action, const char *path)
{
    fprintf(stderr, "%s: cannot %s %s: %s\n", program_invocation_short_name, action, path,
            strerror(errno));
    return CANNOT_RUN;
}

int main(int argc, char **argv)
{
    char directory[PATH_MAX] = "", path[PATH_MAX + 32];
    (void)argc;
    if (readlink("/proc/self/exe", directory, sizeof(directory) - 1) < 0)
        return fail("read", "/proc/self/exe");
    char *name = strrchr(directory, '/');
    *name++ = '\0';

    snprintf(path, sizeof(path), "%s/../lib/ld.so", directory);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return fail("open the archive's loader", path);
    /* Unlike dup2, this never closes a descriptor that the caller has passed. */
    if (fcntl(fd, F_DUPFD, LOADER_FD) != LOADER_FD) {
        fprintf(stderr, "%s: file descriptor %d must be free, and below `ulimit -n`\n", name,
                LOADER_FD);
        return CANNOT_RUN;
    }

    snprintf(path, sizeof(path), "%s/.%s", directory, name);
    execv(path, argv);
    return fail("run", path);
}
