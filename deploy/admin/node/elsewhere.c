#include "deploy/admin/node/elsewhere.h"

#include "common/config/places.h"
#include "common/datadir.h"
#include "common/file.h"
#include "deploy/admin/node/invocation.h"
#include "deploy/admin/node/staging.h"
#include "raftd/disk/hard_state.h"

#include <errno.h>
#include <fcntl.h>
#include <fstab.h>
#include <glob.h>
#include <limits.h>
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

bool elsewhere_is_aside(const struct config *config)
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

int elsewhere_note_aside(bool is_aside, struct error *error)
{
    (void)unlink(DATADIR_ASIDE_PATH);
    int code = is_aside ? file_replace("elsewhere.note", DATADIR_ASIDE_PATH, "", 0) : 0;
    return code ? error_set_errno(error, code, "cannot create " DATADIR_ASIDE_PATH) : 0;
}
