#include "deploy/admin/node/staging.h"

#include "common/datadir.h"
#include "common/file.h"
#include "proto/contracts/etcd_file.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>

#define COMPLETE_PATH "restored"
#define TREE_FDS_MAX 8 /* that nftw keeps open */

static const char *const directories[] = {DATADIR_STORE_PATH, DATADIR_RAFT_PATH};

static bool exists(const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status, (void)kind, (void)place;
    return remove(path);
}

static int remove_tree(const char *path)
{
    if (!exists(path))
        return 0;
    return nftw(path, remove_one, TREE_FDS_MAX, FTW_DEPTH | FTW_PHYS) ? -errno : 0;
}

bool staging_has_data(void)
{
    return exists(DATADIR_STORE_PATH) || exists(DATADIR_RAFT_PATH) || exists(DATADIR_TREE_NAME) ||
           exists(COMPLETE_PATH);
}

int staging_begin(struct error *error)
{
    int code = remove_tree(STAGING_PATH);
    if (!code && mkdir(STAGING_PATH, 0700) < 0)
        code = -errno;
    return code ? error_set_errno(error, code, "cannot create " STAGING_PATH "/") : 0;
}

void staging_abandon(void)
{
    (void)remove_tree(STAGING_PATH);
}

/* May be repeated after a crash. */
static int move_directories(void)
{
    int code = 0;
    for (unsigned i = 0; i < 2 && !code; i++) {
        char from[64];
        snprintf(from, sizeof(from), COMPLETE_PATH "/%s", directories[i]);
        if (exists(from))
            code = file_rename("staging.move", from, directories[i]);
    }
    if (!code)
        code = file_sync_directory("staging.move", ".");
    return code ? code : remove_tree(COMPLETE_PATH);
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
    return code ? error_set_errno(error, code, "cannot write the data directory") : 0;
}

int staging_repair(struct error *error)
{
    if (exists(STAGING_PATH) && !staging_has_data())
        return error_set(error, -EBADMSG,
                         "a restore into this data directory was interrupted: run it again, or "
                         "delete " STAGING_PATH "/ in data_dir to begin without data");
    if (exists(ETCD_FILE_PATH) && !staging_has_data())
        return error_set(
            error, -EBADMSG,
            "data_dir contains the data of etcd. To migrate it: run etcdctl snapshot save etcd.db, "
            "stop etcd, and run conure-launch restore etcd.db with the configuration of one node. "
            "If etcd cannot start, restore its " ETCD_FILE_PATH
            " instead. Give the other nodes an empty data_dir");
    int code = exists(COMPLETE_PATH) ? move_directories() : 0;
    if (!code)
        code = remove_tree(STAGING_PATH);
    return code ? error_set_errno(error, code, "cannot complete the restored data") : 0;
}
