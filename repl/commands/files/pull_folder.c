#include "repl/commands/files/pull_folder.h"

#include "common/entropy.h"
#include "common/file.h"
#include "repl/client/interrupt.h"
#include "repl/client/limits.h"
#include "repl/commands/files/file_access.h"
#include "repl/commands/files/folder_path.h"
#include "repl/commands/files/folder_tree.h"
#include "repl/commands/files/path_set.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME_BYTES (FOLDER_PATH_NAME_BYTES_MAX + 1u)

static int fail(struct pull_folder *folder, int code, const char *path)
{
    return code ? pull_plan_fail(&folder->plan, code, path, NULL) : 0;
}

/* The index after those of the steps is that of the preview. */
static void name_temporary(const struct pull_folder *folder, size_t index, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, PULL_TEMPORARY "%" PRIx64 ".%zu", folder->id, index);
}

static void name_entry(const struct pull_step *step, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "%.*s", (int)(step->end - step->begin),
             step->files->path + step->begin);
}

/* ---- syncing ---- */

/* Beyond the limit, the caller relies on sync_rest. A preview need not survive a crash. */
static int sync_one(struct pull_folder *folder, int fd)
{
    struct stat own, root;
    if (folder->preview || (++folder->syncs > REPL_PULL_SYNCS_MAX && !fstat(fd, &own) &&
                            !fstat(folder->plan.fd, &root) && own.st_dev == root.st_dev))
        return 0;
    return fsync(fd) && errno != EINVAL ? -errno : 0;
}

static int sync_rest(struct pull_folder *folder)
{
    bool is_needed = folder->syncs > REPL_PULL_SYNCS_MAX;
    folder->syncs = 0;
    return is_needed && syncfs(folder->plan.fd) ? fail(folder, -errno, "") : 0;
}

/* The folders of a deleted file may be gone, or be files now. */
static int sync_parent(struct pull_folder *folder, const char *path, size_t length)
{
    struct folder_place place;
    int code = folder_tree_descend(folder->plan.fd, path, length, &place);
    if (!code)
        code = sync_one(folder, place.fd);
    (void)close(place.fd);
    return code == -ENOENT || code == -ENOTDIR ? 0 : fail(folder, code, path);
}

/* ---- temporary files ---- */

/* The ACL of a file that cannot be opened can only be read by a path. That in /proc has no links that
 * another user could change. */
static int keep_access(struct pull_folder *folder, int parent, const struct pull_step *step, int fd)
{
    char former[PATH_MAX];
    struct error error = {""};
    const char *path = step->files->path;
    snprintf(former, sizeof(former), "/proc/self/fd/%d/%s", parent, path + step->begin);
    if (access("/proc/self/fd", F_OK))
        snprintf(former, sizeof(former), "%s/%s", folder->name, path);
    int code = file_access_copy(former, fd, &error);
    return code ? pull_plan_fail(&folder->plan, code, path, error.text) : 0;
}

static int write_file(struct pull_folder *folder, int parent, const char *name,
                      const struct pull_step *step)
{
    const struct pull_file *file = step->files;
    if (interrupt_requested)
        return pull_plan_fail(&folder->plan, -EINTR, file->path, "interrupted");
    int fd =
        openat(parent, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, step->replaces ? 0600 : 0666);
    if (fd < 0)
        return fail(folder, -errno, file->path);
    int code = file_write_at("pull.write", fd, file->value.bytes, file->value.length, 0);
    if (fail(folder, code, file->path) == 0 && step->replaces)
        code = keep_access(folder, parent, step, fd);
    if (!code)
        code = fail(folder, sync_one(folder, fd), file->path);
    return close(fd) && !code ? fail(folder, -errno, file->path) : code;
}

static int write_entry(struct pull_folder *folder, int parent, const char *name,
                       const struct pull_step *step);

/* `begin`: of the part of the paths that is inside the new folder. */
static int write_folder(struct pull_folder *folder, int parent, const char *name,
                        const struct pull_file *files, size_t count, size_t begin)
{
    const char *path = begin ? files->path : name;
    int fd =
        mkdirat(parent, name, begin ? 0777 : 0700) ? -1 : openat(parent, name, FOLDER_TREE_FLAGS);
    int code = fd < 0 ? fail(folder, -errno, path) : 0;
    for (size_t i = 0; !code && i < count;) {
        char inner[NAME_BYTES];
        struct pull_step step = pull_plan_step(files + i, count - i, begin);
        name_entry(&step, inner);
        code = write_entry(folder, fd, inner, &step);
        i += step.count;
    }
    if (!code)
        code = fail(folder, sync_one(folder, fd), path);
    (void)close(fd);
    return code;
}

static int write_entry(struct pull_folder *folder, int parent, const char *name,
                       const struct pull_step *step)
{
    return step->files->path[step->end]
               ? write_folder(folder, parent, name, step->files, step->count, step->end + 1)
               : write_file(folder, parent, name, step);
}

/* ---- steps ---- */

typedef int step_fn(struct pull_folder *folder, int parent, const char *temporary,
                    const struct pull_step *step);

static int run_step(struct pull_folder *folder, size_t index, step_fn *fn)
{
    const struct pull_step *step = &folder->plan.steps[index];
    char temporary[NAME_BYTES];
    struct folder_place place;
    name_temporary(folder, index, temporary);
    int code = folder_tree_descend(folder->plan.fd, step->files->path, step->begin, &place);
    code = code ? fail(folder, code, step->files->path) : fn(folder, place.fd, temporary, step);
    (void)close(place.fd);
    return code;
}

static int install(struct pull_folder *folder, int parent, const char *temporary,
                   const struct pull_step *step)
{
    char name[NAME_BYTES];
    name_entry(step, name);
    if (renameat(parent, temporary, parent, name))
        return fail(folder, -errno, step->files->path);
    folder->written += step->count;
    return 0;
}

static int discard(struct pull_folder *folder, int parent, const char *temporary,
                   const struct pull_step *step)
{
    (void)folder;
    (void)step;
    return folder_tree_remove(parent, temporary);
}

int pull_folder_stage(struct pull_folder *folder, const struct pull_file *files, size_t count)
{
    folder->plan.files = files;
    folder->plan.count = count;
    int code = pull_plan_make(&folder->plan) ? 0 : -EINVAL;
    while (!code && folder->staged < folder->plan.steps_count)
        code = run_step(folder, folder->staged++, write_entry);
    return code ? code : sync_rest(folder);
}

/* ---- the preview ---- */

/* It is inside the folder, because secrets must not reach another file system. */
int pull_folder_preview(struct pull_folder *folder)
{
    const struct pull_plan *plan = &folder->plan;
    char name[NAME_BYTES], root[PATH_MAX];
    struct buffer path = {0};
    if (!realpath(folder->name, root))
        return fail(folder, -errno, "");
    if (folder_tree_has_flag(plan->fd, "", STATX_ATTR_APPEND))
        return fail(folder, -EPERM, "");
    name_temporary(folder, plan->steps_count, name);
    buffer_printf(&path, "%s/%s%c", root, name, '\0');
    folder->preview = (char *)path.bytes;
    return write_folder(folder, plan->fd, name, plan->files, plan->count, 0);
}

static void remove_preview(struct pull_folder *folder)
{
    if (folder->preview)
        (void)folder_tree_remove(folder->plan.fd, strrchr(folder->preview, '/') + 1);
    free(folder->preview);
    folder->preview = NULL;
}

/* ---- the swap ---- */

static int delete_path(struct pull_folder *folder, const char *path)
{
    struct folder_place place;
    size_t last = strlen(path) - 1;
    bool is_folder = path[last] == '/';
    int code = folder_tree_descend(folder->plan.fd, path, last, &place);
    if (!code && unlinkat(place.fd, path + place.length, is_folder ? AT_REMOVEDIR : 0))
        code = -errno;
    (void)close(place.fd);
    folder->deleted += !code && !is_folder;
    /* A folder may have got a new file. */
    return code == -ENOENT || is_folder ? 0 : fail(folder, code, path);
}

/* After a swap that has failed, the folder has files of both states. */
static void take_ownership(struct pull_folder *folder, bool is_complete)
{
    struct buffer all = {0};
    for (size_t i = 0; i < folder->plan.count; i++)
        path_set_add(&all, folder->plan.files[i].path);
    for (size_t i = 0; !is_complete && i < path_set_count(&folder->owned); i++)
        if (!path_set_has(&folder->plan.wanted, path_set_at(&folder->owned, i)))
            path_set_add(&all, path_set_at(&folder->owned, i));
    path_set_sort(&all);
    path_set_free(&folder->owned);
    folder->owned = all;
}

/* In descending order, the content of a folder comes before the folder. */
int pull_folder_swap(struct pull_folder *folder)
{
    struct pull_plan *plan = &folder->plan;
    int code = 0;
    remove_preview(folder);
    for (size_t i = path_set_count(&plan->obsolete); !code && i-- > 0;)
        code = delete_path(folder, path_set_at(&plan->obsolete, i));
    for (size_t i = 0; !code && i < plan->steps_count; i++)
        code = run_step(folder, i, install);
    take_ownership(folder, !code);
    if (code)
        return pull_plan_fail(plan, code, "", "the folder may have files of two revisions");
    folder->staged = 0;
    for (size_t i = 0; !code && i < path_set_count(&plan->obsolete); i++) {
        const char *path = path_set_at(&plan->obsolete, i);
        code = sync_parent(folder, path, strlen(path) - 1);
    }
    for (size_t i = 0; !code && i < plan->steps_count; i++)
        code = sync_parent(folder, plan->steps[i].files->path, plan->steps[i].begin);
    return code ? code : sync_rest(folder);
}

/* ---- the folder ---- */

/* The user has chosen this path, so it may contain links. Not every file system has locks. */
int pull_folder_open(struct pull_folder *folder)
{
    struct pull_plan *plan = &folder->plan;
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
    folder->id = entropy_number();
    *plan = (struct pull_plan){.name = folder->name,
                               .owned = folder->deletes_others ? NULL : &folder->owned,
                               .fd = open(folder->name, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    if (plan->fd >= 0 && (!flock(plan->fd, LOCK_EX | LOCK_NB) || errno != EWOULDBLOCK))
        return 0;
    code = plan->fd < 0 && code ? code : -errno;
    buffer_printf(&plan->problems, "%s: %s%c", folder->name,
                  code == -EWOULDBLOCK ? "waiting for another pull" : strerror(-code), '\0');
    return code;
}

void pull_folder_close(struct pull_folder *folder)
{
    remove_preview(folder);
    while (folder->staged)
        (void)run_step(folder, --folder->staged, discard);
    folder->syncs = 0;
    (void)close(folder->plan.fd);
    pull_plan_free(&folder->plan);
}

void pull_folder_free(struct pull_folder *folder)
{
    path_set_free(&folder->owned);
}
