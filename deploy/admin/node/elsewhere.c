#include "deploy/admin/node/elsewhere.h"

#include "common/config/backup_dir.h"
#include "common/config/places.h"
#include "common/datadir.h"
#include "common/file.h"
#include "common/process/helper.h"
#include "deploy/admin/node/invocation.h"
#include "deploy/admin/node/staging.h"
#include "proto/contracts/backup_file.h"
#include "raftd/disk/hard_state.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <fstab.h>
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool contains(const char *directory, const char *path)
{
    size_t length = strlen(directory);
    return !strncmp(directory, path, length) && (!path[length] || path[length] == '/');
}

/* Linux before 5.8 does not tell. */
static bool is_unmounted(const char *path)
{
    struct statx status;
    if (statx(AT_FDCWD, path, 0, 0, &status) < 0)
        return errno == ENOENT;
    return status.stx_attributes_mask & ~status.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

int elsewhere_check_mount(const struct config *config, struct error *error)
{
    char resolved[PATH_MAX];
    const char *path = realpath(config->data_dir, resolved) ? resolved : config->data_dir;
    int code = 0;
    if (staging_has_data_in(path))
        return 0;
    for (const struct fstab *entry; !code && (entry = getfsent());)
        if (contains(entry->fs_file, path) && is_unmounted(entry->fs_file))
            code = error_set(error, -ENODEV,
                             "data_dir is on %s, which /etc/fstab lists, but which is not mounted. "
                             "Mount it. If that volume is gone, remove its line",
                             entry->fs_file);
    endfsent();
    return code;
}

/* A damaged file may be that of this node. */
static bool is_of_node(const char *directory, const char *node_id, bool if_unreadable)
{
    struct hard_state state;
    int code = hard_state_peek(&state, directory);
    if (code)
        return code == -EACCES ? if_unreadable : code != -ENOENT && file_is_damaged(code);
    return !strcmp(state.identity.node_id, node_id);
}

/* ./data and node1 are the defaults, so outside of the service's directory an equal id proves little. */
static int check_place(const struct config *config, const char *place, bool if_unreadable,
                       struct error *error)
{
    struct buffer path = {0};
    int code = places_expand(place, config->file, &path, error);
    const char *directory = (const char *)path.bytes;
    if (!code && strcmp(directory, config->data_dir) != 0 &&
        is_of_node(directory, config->node_id, if_unreadable) &&
        (places_is_of_service(config->file) || !invocation_is_unrelated(directory, config->file)))
        code =
            error_set(error, -EPROTO,
                      "data_dir %.150s is empty, but %.150s has data of this node. Stop any node "
                      "that uses it, and move its content to data_dir. To begin without that "
                      "data, rename or delete it",
                      config->data_dir, directory);
    buffer_free(&path);
    return code;
}

static int check_undone_move(const struct config *config, struct error *error)
{
    char path[LIMIT_PATH_BYTES_MAX + sizeof(DATADIR_UNDONE_PATH)];
    (void)snprintf(path, sizeof(path), "%s/" DATADIR_UNDONE_PATH, config->data_dir);
    if (!file_is_present(path) || staging_has_data_in(config->data_dir))
        return 0;
    return error_set(
        error, -EPROTO,
        "the migration to this node was undone, so etcd has the data, and needs its ports. "
        "Disable this service, or migrate again. To start without data, delete %.200s",
        path);
}

int elsewhere_check(const struct config *config, struct error *error)
{
    int code = elsewhere_check_mount(config, error);
    code = code ? code : check_undone_move(config, error);
    if (code || !config->file[0] || config->naming == NAMED_BY_FLAG ||
        staging_has_data_in(config->data_dir))
        return code;
    /* The user of the service may be unable to read what root has copied there. */
    code = check_place(config, "{config_dir}/data", places_is_of_service(config->file), error);
    return code ? code : check_place(config, "{state_dir}", false, error);
}

static bool is_moved_aside(const struct config *config)
{
    char pattern[LIMIT_PATH_BYTES_MAX + 8];
    glob_t found = {0};
    bool is_aside = false;
    int length = (int)strlen(config->data_dir);
    while (length > 1 && config->data_dir[length - 1] == '/')
        length--;
    (void)snprintf(pattern, sizeof(pattern), "%.*s.old*", length, config->data_dir);
    if (glob(pattern, GLOB_NOESCAPE, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc && !is_aside; i++)
            is_aside = is_of_node(found.gl_pathv[i], config->node_id, true);
    globfree(&found);
    return is_aside;
}

/* A node writes a backup even while it waits for a cluster, but its log then has no entries. */
static bool has_entries(const char *log, const struct stat *status)
{
    return status->st_size > BACKUP_EMPTY_LOG_BYTES || fnmatch("*/log-+(0)", log, FNM_EXTMATCH);
}

/* Names the folder that was written last, of any node: those of a replaced machine may have other ids. */
static void read_backup_dir(const struct config *config, struct reason *ret_reason)
{
    char folder[LIMIT_PATH_BYTES_MAX + NAME_MAX + 1] = "", flags[PATH_MAX + 16] =
                                                               "with the flags of this node";
    glob_t logs = {0};
    time_t newest = 0;
    if (chdir(config->backup_dir) || access(".", R_OK)) {
        reason_set(ret_reason, BECAUSE(backup_unread), config->backup_dir, strerror(errno));
        return;
    }
    (void)glob("*/log-[0-9]*", 0, NULL, &logs);
    for (size_t i = 0; i < logs.gl_pathc; i++) {
        char *log = logs.gl_pathv[i];
        struct stat status;
        if (stat(log, &status) || !has_entries(log, &status) || status.st_mtime < newest)
            continue;
        newest = status.st_mtime;
        (void)snprintf(folder, sizeof(folder), "%s/%s", config->backup_dir, dirname(log));
    }
    globfree(&logs);
    if (config->file[0])
        (void)snprintf(flags, sizeof(flags), "--config %s", error_word(config->file));
    if (folder[0])
        reason_set(ret_reason, BECAUSE(backup_exists), error_word(folder), flags);
}

/* The volume may never respond, so another process reads it. */
static void find_backup(const struct config *config, struct reason *ret_reason)
{
    int fd = -1;
    pid_t pid = helper_start("conure-backup", &fd);
    if (!pid) {
        read_backup_dir(config, ret_reason);
        _exit(write(HELPER_FD, ret_reason, sizeof(*ret_reason)) < 0);
    }
    if (pid < 0 || poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, BACKUP_DIR_MS_MAX) != 1 ||
        read(fd, ret_reason, sizeof(*ret_reason)) != sizeof(*ret_reason))
        reason_set(ret_reason, BECAUSE(backup_unread), config->backup_dir,
                   pid < 0 ? strerror(-pid) : "its volume does not respond");
    if (pid > 0 && !helper_finish(pid, fd, BACKUP_DIR_EXIT_MS_MAX))
        (void)kill(pid, SIGKILL);
}

void elsewhere_find_aside(const struct config *config, struct reason *ret_reason)
{
    struct hard_state state;
    static const uint8_t no_cluster[sizeof(state.identity.cluster_id)];
    *ret_reason = (struct reason){0};
    if (is_moved_aside(config))
        reason_set(ret_reason, BECAUSE(data_aside));
    else if (config->backup_dir[0] &&
             (hard_state_peek(&state, config->data_dir) ||
              !memcmp(state.identity.cluster_id, no_cluster, sizeof(no_cluster))))
        find_backup(config, ret_reason);
}
