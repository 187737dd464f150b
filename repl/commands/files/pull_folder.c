#include "repl/commands/files/pull_folder.h"

#include "common/entropy.h"
#include "common/file.h"
#include "repl/client/interrupt.h"
#include "repl/client/limits.h"
#include "repl/commands/files/folder_path.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define PATH_BYTES (LIMIT_KEY_BYTES_CAP + 2u) /* with a slash and a NUL */
#define TEMPORARY_BYTES 64u
#define NOT_STAGED SIZE_MAX

struct update {
    struct pull_folder *folder;
    const struct pull_file *files;
    size_t count;
    struct buffer wanted;   /* the paths of the files */
    struct buffer obsolete; /* paths to delete; those of folders end with a slash */
    /* For each file: the length of the path of the folder with its temporary file. This is the deepest
     * one that existed. */
    size_t *staged;
    uint64_t id; /* in temporary names */
    unsigned syncs;
    struct error *error;
};

/* ---- arrays of paths ---- */

static size_t paths_count(const struct buffer *paths)
{
    return paths->length / sizeof(char *);
}

static char *paths_at(const struct buffer *paths, size_t index)
{
    char *path;
    memcpy(&path, paths->bytes + index * sizeof(path), sizeof(path));
    return path;
}

static void paths_add(struct buffer *paths, const char *path)
{
    char *copy = memory_copy_string(path);
    buffer_append(paths, &copy, sizeof(copy));
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void paths_sort(struct buffer *paths)
{
    if (paths->length)
        qsort(paths->bytes, paths_count(paths), sizeof(char *), compare_paths);
}

/* The first of the sorted paths that is not less than this one, or "". */
static const char *paths_seek(const struct buffer *paths, const char *path)
{
    size_t low = 0, high = paths_count(paths);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(paths_at(paths, middle), path) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < paths_count(paths) ? paths_at(paths, low) : "";
}

static bool paths_have(const struct buffer *paths, const char *path)
{
    return !strcmp(paths_seek(paths, path), path);
}

static bool paths_have_below(const struct buffer *paths, const char *folder)
{
    return !strncmp(paths_seek(paths, folder), folder, strlen(folder));
}

static void paths_free(struct buffer *paths)
{
    for (size_t i = 0; i < paths_count(paths); i++)
        free(paths_at(paths, i));
    buffer_free(paths);
}

/* ---- folders ---- */

static int fail(const struct update *update, int code, const char *path)
{
    const char *reason = code == -ELOOP     ? "a symbolic link is in the way"
                         : code == -ENOTDIR ? "a file or a symbolic link is in the way"
                         : code == -EISDIR  ? "a folder is in the way"
                         : code == -ENXIO   ? "a special file is in the way"
                                            : strerror(-code);
    return error_set(update->error, code, "%.100s/%.300s: %s", update->folder->name, path, reason);
}

/* Beyond the limit, the caller relies on sync_rest. */
static int sync_one(struct update *update, int fd)
{
    struct stat own, root;
    if (++update->syncs > REPL_PULL_SYNCS_MAX && !fstat(fd, &own) &&
        !fstat(update->folder->fd, &root) && own.st_dev == root.st_dev)
        return 0;
    return fsync(fd) && errno != EINVAL ? -errno : 0;
}

static int sync_rest(struct update *update)
{
    bool is_needed = update->syncs > REPL_PULL_SYNCS_MAX;
    update->syncs = 0;
    return is_needed && syncfs(update->folder->fd) ? fail(update, -errno, "") : 0;
}

enum descent { DESCENT_OPENS, DESCENT_CREATES, DESCENT_SYNCS };

/* A folder on a path. */
struct place {
    int fd;
    size_t length; /* of its path, with the final slash */
};

/* Opens the folders whose slashes are among the first `length` bytes of the path. Also after an error,
 * *ret_place is the last one that it has reached, and must be closed. */
static int descend(struct update *update, const char *path, size_t length, enum descent descent,
                   struct place *ret_place)
{
    *ret_place = (struct place){.fd = openat(update->folder->fd, ".", FOLDER_FLAGS)};
    while (ret_place->fd >= 0) {
        char name[FOLDER_PATH_NAME_BYTES_MAX + 1];
        const char *rest = path + ret_place->length;
        const char *slash = memchr(rest, '/', length - ret_place->length);
        int code = descent == DESCENT_SYNCS ? sync_one(update, ret_place->fd) : 0;
        if (code || !slash)
            return code;
        snprintf(name, sizeof(name), "%.*s", (int)(slash - rest), rest);
        if (descent == DESCENT_CREATES && mkdirat(ret_place->fd, name, 0777) && errno != EEXIST)
            return -errno;
        int fd = openat(ret_place->fd, name, FOLDER_FLAGS);
        if (fd < 0)
            return -errno;
        (void)close(ret_place->fd);
        *ret_place = (struct place){fd, (size_t)(slash - path) + 1};
    }
    return -errno;
}

/* ---- what is obsolete ---- */

static int survey(struct update *update, int fd, char path[PATH_BYTES], bool *ret_is_emptied);

/* *ret_goes: the entry is deleted. Links, special files and what cannot be a key always remain. */
static int survey_entry(struct update *update, int fd, const char *name, char path[PATH_BYTES],
                        bool *ret_goes)
{
    const struct pull_folder *folder = update->folder;
    struct bytes unused, key = {(const uint8_t *)path, strlen(path)};
    struct stat status;
    if (folder_path_of_key((struct bytes){0}, key, &unused) ||
        fstatat(fd, name, &status, AT_SYMLINK_NOFOLLOW))
        return 0;
    if (S_ISREG(status.st_mode))
        *ret_goes = !paths_have(&update->wanted, path) &&
                    (folder->deletes_others || paths_have(&folder->owned, path));
    if (!S_ISDIR(status.st_mode))
        return 0;
    memcpy(path + key.length, "/", 2);
    bool is_wanted = paths_have_below(&update->wanted, path);
    if (!is_wanted && !folder->deletes_others && !paths_have_below(&folder->owned, path))
        return 0;
    int code = survey(update, openat(fd, name, FOLDER_FLAGS), path, ret_goes);
    *ret_goes = *ret_goes && !is_wanted;
    return code;
}

/* Adds to update->obsolete, a folder after its content, and deletes the temporary files of a pull that
 * was killed. Closes the descriptor. */
static int survey(struct update *update, int fd, char path[PATH_BYTES], bool *ret_is_emptied)
{
    size_t length = strlen(path);
    const struct dirent *entry;
    DIR *entries = fd < 0 ? NULL : fdopendir(fd);
    int code = entries ? 0 : fail(update, -errno, path);
    *ret_is_emptied = true;
    while (entries && !code && (entry = readdir(entries))) {
        const char *name = entry->d_name;
        bool goes = false;
        if (!strcmp(name, ".") || !strcmp(name, "..") ||
            (!strncmp(name, PULL_FOLDER_TEMPORARY, strlen(PULL_FOLDER_TEMPORARY)) &&
             !unlinkat(fd, name, 0)))
            continue;
        if (length + strlen(name) <= LIMIT_KEY_BYTES_CAP) {
            memcpy(path + length, name, strlen(name) + 1);
            code = survey_entry(update, fd, name, path, &goes);
        }
        if (goes)
            paths_add(&update->obsolete, path);
        *ret_is_emptied = *ret_is_emptied && goes;
    }
    path[length] = '\0';
    (void)(entries ? closedir(entries) : close(fd));
    return code;
}

/* Whether the first `length` bytes of the path, followed by `end`, are deleted. */
static bool is_obsolete(const struct update *update, const char *path, size_t length,
                        const char *end)
{
    char whole[PATH_BYTES];
    snprintf(whole, sizeof(whole), "%.*s%s", (int)length, path, end);
    return paths_have(&update->obsolete, whole);
}

/* ---- temporary files ---- */

static void name_temporary(const struct update *update, size_t index, char name[TEMPORARY_BYTES])
{
    snprintf(name, TEMPORARY_BYTES, PULL_FOLDER_TEMPORARY "%" PRIx64 ".%zu", update->id, index);
}

static bool has_value(int folder, const char *name, const struct stat *status, struct bytes value)
{
    if ((uint64_t)status->st_size != value.length)
        return false;
    uint8_t *content = memory_new(value.length + 1);
    int fd = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    bool is_equal = fd >= 0 && !file_read_at("pull.read", fd, content, value.length, 0) &&
                    !memcmp(content, value.bytes, value.length);
    (void)close(fd);
    free(content);
    return is_equal;
}

/* Only root can keep the owner. The rights of one group must not pass to another one, and new content
 * must not become set-user-ID. */
static int keep_access(int fd, const struct stat *former)
{
    mode_t mode = former->st_mode & 0777;
    if (fchown(fd, former->st_uid, former->st_gid) && fchown(fd, (uid_t)-1, former->st_gid) &&
        (mode >> 3 & 7) != (mode & 7))
        return -errno;
    return fchmod(fd, mode) ? -errno : 0;
}

/* former: of the file that it will replace; NULL: there is none. */
static int write_temporary(struct update *update, size_t index, struct place place,
                           const struct stat *former)
{
    char name[TEMPORARY_BYTES];
    struct bytes value = update->files[index].value;
    name_temporary(update, index, name);
    int fd = openat(place.fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, former ? 0600 : 0666);
    if (fd < 0)
        return -errno;
    update->staged[index] = place.length;
    int code = file_write_at("pull.write", fd, value.bytes, value.length, 0);
    if (!code && former)
        code = keep_access(fd, former);
    if (!code)
        code = sync_one(update, fd);
    return close(fd) && !code ? -errno : code;
}

/* All folders of the file exist. */
static int stage_in_place(struct update *update, size_t index, struct place place)
{
    const struct pull_file *file = &update->files[index];
    const char *name = file->path + place.length;
    struct stat status;
    if (fstatat(place.fd, name, &status, AT_SYMLINK_NOFOLLOW))
        return errno == ENOENT ? write_temporary(update, index, place, NULL) : -errno;
    if (S_ISDIR(status.st_mode))
        return is_obsolete(update, file->path, strlen(file->path), "/")
                   ? write_temporary(update, index, place, NULL)
                   : -EISDIR;
    if (!S_ISREG(status.st_mode))
        return S_ISLNK(status.st_mode) ? -ELOOP : -ENXIO;
    if (has_value(place.fd, name, &status, file->value))
        return 0;
    return write_temporary(update, index, place, &status);
}

static int stage(struct update *update, size_t index)
{
    const char *path = update->files[index].path;
    struct place place;
    int code = descend(update, path, strlen(path), DESCENT_OPENS, &place);
    size_t reached = place.length + strcspn(path + place.length, "/");
    if (!code)
        code = stage_in_place(update, index, place);
    else if (code == -ENOENT || (code == -ENOTDIR && is_obsolete(update, path, reached, "")))
        code = write_temporary(update, index, place, NULL);
    (void)close(place.fd);
    return code ? fail(update, code, path) : 0;
}

static void discard(struct update *update, size_t index)
{
    char name[TEMPORARY_BYTES];
    struct place place;
    name_temporary(update, index, name);
    if (!descend(update, update->files[index].path, update->staged[index], DESCENT_OPENS, &place))
        (void)unlinkat(place.fd, name, 0);
    (void)close(place.fd);
}

/* ---- changes ---- */

static int delete_path(struct update *update, const char *path)
{
    struct place place;
    size_t last = strlen(path) - 1;
    bool is_folder = path[last] == '/';
    int code = descend(update, path, last, DESCENT_OPENS, &place);
    if (!code && unlinkat(place.fd, path + place.length, is_folder ? AT_REMOVEDIR : 0))
        code = -errno;
    (void)close(place.fd);
    update->folder->deleted += !code && !is_folder;
    /* A folder may be a mount point, or have got a new file. */
    return code && code != -ENOENT && !is_folder ? fail(update, code, path) : 0;
}

static int install(struct update *update, size_t index)
{
    char name[TEMPORARY_BYTES];
    const char *path = update->files[index].path;
    struct place from, to = {.fd = -1};
    name_temporary(update, index, name);
    int code = descend(update, path, update->staged[index], DESCENT_OPENS, &from);
    if (!code)
        code = descend(update, path, strlen(path), DESCENT_CREATES, &to);
    if (!code && renameat(from.fd, name, to.fd, path + to.length))
        code = -errno;
    (void)close(from.fd);
    (void)close(to.fd);
    update->folder->written += !code;
    return code ? fail(update, code, path) : 0;
}

/* The folders of a deleted file may be gone, or be files now. */
static int sync_folders(struct update *update, const char *path)
{
    struct place place;
    int code = descend(update, path, strlen(path), DESCENT_SYNCS, &place);
    (void)close(place.fd);
    return code && code != -ENOENT && code != -ENOTDIR ? fail(update, code, path) : 0;
}

/* In descending order, the content of a folder comes before the folder. */
static int commit(struct update *update)
{
    int code = 0;
    for (size_t i = paths_count(&update->obsolete); !code && i-- > 0;)
        code = delete_path(update, paths_at(&update->obsolete, i));
    for (size_t i = 0; !code && i < update->count; i++)
        if (update->staged[i] != NOT_STAGED)
            code = install(update, i);
    for (size_t i = 0; !code && i < paths_count(&update->obsolete); i++)
        code = sync_folders(update, paths_at(&update->obsolete, i));
    for (size_t i = 0; !code && i < update->count; i++)
        if (update->staged[i] != NOT_STAGED)
            code = sync_folders(update, update->files[i].path);
    return code ? code : sync_rest(update);
}

static int prepare(struct update *update)
{
    char path[PATH_BYTES] = "";
    bool is_emptied;
    int code = survey(update, openat(update->folder->fd, ".", FOLDER_FLAGS), path, &is_emptied);
    paths_sort(&update->obsolete);
    for (size_t i = 0; !code && i < update->count; i++)
        code = interrupt_requested ? error_set(update->error, -EINTR, "interrupted")
                                   : stage(update, i);
    return code ? code : sync_rest(update);
}

/* After a commit that has failed, the folder has files of both states. */
static void take_ownership(struct update *update, bool is_complete)
{
    struct buffer *owned = &update->folder->owned;
    struct buffer all = {0};
    for (size_t i = 0; i < update->count; i++)
        paths_add(&all, update->files[i].path);
    for (size_t i = 0; !is_complete && i < paths_count(owned); i++)
        if (!paths_have(&update->wanted, paths_at(owned, i)))
            paths_add(&all, paths_at(owned, i));
    paths_sort(&all);
    paths_free(owned);
    *owned = all;
}

int pull_folder_update(struct pull_folder *folder, const struct pull_file *files, size_t count,
                       struct error *error)
{
    struct update update = {.folder = folder,
                            .files = files,
                            .count = count,
                            .staged = memory_new_zeroed(count + 1, sizeof(size_t)),
                            .id = entropy_number(),
                            .error = error};
    for (size_t i = 0; i < count; i++) {
        update.staged[i] = NOT_STAGED;
        paths_add(&update.wanted, files[i].path);
    }
    int code = prepare(&update);
    if (!code) {
        code = commit(&update);
        take_ownership(&update, !code);
    }
    for (size_t i = 0; code && i < count; i++)
        if (update.staged[i] != NOT_STAGED)
            discard(&update, i);
    paths_free(&update.wanted);
    paths_free(&update.obsolete);
    free(update.staged);
    return code;
}

/* ---- the folder ---- */

/* The user has chosen this path, so it may contain links. Not every file system has locks. */
int pull_folder_open(struct pull_folder *folder, struct error *error)
{
    char *path = memory_copy_string(folder->name);
    int code = 0; /* of the first folder that cannot be created */
    for (size_t end = 1; folder->name[end - 1]; end++) {
        if (path[end] && path[end] != '/')
            continue;
        path[end] = '\0';
        if (mkdir(path, 0777) && errno != EEXIST && !code)
            code = -errno;
        path[end] = folder->name[end];
    }
    free(path);
    folder->fd = open(folder->name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder->fd < 0)
        return error_set_errno(error, code ? code : -errno, "%s", folder->name);
    if (!flock(folder->fd, LOCK_EX | LOCK_NB) || errno != EWOULDBLOCK)
        return 0;
    pull_folder_close(folder);
    return error_set(error, -EWOULDBLOCK, "%s: waiting for another pull", folder->name);
}

void pull_folder_close(struct pull_folder *folder)
{
    (void)close(folder->fd);
    folder->fd = -1;
}

void pull_folder_free(struct pull_folder *folder)
{
    paths_free(&folder->owned);
}
