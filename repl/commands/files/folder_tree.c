#include "repl/commands/files/folder_tree.h"

#include "repl/commands/files/folder_path.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

int folder_tree_descend(int root, const char *path, size_t length, struct folder_place *ret_place)
{
    *ret_place = (struct folder_place){.fd = openat(root, ".", FOLDER_TREE_FLAGS)};
    while (ret_place->fd >= 0) {
        char name[FOLDER_PATH_NAME_BYTES_MAX + 1];
        const char *rest = path + ret_place->length;
        const char *slash = memchr(rest, '/', length - ret_place->length);
        if (!slash)
            return 0;
        snprintf(name, sizeof(name), "%.*s", (int)(slash - rest), rest);
        int fd = openat(ret_place->fd, name, FOLDER_TREE_FLAGS);
        if (fd < 0)
            return -errno;
        (void)close(ret_place->fd);
        *ret_place = (struct folder_place){fd, (size_t)(slash - path) + 1};
    }
    return -errno;
}

bool folder_tree_has_flag(int folder, const char *name, unsigned flag)
{
    struct statx status;
    return !statx(folder, name, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW, 0, &status) &&
           status.stx_attributes & flag;
}

/* This asks Linux to delete a file as a folder, or a folder as a file. It refuses the wrong type only
 * after its other checks: a read-only file system, the rights to the folder, the sticky bit, and the
 * flags immutable and append-only. Only the check for a mount point comes later. */
int folder_tree_check_removal(int folder, const char *name, bool is_folder)
{
    if (folder_tree_has_flag(folder, name, STATX_ATTR_MOUNT_ROOT))
        return -EBUSY;
    if (!unlinkat(folder, name, is_folder ? 0 : AT_REMOVEDIR) || errno == ENOENT)
        return 0;
    return errno == (is_folder ? EISDIR : ENOTDIR) ? 0 : -errno;
}

int folder_tree_remove(int folder, const char *name)
{
    if (!unlinkat(folder, name, 0))
        return 0;
    if (errno != EISDIR)
        return -errno;
    if (folder_tree_has_flag(folder, name, STATX_ATTR_MOUNT_ROOT))
        return -EBUSY;
    int fd = openat(folder, name, FOLDER_TREE_FLAGS);
    DIR *entries = fd < 0 ? NULL : fdopendir(fd);
    for (const struct dirent *entry; entries && (entry = readdir(entries));)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            (void)folder_tree_remove(fd, entry->d_name);
    (void)(entries ? closedir(entries) : close(fd));
    return unlinkat(folder, name, AT_REMOVEDIR) ? -errno : 0;
}
