/* Checks whether the node can resolve the same names as this command. It often runs as another user, and
 * systemd may hide directories from it, so a process with its rights tries to read the files. */
#include "deploy/admin/base/user.h"
#include "deploy/admin/doctor/checks.h"

#include "common/datadir.h"
#include "common/process/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* Returns 0 or an errno. */
static int try_to_read(const char *path)
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    int code = fd < 0 ? errno : 0;
    if (fd >= 0)
        (void)close(fd);
    return code;
}

/* Takes the user and the root directory of the node, which has its mounts. Only root can do this; others
 * usually are that user. */
static void become_node(void)
{
    char root[64];
    pid_t pid = datadir_lock_owner("raftd");
    if (geteuid() != 0)
        return;
    snprintf(root, sizeof(root), "/proc/%d/root", (int)pid);
    if (pid)
        (void)!chroot(root);
    user_become_node();
}

/* Returns 0 or an errno. */
static int try_as_node(const char *path)
{
    int status = 0;
    pid_t pid = fork();
    if (pid == 0) {
        become_node();
        _exit(try_to_read(path));
    }
    return pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) ? WEXITSTATUS(status)
                                                                           : 0;
}

void check_names(struct doctor *doctor)
{
    for (const char *const *path = sandbox_network_files; *path; path++) {
        int code = try_to_read(*path) ? 0 : try_as_node(*path);
        if (code)
            finding_problem("troubleshooting.md#unreachable-member",
                            "the node cannot read %s (%s), so it may not reach machines that this "
                            "command reaches: correct the permissions of the file, or of the one "
                            "to which it is a link",
                            *path, strerror(code));
        doctor->lacks_names = doctor->lacks_names || code;
    }
    if (!doctor->lacks_names)
        finding_ok("the node can read the files with the names of other machines");
}
