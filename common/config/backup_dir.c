#include "common/config/backup_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

/* With these flags, the kernel describes a mount point without asking its server. */
#define FROM_CACHE (AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT | AT_SYMLINK_NOFOLLOW)

bool backup_dir_is_local(const struct config *config, const char *data_dir)
{
    const char *path = config->backup_dir;
    struct stat root, data;
    if (!path[0] || stat("/", &root))
        return false;
    if (stat(data_dir, &data))
        data = root;
    for (const char *end = path; *end;) {
        char part[LIMIT_PATH_BYTES_MAX];
        struct statx status;
        end = strchrnul(end + 1, '/');
        (void)snprintf(part, sizeof(part), "%.*s", (int)(end - path), path);
        if (statx(AT_FDCWD, part, FROM_CACHE, STATX_TYPE, &status) || !S_ISDIR(status.stx_mode))
            return false;
        dev_t device = makedev(status.stx_dev_major, status.stx_dev_minor);
        if (device != root.st_dev && device != data.st_dev)
            return false;
    }
    return true;
}

/* A lost disk must not take the backup with it, and the sandboxes of the other daemons hide data_dir. */
int backup_dir_check(const struct config *config, const char *data_dir, struct error *error)
{
    char data[LIMIT_PATH_BYTES_MAX], backup[LIMIT_PATH_BYTES_MAX];
    if (!realpath(data_dir, data) || !realpath(config->backup_dir, backup))
        return 0; /* a directory that does not exist yet contains nothing */
    size_t length = strlen(data);
    if (strncmp(data, backup, length) != 0 || (backup[length] && backup[length] != '/'))
        return 0;
    return error_set(error, -EINVAL, "backup_dir (%s) must not be in data_dir (%s)", backup, data);
}
