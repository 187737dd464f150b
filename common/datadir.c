#include "common/datadir.h"

#include "common/ballast.h"
#include "common/clock.h"
#include "common/limits.h"
#include "common/overwrite.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <pwd.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define LOCK_POLL_MS 20

static int directory_make(const char *path)
{
    if (mkdir(path, 0700) == 0 || errno == EEXIST)
        return 0;
    return -errno;
}

/* Creates all directories of the path and copies it, without slashes at its end, to `copy`. */
static int directory_make_with_parents(const char *path, char copy[LIMIT_PATH_BYTES_MAX])
{
    size_t length = strlen(path);
    if (length == 0)
        return -ENOENT;
    if (length >= LIMIT_PATH_BYTES_MAX)
        return -ENAMETOOLONG;
    while (length > 1 && path[length - 1] == '/')
        length--;
    for (size_t i = 1; i <= length; i++) {
        if (i < length && path[i] != '/')
            continue;
        memcpy(copy, path, i);
        copy[i] = '\0';
        int code = directory_make(copy);
        if (code)
            return code;
    }
    return 0;
}

/* The owner of a directory can replace everything in it, for example with links to files that only
 * this process may write. Root can do this anyway. */
static bool owner_is_trusted(const struct stat *status)
{
    return status->st_uid == geteuid() || status->st_uid == 0;
}

/* Other users may not even enter the directory. */
static int fail_use(const char *path, int code, struct error *error)
{
    struct stat status;
    const struct passwd *owner =
        code == -EACCES && stat(path, &status) == 0 ? getpwuid(status.st_uid) : NULL;
    if (!owner || status.st_uid == geteuid())
        return error_explain(
            error, error_set_errno(error, code, "cannot use data directory %s", path), path);
    return error_set(error, code,
                     "data directory %s belongs to the user %s: run this command as that user, for "
                     "example with sudo -u %s",
                     path, owner->pw_name, owner->pw_name);
}

int datadir_visit(const char *path, struct error *error)
{
    int code = chdir(path) < 0 || access(".", R_OK) < 0 ? -errno : 0;
    return code ? fail_use(path, code, error) : 0;
}

/* Opens a directory with a trusted owner. `may_be_link`: an operator may replace the directory by a
 * link, for example to another disk. */
static int directory_open(const char *path, bool may_be_link, int *ret_fd, struct error *error)
{
    struct stat status;
    bool is_link = lstat(path, &status) == 0 && S_ISLNK(status.st_mode);
    if (is_link && !(may_be_link && owner_is_trusted(&status)))
        return error_set(error, -ELOOP, "%s is a symbolic link%s", path,
                         may_be_link ? " that belongs to another user"
                                     : " in the data directory: it must be a directory");
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | (is_link ? 0 : O_NOFOLLOW));
    if (fd < 0 || fstat(fd, &status) < 0)
        return fail_use(path, -errno, error);
    if (owner_is_trusted(&status)) {
        *ret_fd = fd;
        return 0;
    }
    (void)close(fd);
    return error_set(
        error, -EPERM,
        "data directory %s belongs to user id %u: run the node as that user, or change "
        "the owner to user id %u (chown -R)",
        path, status.st_uid, geteuid());
}

int datadir_enter(const char *path, struct error *error)
{
    char copy[LIMIT_PATH_BYTES_MAX];
    int fd;
    int code = directory_make_with_parents(path, copy);
    if (code)
        return fail_use(path, code, error);
    code = directory_open(copy, true, &fd, error);
    if (code)
        return code;
    code = fchdir(fd) < 0 ? -errno : 0;
    (void)close(fd);
    if (!code) {
        ballast_release_if_needed();
        code = directory_make(DATADIR_RUN_PATH);
    }
    if (code)
        return fail_use(path, code, error);
    code = directory_open(DATADIR_RUN_PATH, false, &fd, error);
    if (code)
        return code;
    code = fchmod(fd, 0700) < 0 ? -errno : 0;
    (void)close(fd);
    return code ? error_set_errno(error, code, "cannot use %s/" DATADIR_RUN_PATH, path) : 0;
}

/* New files in the directory are overwritten in place, as on most file systems. Otherwise btrfs
 * would need new space for every write, also to blocks that are already allocated, and nothing
 * would work on a full disk. Our files have checksums of their own. Other file systems refuse the
 * flag. */
static void directory_overwrite_in_place(const char *path)
{
    int flags, fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return;
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL)) {
        flags |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
    }
    overwrite_look_at(fd);
    (void)close(fd);
}

int datadir_make(const char *path, struct error *error)
{
    int code = directory_make(path);
    if (!code)
        directory_overwrite_in_place(path);
    return code ? error_set_errno(error, code, "cannot create %s/ in the data directory", path) : 0;
}

static int lock_wait(int fd, unsigned wait_ms)
{
    uint64_t until_ms = clock_monotonic_ms() + wait_ms;
    while (flock(fd, LOCK_EX | LOCK_NB) < 0) {
        if (errno != EWOULDBLOCK && errno != EINTR)
            return -errno;
        if (clock_monotonic_ms() >= until_ms)
            return -EBUSY;
        struct timespec pause = {.tv_nsec = LOCK_POLL_MS * 1000000L};
        (void)nanosleep(&pause, NULL);
    }
    return 0;
}

/* flock cannot tell who has a lock, so the owner also takes a lock of the other kind, for which the
 * kernel knows the process. Nobody else tries to get it, so it is free. */
static int lock_sign(int fd)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    return fcntl(fd, F_SETLK, &whole) < 0 ? -errno : 0;
}

void datadir_lock_name(const char *daemon, unsigned number, char ret_name[32])
{
    snprintf(ret_name, 32, number > 1 ? "%s%u" : "%s", daemon, number);
}

pid_t datadir_lock_owner(const char *name)
{
    char path[64];
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    snprintf(path, sizeof(path), DATADIR_RUN_PATH "/%s.lock", name);
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return 0;
    bool is_known = fcntl(fd, F_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;
    (void)close(fd);
    return is_known ? whole.l_pid : 0;
}

uint64_t datadir_lock_time_ms(const char *name)
{
    char path[64];
    struct stat status;
    snprintf(path, sizeof(path), DATADIR_RUN_PATH "/%s.lock", name);
    if (stat(path, &status))
        return 0;
    return (uint64_t)status.st_mtim.tv_sec * 1000 + (uint64_t)status.st_mtim.tv_nsec / 1000000;
}

static int lock_report_owner(int fd, const char *name, struct error *error)
{
    char pid[16] = "";
    ssize_t length = pread(fd, pid, sizeof(pid) - 1, 0);
    pid[length > 0 ? length : 0] = '\0';
    pid[strcspn(pid, "\n")] = '\0';
    return error_set(error, -EBUSY,
                     "data directory is in use: %s is running there with pid %s; stop it first",
                     name, pid[0] ? pid : "unknown");
}

/* Without the pid, the lock is still a lock, so a full disk is not an error. */
static int lock_write_pid(int fd)
{
    char pid[16];
    int length = snprintf(pid, sizeof(pid), "%ld\n", (long)getpid());
    if (ftruncate(fd, 0) < 0 || pwrite(fd, pid, (size_t)length, 0) < 0)
        return errno == ENOSPC || errno == EDQUOT ? 0 : -errno;
    return 0;
}

int datadir_lock_directory(const char *path, const char *name, unsigned wait_ms, int *ret_fd,
                           struct error *error)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return error_set_errno(error, -errno, "cannot open %s", path);
    int code = lock_wait(fd, wait_ms);
    if (!code) {
        *ret_fd = fd;
        return 0;
    }
    (void)close(fd);
    return code == -EBUSY
               ? error_set(error, code,
                           "data directory is in use: another %s has locked %s, whose %s/ was "
                           "deleted",
                           name, path, DATADIR_RUN_PATH)
               : error_set_errno(error, code, "cannot lock %s", path);
}

static int lock_take(const char *path, int flags, const char *name, unsigned wait_ms, int *ret_fd,
                     struct error *error)
{
    int fd = open(path, flags | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0 && errno == ELOOP)
        return error_set(error, -ELOOP, "lock file %s is a symbolic link: remove it", path);
    if (fd < 0)
        return error_set_errno(error, -errno, "cannot open lock file %s", path);
    int code = lock_wait(fd, wait_ms);
    if (code == -EBUSY)
        code = lock_report_owner(fd, name, error);
    else if (code)
        code = error_set_errno(error, code, "cannot lock %s", path);
    else if ((code = lock_write_pid(fd)))
        code = error_set_errno(error, code, "cannot write %s", path);
    if (code) {
        (void)close(fd);
        return code;
    }
    *ret_fd = fd;
    return 0;
}

int datadir_lock(const char *name, unsigned wait_ms, int *ret_fd, struct error *error)
{
    char path[64];
    snprintf(path, sizeof(path), DATADIR_RUN_PATH "/%s.lock", name);
    int code = lock_take(path, O_RDWR | O_CREAT, name, wait_ms, ret_fd, error);
    if (code)
        return code;
    code = lock_sign(*ret_fd);
    if (code == -EAGAIN || code == -EACCES) /* the file system has only one kind of lock */
        return error_set(error, code,
                         "cannot lock %s: data_dir needs a local disk, not NFS or another "
                         "network file system",
                         path);
    return code ? error_set_errno(error, code, "cannot lock %s", path) : 0;
}

int datadir_lock_outside(const char *directory, const char *name, int *ret_fd, struct error *error)
{
    char path[LIMIT_PATH_BYTES_MAX];
    int length = snprintf(path, sizeof(path), "%s/" DATADIR_RUN_PATH "/%s.lock", directory, name);
    if (length < 0 || (size_t)length >= sizeof(path))
        return error_set(error, -ENAMETOOLONG, "the path of %s is too long", directory);
    if (access(path, F_OK) < 0 && (errno == ENOENT || errno == ENOTDIR)) {
        *ret_fd = -1;
        return 0;
    }
    return lock_take(path, O_RDWR, name, 0, ret_fd, error);
}
