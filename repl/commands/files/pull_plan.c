#include "repl/commands/files/pull_plan.h"

#include "common/file.h"
#include "repl/commands/files/folder_path.h"
#include "repl/commands/files/folder_tree.h"
#include "repl/commands/files/path_set.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PATH_BYTES (LIMIT_KEY_BYTES_CAP + 2u) /* with a slash and a NUL */

static const struct {
    int code;
    const char *text;
} reasons[] = {
    {-ELOOP, "a symbolic link is in the way"},
    {-ENOTDIR, "a file or a symbolic link is in the way"},
    {-EISDIR, "a folder is in the way"},
    {-ENXIO, "a special file is in the way"},
    {-EBUSY, "a mount point cannot be replaced or deleted: mount its folder instead"},
    {-EPERM, "it or its folder is immutable or append-only, or only its owner may replace it"},
};

int pull_plan_fail(struct pull_plan *plan, int code, const char *path, const char *reason)
{
    for (size_t i = 0; !reason && i < sizeof(reasons) / sizeof(*reasons); i++)
        if (reasons[i].code == code)
            reason = reasons[i].text;
    buffer_printf(&plan->problems, "%.100s/%.300s: %s%c", plan->name, path,
                  reason ? reason : strerror(-code), '\0');
    return code;
}

/* ---- what is obsolete ---- */

static bool survey(struct pull_plan *plan, int fd, char path[PATH_BYTES]);

static bool survey_file(struct pull_plan *plan, int fd, const char *name, const char *path)
{
    if (path_set_has(&plan->wanted, path) || (plan->owned && !path_set_has(plan->owned, path)))
        return false;
    int code = folder_tree_check_removal(fd, name, false);
    if (code)
        (void)pull_plan_fail(plan, code, path, NULL);
    return !code;
}

/* An empty folder that cannot be deleted, such as a mount point, does no harm. */
static bool survey_folder(struct pull_plan *plan, int fd, const char *name, char path[PATH_BYTES])
{
    memcpy(path + strlen(path), "/", 2);
    bool is_wanted = path_set_has_below(&plan->wanted, path);
    bool is_owned =
        plan->owned ? path_set_has_below(plan->owned, path) : !folder_path_is_of_system(name);
    return (is_wanted || is_owned) && survey(plan, openat(fd, name, FOLDER_TREE_FLAGS), path) &&
           !is_wanted && !folder_tree_check_removal(fd, name, true);
}

/* Returns whether the entry is deleted. Links, special files and what cannot be a key remain. */
static bool survey_entry(struct pull_plan *plan, int fd, const char *name, char path[PATH_BYTES])
{
    struct bytes unused, key = {(const uint8_t *)path, strlen(path)};
    struct stat status;
    if (folder_path_of_key((struct bytes){0}, key, &unused) ||
        fstatat(fd, name, &status, AT_SYMLINK_NOFOLLOW))
        return false;
    if (S_ISDIR(status.st_mode))
        return survey_folder(plan, fd, name, path);
    return S_ISREG(status.st_mode) && survey_file(plan, fd, name, path);
}

/* Adds to plan->obsolete, and returns whether that empties the folder. Closes the descriptor. */
static bool survey(struct pull_plan *plan, int fd, char path[PATH_BYTES])
{
    size_t length = strlen(path);
    DIR *entries = fd < 0 ? NULL : fdopendir(fd);
    bool is_emptied = entries || !pull_plan_fail(plan, -errno, path, NULL);
    for (const struct dirent *entry; entries && (entry = readdir(entries));) {
        const char *name = entry->d_name;
        bool goes = false;
        if (!strcmp(name, ".") || !strcmp(name, "..") ||
            (!strncmp(name, PULL_TEMPORARY, strlen(PULL_TEMPORARY)) &&
             !folder_tree_remove(fd, name)))
            continue;
        if (length + strlen(name) <= LIMIT_KEY_BYTES_CAP) {
            memcpy(path + length, name, strlen(name) + 1);
            goes = survey_entry(plan, fd, name, path);
        }
        if (goes)
            path_set_add(&plan->obsolete, path);
        is_emptied = is_emptied && goes;
    }
    path[length] = '\0';
    (void)(entries ? closedir(entries) : close(fd));
    return is_emptied;
}

/* ---- what is written ---- */

struct pull_step pull_plan_step(const struct pull_file *files, size_t count, size_t begin)
{
    const char *path = files->path;
    struct pull_step step = {files, 1, begin, begin + strcspn(path + begin, "/"), false};
    while (step.count < count && !strncmp(files[step.count].path, path, step.end + 1))
        step.count++;
    return step;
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

enum { STEP_IS_NEEDLESS = 1 };

/* Looks at what has the entry's name now. An append-only folder would take a temporary file, but never
 * let it be renamed or deleted. */
static int examine(const struct pull_plan *plan, int folder, struct pull_step *step)
{
    char path[PATH_BYTES];
    const char *name = path + step->begin;
    struct stat status;
    snprintf(path, sizeof(path), "%.*s", (int)step->end, step->files->path);
    if (fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW)) {
        if (errno != ENOENT)
            return -errno;
        return folder_tree_has_flag(folder, "", STATX_ATTR_APPEND) ? -EPERM : 0;
    }
    if (S_ISDIR(status.st_mode))
        memcpy(path + step->end, "/", 2);
    if (path_set_has(&plan->obsolete, path))
        return 0;
    if (step->files->path[step->end])
        return -ENOTDIR;
    if (!S_ISREG(status.st_mode))
        return S_ISDIR(status.st_mode) ? -EISDIR : S_ISLNK(status.st_mode) ? -ELOOP : -ENXIO;
    if (has_value(folder, name, &status, step->files->value))
        return STEP_IS_NEEDLESS;
    step->replaces = true;
    return folder_tree_check_removal(folder, name, false);
}

/* Returns how many files the step covers. */
static size_t add_step(struct pull_plan *plan, size_t first)
{
    const char *path = plan->files[first].path;
    struct folder_place place;
    int code = folder_tree_descend(plan->fd, path, strlen(path), &place);
    struct pull_step step = pull_plan_step(plan->files + first, plan->count - first, place.length);
    if (!code || code == -ENOENT || code == -ENOTDIR)
        code = examine(plan, place.fd, &step);
    (void)close(place.fd);
    if (code < 0)
        (void)pull_plan_fail(plan, code, path, NULL);
    if (!code)
        plan->steps[plan->steps_count++] = step;
    return step.count;
}

bool pull_plan_make(struct pull_plan *plan)
{
    char path[PATH_BYTES] = "";
    for (size_t i = 0; i < plan->count; i++)
        path_set_add(&plan->wanted, plan->files[i].path);
    (void)survey(plan, openat(plan->fd, ".", FOLDER_TREE_FLAGS), path);
    path_set_sort(&plan->obsolete);
    plan->steps = memory_new_zeroed(plan->count + 1, sizeof(*plan->steps));
    for (size_t i = 0; i < plan->count;)
        i += add_step(plan, i);
    return !plan->problems.length;
}

void pull_plan_free(struct pull_plan *plan)
{
    path_set_free(&plan->wanted);
    path_set_free(&plan->obsolete);
    free(plan->steps);
    buffer_free(&plan->problems);
    *plan = (struct pull_plan){.fd = -1};
}
