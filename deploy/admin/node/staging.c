#include "deploy/admin/node/staging.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/limits.h"
#include "proto/contracts/etcd_file.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define COMPLETE_PATH "restored"

static const char *const directories[] = {DATADIR_STORE_PATH, DATADIR_RAFT_PATH};

bool staging_has_data_in(const char *data_dir)
{
    static const char *const names[] = {DATADIR_STORE_PATH, DATADIR_RAFT_PATH, DATADIR_TREE_NAME,
                                        COMPLETE_PATH};
    char path[LIMIT_PATH_BYTES_MAX + 16];
    for (unsigned i = 0; i < sizeof(names) / sizeof(*names); i++) {
        snprintf(path, sizeof(path), "%s/%s", data_dir, names[i]);
        if (file_is_present(path))
            return true;
    }
    return false;
}

bool staging_has_data(void)
{
    return staging_has_data_in(".");
}

int staging_begin(struct error *error)
{
    int code = file_remove_tree(STAGING_PATH);
    if (!code && mkdir(STAGING_PATH, 0700) < 0)
        code = -errno;
    return code ? error_set_errno(error, code, "cannot create " STAGING_PATH "/") : 0;
}

void staging_abandon(void)
{
    (void)file_remove_tree(STAGING_PATH);
}

/* May be repeated after a crash. */
static int move_directories(void)
{
    int code = 0;
    for (unsigned i = 0; i < 2 && !code; i++) {
        char from[64];
        snprintf(from, sizeof(from), COMPLETE_PATH "/%s", directories[i]);
        if (file_is_present(from))
            code = file_rename("staging.move", from, directories[i]);
    }
    if (!code)
        code = file_sync_directory("staging.move", ".");
    return code ? code : file_remove_tree(COMPLETE_PATH);
}

int staging_commit(struct error *error)
{
    int code = file_sync_directory("staging.sync", STAGING_PATH);
    if (!code)
        code = file_rename("staging.commit", STAGING_PATH, COMPLETE_PATH);
    if (!code)
        code = file_sync_directory("staging.commit", ".");
    if (!code)
        code = move_directories();
    if (!code)
        (void)unlink(DATADIR_UNDONE_PATH);
    return code ? error_set_errno(error, code, "cannot write the data directory") : 0;
}

int staging_revoke(struct error *error)
{
    int code = mkdir(COMPLETE_PATH, 0700) < 0 ? -errno : 0;
    for (unsigned i = 0; i < 2 && !code; i++) {
        char to[64];
        snprintf(to, sizeof(to), COMPLETE_PATH "/%s", directories[i]);
        code = file_rename("staging.revoke", directories[i], to);
    }
    if (!code && unlink(DATADIR_TREE_NAME) < 0 && errno != ENOENT) /* the link of 0.10 */
        code = -errno;
    if (!code)
        code = file_rename("staging.revoke", COMPLETE_PATH, STAGING_PATH);
    if (!code)
        code = file_sync_directory("staging.revoke", ".");
    return code ? error_set_errno(error, code, "cannot remove the data of the node") : 0;
}

int staging_repair(struct error *error)
{
    if (file_is_present(STAGING_PATH) && !staging_has_data())
        return error_set(error, -EBADMSG,
                         "a restore into this data directory was interrupted: run it again, or "
                         "delete " STAGING_PATH "/ in data_dir to begin without data");
    if (file_is_present(ETCD_FILE_PATH) && !staging_has_data())
        return error_set(
            error, -EBADMSG,
            "data_dir contains the data of etcd. To migrate it: run etcdctl snapshot save etcd.db, "
            "stop etcd, and run conure-launch restore etcd.db with the configuration of one node. "
            "If etcd cannot start, restore its " ETCD_FILE_PATH
            " instead. Give the other nodes an empty data_dir");
    int code = file_is_present(COMPLETE_PATH) ? move_directories() : 0;
    if (!code)
        code = file_remove_tree(STAGING_PATH);
    return code ? error_set_errno(error, code, "cannot complete the restored data") : 0;
}
