#include "common/config/owners.h"

#include "common/config/backup_dir.h"
#include "common/datadir.h"

#include <errno.h>
#include <fts.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Whether an entry directly in the searched directory is one of this node. */
typedef bool is_own_fn(const struct config *config, const char *name);

/* The root of a volume also has entries such as lost+found. */
static bool is_own_data(const struct config *config, const char *name)
{
    (void)config;
    return !strcmp(name, DATADIR_STORE_PATH) || !strcmp(name, DATADIR_RAFT_PATH) ||
           !strcmp(name, DATADIR_RUN_PATH) || !strcmp(name, DATADIR_RESTORING_PATH);
}

/* Several nodes can share backup_dir. */
static bool is_own_backup(const struct config *config, const char *name)
{
    size_t length = strlen(config->node_id);
    return !strncmp(name, config->node_id, length) && name[length] == '-' &&
           strlen(name + length) == strlen("-20261201-140320");
}

/* The groups of another user are not known, so it is assumed to be in that of the file. */
static bool is_usable(const FTSENT *entry, uid_t user)
{
    const struct stat *status = entry->fts_statp;
    if (status->st_uid == user)
        return true;
    if (entry->fts_level == 1 && !strcmp(entry->fts_name, DATADIR_RUN_PATH))
        return false; /* only the owner can set its mode */
    if (user != geteuid())
        return status->st_mode & (S_IWGRP | S_IWOTH);
    return !access(entry->fts_path, R_OK | W_OK | (S_ISDIR(status->st_mode) ? X_OK : 0)) ||
           errno != EACCES;
}

/* `path` leads to the directory that the configuration calls `name`. */
static int search(const struct config *config, const char *path, const char *name,
                  is_own_fn *is_own, uid_t user, struct error *error)
{
    char root[LIMIT_PATH_BYTES_MAX];
    int length = snprintf(root, sizeof(root), "%s", path), code = 0;
    while (length > 1 && root[length - 1] == '/')
        root[--length] = '\0';
    FTS *tree = fts_open((char *[]){root, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    if (!tree)
        return 0;
    for (FTSENT *entry; !code && (entry = fts_read(tree));) {
        if (entry->fts_level == 1 && !is_own(config, entry->fts_name))
            (void)fts_set(tree, entry, FTS_SKIP);
        else if ((entry->fts_info == FTS_D || entry->fts_info == FTS_F) && !is_usable(entry, user))
            code =
                error_set(error, -EACCES,
                          "%s%s belongs to user id %u, so user id %u cannot use it: run the node "
                          "as the owner, or run as root: chown -R %u %s/",
                          name, entry->fts_path + length, entry->fts_statp->st_uid, user, user,
                          error_word(name));
    }
    (void)fts_close(tree);
    return code;
}

int owners_check_data(const struct config *config, const char *data_dir, uid_t user,
                      struct error *error)
{
    return user == 0 ? 0 : search(config, data_dir, config->data_dir, is_own_data, user, error);
}

int owners_check(const struct config *config, const char *data_dir, uid_t user, struct error *error)
{
    int code = owners_check_data(config, data_dir, user, error);
    return code || !backup_dir_is_local(config, data_dir)
               ? code
               : owners_check_backup(config, user, error);
}

int owners_check_backup(const struct config *config, uid_t user, struct error *error)
{
    const char *path = config->backup_dir;
    return user == 0 ? 0 : search(config, path, path, is_own_backup, user, error);
}
