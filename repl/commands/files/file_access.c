#include "repl/commands/files/file_access.h"

#include "common/buffer.h"

#include <errno.h>
#include <linux/limits.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define ACL_NAME "system.posix_acl_access"

struct copy {
    const char *former;
    int fd;
    char names[XATTR_LIST_MAX];
    char wanted[XATTR_SIZE_MAX], present[XATTR_SIZE_MAX];
};

/* Only root can keep the owner. Without that, the former owner must still be able to read the file, and
 * the rights of one group must not pass to another one. With an ACL, the mode does not show either. */
static int copy_owner(const struct copy *copy, const struct stat *former, struct error *error)
{
    if (!fchown(copy->fd, former->st_uid, former->st_gid))
        return 0;
    int code = -errno;
    mode_t mode = former->st_mode;
    bool has_acl = lgetxattr(copy->former, ACL_NAME, NULL, 0) > 0;
    if (former->st_uid && former->st_uid != geteuid() && (has_acl || !(mode & 044)))
        return error_set_errno(error, code, "cannot keep its owner");
    if (fchown(copy->fd, (uid_t)-1, former->st_gid) && (has_acl || (mode >> 3 & 7) != (mode & 7)))
        return error_set_errno(error, code, "cannot keep its group");
    return 0;
}

static bool belongs_to_content(const char *name)
{
    return !strcmp(name, "security.capability") || !strcmp(name, "security.ima") ||
           !strcmp(name, "security.evm");
}

/* A process may lack the right to set a label, even the one that the file already has. */
static int copy_attribute(struct copy *copy, const char *name)
{
    ssize_t length = lgetxattr(copy->former, name, copy->wanted, sizeof(copy->wanted));
    if (length < 0)
        return -errno;
    if (fgetxattr(copy->fd, name, copy->present, sizeof(copy->present)) == length &&
        !memcmp(copy->present, copy->wanted, (size_t)length))
        return 0;
    return fsetxattr(copy->fd, name, copy->wanted, (size_t)length, 0) ? -errno : 0;
}

/* The attributes "system." are ACLs. They come last, because they can take away the right to set
 * others. The new file may have inherited an ACL from its folder, which the old one does not have. */
static int copy_attributes(struct copy *copy, struct error *error)
{
    ssize_t length = llistxattr(copy->former, copy->names, sizeof(copy->names));
    if (length < 0 && errno != ENOTSUP)
        return error_set_errno(error, -errno, "cannot list its attributes");
    if (fgetxattr(copy->fd, ACL_NAME, NULL, 0) > 0 && fremovexattr(copy->fd, ACL_NAME))
        return error_set_errno(error, -errno, "cannot remove the default ACL of its folder");
    for (int are_acls = 0; are_acls <= 1; are_acls++)
        for (ssize_t at = 0; at < length; at += (ssize_t)strlen(copy->names + at) + 1) {
            const char *name = copy->names + at;
            bool is_acl = !strncmp(name, "system.", strlen("system."));
            int code =
                is_acl != are_acls || belongs_to_content(name) ? 0 : copy_attribute(copy, name);
            if (code)
                return error_set_errno(error, code, "cannot keep its attribute %.100s", name);
        }
    return 0;
}

/* An ACL has already set the mode, and on NFS, setting it again would change the ACL. */
static int copy_mode(int fd, mode_t mode, struct error *error)
{
    struct stat status;
    if (fstat(fd, &status) || ((status.st_mode & 0777) != mode && fchmod(fd, mode)))
        return error_set_errno(error, -errno, "cannot keep its mode");
    return 0;
}

/* In this order, the new file never allows more than the old one. */
int file_access_copy(const char *former, int fd, struct error *error)
{
    struct stat status;
    if (lstat(former, &status))
        return error_set_errno(error, -errno, "cannot read its mode");
    if (!S_ISREG(status.st_mode))
        return error_set(error, -EAGAIN, "another program has replaced it");
    struct copy *copy = memory_new(sizeof(*copy));
    copy->former = former;
    copy->fd = fd;
    int code = copy_owner(copy, &status, error);
    if (!code)
        code = copy_attributes(copy, error);
    free(copy);
    return code ? code : copy_mode(fd, status.st_mode & 0777, error);
}
