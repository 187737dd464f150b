#include "repl/commands/files/push_files.h"

#include "repl/commands/files/exclude.h"
#include "repl/commands/files/folder_path.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_BYTES (64u << 10)

struct walk {
    struct plan *plan;
    struct bytes prefix;
    char *root;         /* the folder, without links */
    struct buffer path; /* of the current entry: the folder as it was given, a slash, the rest */
    size_t path_begin;  /* of the rest */
    struct buffer key, content;
    size_t bytes; /* counts towards REPL_PUSH_BYTES_MAX */
    struct buffer *keys;
    int exit_code; /* of the plan */
};

/* A folder that is being read. */
struct ancestor {
    const struct ancestor *parent;
    struct stat status;
};

/* ---- exclusions ---- */

bool push_files_ignores(const struct options *options, struct bytes path)
{
    char name[LIMIT_KEY_BYTES_CAP + 1];
    for (size_t begin = 0, end = 0; end < path.length; end++) {
        if (path.bytes[end] != '/')
            continue;
        snprintf(name, sizeof(name), "%.*s", (int)(end - begin), (const char *)path.bytes + begin);
        if (folder_path_is_of_system(name))
            return true;
        begin = end + 1;
    }
    return exclude_covers(options, path);
}

/* While a file has unsaved changes, Emacs has a link beside it that leads to nothing. */
static bool is_skipped(const char *path, const char *name)
{
    struct stat status;
    if (!strcmp(name, ".git") || !strncmp(name, ".conure-", strlen(".conure-")))
        return true;
    if (lstat(path, &status))
        return false;
    if (S_ISLNK(status.st_mode))
        return !strncmp(name, ".#", 2) && stat(path, &status);
    return S_ISSOCK(status.st_mode) || (S_ISDIR(status.st_mode) && folder_path_is_of_system(name));
}

/* ---- reading ---- */

/* The functions that return a text return the reason for a refusal, or NULL. */
static const char *read_folder(struct walk *walk, const struct ancestor *folder);

static const char *path_of(struct walk *walk)
{
    *buffer_reserve(&walk->path, 1) = '\0';
    return (const char *)walk->path.bytes;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static const char *check_link(struct walk *walk)
{
    char *target = realpath(path_of(walk), NULL);
    if (!target)
        return errno == ENOENT ? "the link leads to nothing" : strerror(errno);
    size_t length = strcmp(walk->root, "/") ? strlen(walk->root) : 0;
    bool is_inside =
        !strncmp(target, walk->root, length) && (target[length] == '/' || !target[length]);
    const char *why = is_inside ? NULL : "the link leads out of the folder";
    for (const char *at = target + length; !why && (at = strstr(at, "/.git")); at++)
        if (at[5] == '/' || !at[5])
            why = "the link leads into .git";
    free(target);
    return why;
}

static const char *read_file(struct walk *walk)
{
    struct buffer *content = &walk->content;
    int fd = open(path_of(walk), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0)
        return strerror(errno);
    ssize_t bytes = 1;
    content->length = 0;
    while (content->length <= LIMIT_VALUE_BYTES_CAP &&
           (bytes = read(fd, buffer_reserve(content, READ_BYTES), READ_BYTES)) > 0)
        content->length += (size_t)bytes;
    const char *why = bytes < 0   ? strerror(errno)
                      : bytes > 0 ? "the file is larger than 16 MiB, the limit for any value"
                                  : NULL;
    (void)close(fd);
    if (why)
        return why;
    struct buffer key = {};
    buffer_append(&key, walk->key.bytes, walk->key.length);
    buffer_append(walk->keys, &key, sizeof(key));
    walk->exit_code = plan_want(
        walk->plan, &(struct change){.key = buffer_bytes(&key), .value = buffer_bytes(content)});
    walk->bytes += content->length;
    return NULL;
}

static const char *read_entry(struct walk *walk, const struct ancestor *parent)
{
    struct ancestor entry = {.parent = parent};
    struct bytes path = {walk->path.bytes + walk->path_begin, walk->path.length - walk->path_begin};
    walk->key.length = 0;
    walk->bytes += REPL_PLAN_KEY_BYTES + walk->prefix.length + path.length;
    const char *why = folder_path_append_key(walk->prefix, path, LIMIT_KEY_BYTES_CAP, &walk->key);
    if (why)
        return why;
    if (lstat(path_of(walk), &entry.status))
        return strerror(errno);
    if (S_ISLNK(entry.status.st_mode)) {
        why = check_link(walk);
        if (why || stat(path_of(walk), &entry.status))
            return why ? why : strerror(errno);
    }
    if (S_ISREG(entry.status.st_mode))
        return read_file(walk);
    if (!S_ISDIR(entry.status.st_mode))
        return "it is neither a regular file nor a folder";
    for (; parent; parent = parent->parent)
        if (is_same_file(&parent->status, &entry.status))
            return "the link forms a loop";
    return read_folder(walk, &entry);
}

/* Kubernetes keeps the files of a ConfigMap or Secret in a folder whose name begins with two dots.
 * The visible names are links through "..data", which it replaces to update all of them. */
static bool find_volume(DIR *entries, struct stat *ret_data)
{
    return !fstatat(dirfd(entries), "..data", ret_data, AT_SYMLINK_NOFOLLOW) &&
           S_ISLNK(ret_data->st_mode);
}

static void visit(struct walk *walk, const struct ancestor *folder, const char *name)
{
    size_t length = walk->path.length;
    buffer_printf(&walk->path, "%s%s", length > walk->path_begin ? "/" : "", name);
    const char *path = path_of(walk), *why;
    if (!exclude_matches(walk->plan->invocation->options, path + walk->path_begin)) {
        if (is_skipped(path, name))
            plan_report(walk->plan, EXIT_CODE_OK, buffer_bytes(&walk->path), "skipped");
        else if ((why = read_entry(walk, folder)))
            plan_report(walk->plan, EXIT_CODE_FAILURE, buffer_bytes(&walk->path), why);
    }
    walk->path.length = length;
}

static const char *read_folder(struct walk *walk, const struct ancestor *folder)
{
    DIR *entries = opendir(path_of(walk));
    if (!entries)
        return strerror(errno);
    struct stat before, after;
    bool is_volume = find_volume(entries, &before);
    const char *why = NULL;
    while (!walk->exit_code && walk->bytes <= REPL_PUSH_BYTES_MAX) {
        errno = 0;
        const struct dirent *entry = readdir(entries);
        if (!entry) {
            why = errno ? strerror(errno) : NULL;
            break;
        }
        const char *name = entry->d_name;
        if (strcmp(name, ".") != 0 && (strncmp(name, "..", 2) != 0 || (name[2] && !is_volume)))
            visit(walk, folder, name);
    }
    if (!why && is_volume && !(find_volume(entries, &after) && is_same_file(&before, &after)))
        why = "the volume was updated while it was read: try again";
    (void)closedir(entries);
    return why;
}

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(buffer_bytes(a), buffer_bytes(b));
}

_Static_assert(REPL_PUSH_BYTES_MAX >> 20 == 256 && LIMIT_VALUE_BYTES_CAP >> 20 == 16,
               "the refusals name these limits");

void push_files_read(struct plan *plan, const char *folder, struct bytes prefix,
                     struct buffer *keys)
{
    struct walk walk = {.plan = plan, .prefix = prefix, .keys = keys};
    struct ancestor top = {0};
    struct bytes name = {(const uint8_t *)folder, strlen(folder)};
    folder_path_append_prefix(name, &walk.path);
    walk.path_begin = walk.path.length;
    walk.root = realpath(folder, NULL);
    const char *why =
        !walk.root || stat(walk.root, &top.status) ? strerror(errno) : read_folder(&walk, &top);
    if (!why && walk.bytes > REPL_PUSH_BYTES_MAX)
        why = "the folder is larger than 256 MiB: push its parts one by one";
    if (why)
        plan_report(plan, EXIT_CODE_FAILURE, name, why);
    if (walk.exit_code)
        plan->refusal = walk.exit_code;
    if (keys->length)
        qsort(keys->bytes, keys->length / sizeof(struct buffer), sizeof(struct buffer),
              compare_keys);
    free(walk.root);
    buffer_free(&walk.path);
    buffer_free(&walk.key);
    buffer_free(&walk.content);
}
