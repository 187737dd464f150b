#include "deploy/admin/migration/from_etcd/running.h"

#include "deploy/admin/migration/from_etcd/convert.h"
#include "deploy/admin/migration/from_etcd/files.h"
#include "deploy/admin/migration/from_etcd/unit.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define K3S                                                                                        \
    "k3s, whose embedded etcd has no arguments: pass the file "                                    \
    "/var/lib/rancher/k3s/server/db/etcd/config instead"

static const struct {
    const char *name;
    const char
        *copy; /* where it goes if only the container has it; NULL: a node does not need it */
} paths[] = {
    {"cert-file", CONVERT_FOLDER "tls/node.pem"},
    {"key-file", CONVERT_FOLDER "tls/node.key"},
    {"trusted-ca-file", CONVERT_FOLDER "tls/ca.pem"},
    {"peer-cert-file", NULL},
    {"peer-key-file", NULL},
    {"peer-trusted-ca-file", NULL},
};
#define PATHS (sizeof(paths) / sizeof(*paths))

/* Reads a list of texts that end with `end`, and gives each a NUL instead. */
static int read_list(int pid, const char *name, int end, struct buffer *into)
{
    char path[64];
    (void)snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
    FILE *file = fopen(path, "re");
    if (!file)
        return -errno;
    for (int byte; (byte = getc(file)) != EOF;)
        buffer_append(into, &(uint8_t){byte == end ? 0 : (uint8_t)byte}, 1);
    int code = ferror(file) ? -EIO : 0;
    if (into->length && into->bytes[into->length - 1])
        buffer_append(into, "", 1);
    (void)fclose(file);
    return code;
}

/* ---- the process ---- */

/* `etcd grpc-proxy` and `etcd gateway` are not members. */
static bool is_member(const struct buffer *command)
{
    char *program = unit_next(command, NULL), *first = program ? unit_next(command, program) : NULL;
    return program && settings_is_program(program) && (!first || *first == '-');
}

static bool is_k3s(const struct buffer *command)
{
    const char *program = unit_next(command, NULL);
    return program && !strncmp(basename(program), "k3s", strlen("k3s"));
}

int running_find(int *ret_pid, struct error *error)
{
    struct buffer command = {0}, found = {0};
    int count = 0, last = 0, code = 0;
    bool has_k3s = false;
    DIR *all = opendir("/proc");
    for (const struct dirent *entry; all && (entry = readdir(all)); command.length = 0) {
        int pid = (int)strtol(entry->d_name, NULL, 10);
        if (!pid || read_list(pid, "cmdline", 0, &command))
            continue;
        has_k3s = has_k3s || is_k3s(&command);
        if (is_member(&command)) {
            buffer_printf(&found, "%s%d", count++ ? ", " : "", pid);
            last = pid;
        }
    }
    if (count > 1)
        code = error_set(error, -ESRCH,
                         "several etcd processes run here (%.*s): choose one with --pid",
                         (int)found.length, (const char *)found.bytes);
    else if (!count)
        code = error_set(error, -ESRCH, "%s",
                         has_k3s ? "this machine runs " K3S
                                 : "found no etcd process and no setting of etcd: run this on a "
                                   "member's machine, or pass its files");
    else
        *ret_pid = last;
    if (all)
        (void)closedir(all);
    buffer_free(&command);
    buffer_free(&found);
    return code;
}

bool running_shares_network(int pid)
{
    char path[64];
    (void)snprintf(path, sizeof(path), "/proc/%d/ns/net", pid);
    return files_are_same(path, "/proc/self/ns/net");
}

/* ---- its settings ---- */

static void enter(int pid, const char *path, char into[PATH_MAX])
{
    (void)snprintf(into, PATH_MAX, "/proc/%d/%s%s", pid, *path == '/' ? "root" : "cwd/", path);
}

static int add_arguments(int pid, const struct buffer *command, struct settings *settings,
                         struct error *error)
{
    char *program = unit_next(command, NULL);
    if (is_k3s(command))
        return error_set(error, -EINVAL, "process %d is " K3S, pid);
    if (!is_member(command))
        return error_set(error, -EINVAL, "process %d (%s) is not a member of etcd", pid,
                         program ? program : "ended");
    char **words = memory_new_zeroed(command->length, sizeof(*words));
    size_t count = 0;
    for (char *word = program; (word = unit_next(command, word));)
        words[count++] = word;
    int code = settings_add_flags(settings, words, count, error);
    free(words);
    return code;
}

int running_read(int pid, struct settings *settings, struct error *error)
{
    struct buffer command = {0}, variables = {0};
    char entered[PATH_MAX];
    const char *path;
    int code = read_list(pid, "cmdline", 0, &command);
    if (!code)
        code = read_list(pid, "environ", 0, &variables);
    if (code == -ENOENT || code == -ESRCH)
        (void)error_set(
            error, code,
            "there is no process %d; start etcd unless it has been migrated, or name its "
            "configuration file",
            pid);
    else if (code)
        (void)error_set_errno(error, code, "only root and etcd's user can read process %d", pid);
    else
        code = add_arguments(pid, &command, settings, error);
    for (char *entry = NULL; (entry = unit_next(&variables, entry));)
        settings_add_variable(settings, entry);
    buffer_free(&command);
    buffer_free(&variables);
    if (!code && (path = settings_take(settings, "config-file", NULL))) {
        enter(pid, path, entered);
        code = files_read_configuration(settings, entered, error);
    }
    for (size_t i = 0; i < PATHS; i++)
        if ((path = settings_get(settings, paths[i].name))) {
            enter(pid, path, entered);
            settings_set(settings, paths[i].name, entered);
        }
    return code;
}

static bool is_copy(const char *path, const char *original)
{
    FILE *one = fopen(path, "re"), *other = fopen(original, "re");
    bool is_equal = one && other && !files_are_same(path, original);
    for (int byte = 0; is_equal && byte != EOF;)
        is_equal = (byte = getc(one)) == getc(other);
    if (one)
        (void)fclose(one);
    if (other)
        (void)fclose(other);
    return is_equal;
}

bool running_has_original(const char *path)
{
    struct buffer command = {0};
    bool has_one = false;
    DIR *all = opendir("/proc");
    for (const struct dirent *entry; all && (entry = readdir(all)); command.length = 0) {
        int pid = (int)strtol(entry->d_name, NULL, 10);
        struct settings settings = {0};
        if (pid && !read_list(pid, "cmdline", 0, &command) && is_member(&command) &&
            !running_read(pid, &settings, NULL) && settings_get(&settings, "cert-file"))
            has_one |= is_copy(path, settings_get(&settings, "cert-file"));
        settings_free(&settings);
    }
    if (all)
        (void)closedir(all);
    buffer_free(&command);
    return has_one;
}

/* ---- paths outside the container ---- */

/* Moves `path` from one side of a line of mountinfo to the other: from the mount point to the place
 * in its file system, or back. false: it is not below that directory. */
static bool rebase(const char *mount, bool is_inward, const char *path, char into[PATH_MAX])
{
    char root[PATH_MAX], point[PATH_MAX];
    if (sscanf(mount, "%*s %*s %*s %4095s %4095s", root, point) != 2)
        return false;
    const char *from = is_inward ? point : root, *to = is_inward ? root : point;
    size_t length = from[1] ? strlen(from) : 0;
    return !strncmp(path, from, length) && (!path[length] || path[length] == '/') &&
           snprintf(into, PATH_MAX, "%s%s", to[1] ? to : "", path + length) < PATH_MAX;
}

/* Finds the path at which this process sees the file that etcd has at `path`. */
static bool find_outside(int pid, const char *path, const char *entered, char into[PATH_MAX])
{
    struct buffer its = {0}, own = {0};
    char inner[PATH_MAX];
    bool is_found =
        snprintf(into, PATH_MAX, "%s", path) < PATH_MAX && files_are_same(into, entered);
    (void)read_list(pid, "mountinfo", '\n', &its);
    (void)read_list(getpid(), "mountinfo", '\n', &own);
    for (char *mount = NULL; !is_found && (mount = unit_next(&its, mount));)
        if (rebase(mount, true, path, inner))
            for (char *other = NULL; !is_found && (other = unit_next(&own, other));)
                is_found = rebase(other, false, inner, into) && files_are_same(into, entered);
    buffer_free(&its);
    buffer_free(&own);
    return is_found;
}

void running_resolve_paths(int pid, struct settings *settings)
{
    char root[PATH_MAX], cwd[PATH_MAX], directory[PATH_MAX] = "", path[2 * PATH_MAX],
                                        outside[PATH_MAX];
    enter(pid, "/", root);
    (void)snprintf(cwd, sizeof(cwd), "/proc/%d/cwd", pid);
    if (readlink(cwd, directory, sizeof(directory) - 1) <= 1)
        directory[0] = '\0';
    for (size_t i = 0; i < PATHS && paths[i].copy; i++) {
        const char *entered = settings_get(settings, paths[i].name);
        if (entered && !strncmp(entered, root, strlen(root)))
            (void)snprintf(path, sizeof(path), "/%s", entered + strlen(root));
        else if (entered && !strncmp(entered, cwd, strlen(cwd)))
            (void)snprintf(path, sizeof(path), "%s%s", directory, entered + strlen(cwd));
        else
            continue;
        bool is_found = find_outside(pid, path, entered, outside);
        if (!is_found)
            settings_to_do(settings, paths[i].name,
                           "only etcd's container has this file; copy %s to %s", entered,
                           paths[i].copy);
        settings_set(settings, paths[i].name, is_found ? outside : paths[i].copy);
    }
}
