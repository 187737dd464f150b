#include "deploy/admin/init/batch.h"

#include "common/file.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define WRITING ".writing"
#define WRITTEN ".written"

static int make_parents(char *path)
{
    int code = 0;
    for (char *slash = strchr(path, '/'); slash && !code; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (!mkdir(path, 0700))
            code = file_sync_name("init.sync", path);
        else if (errno != EEXIST)
            code = -errno;
        *slash = '/';
    }
    return code;
}

/* With a link, the file is never missing from its place. Some file systems have no links. */
static int keep(struct batch *batch, const char *path)
{
    char kept[PATH_MAX];
    bool is_chosen = batch->old[0];
    for (unsigned number = 1; !is_chosen; number++) {
        snprintf(batch->old, sizeof(batch->old), "old/%u", number);
        is_chosen = !file_is_present(batch->old);
    }
    snprintf(kept, sizeof(kept), "%s/%s", batch->old, path);
    int code = make_parents(kept);
    if (!code && link(path, kept) < 0)
        code = file_rename("init.keep", path, kept);
    return code ? code : file_sync_name("init.sync", kept);
}

static int move_file(struct batch *batch, char *from)
{
    char *to = from + sizeof(WRITTEN);
    int code = file_is_present(to) ? keep(batch, to) : make_parents(to);
    if (!code)
        code = file_rename("init.move", from, to);
    if (!code)
        code = file_sync_name("init.sync", to);
    return code ? error_set_errno(batch->error, code,
                                  "the next conure-launch init will complete this command; "
                                  "cannot write %s",
                                  to)
                : 0;
}

/* Removes the folder. Its files are moved to their places, or without a batch, deleted. */
static int clear(const char *folder, struct batch *batch)
{
    int code = 0;
    FTS *tree = fts_open((char *[]){(char *)folder, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    if (!tree)
        return -errno;
    for (FTSENT *entry; !code && (entry = fts_read(tree));)
        if (batch && entry->fts_info == FTS_F)
            code = move_file(batch, entry->fts_path);
        else if (entry->fts_info != FTS_D)
            (void)remove(entry->fts_path);
    (void)fts_close(tree);
    return code;
}

int batch_repair(struct batch *batch)
{
    (void)clear(WRITING, NULL);
    if (!file_is_present(WRITTEN))
        return 0;
    int code = clear(WRITTEN, batch);
    return code ? code : BATCH_RESUMED;
}

void batch_add(struct batch *batch, const char *folder, const char *name, const void *bytes,
               size_t length)
{
    char path[PATH_MAX];
    int fd = -1;
    if (batch->code)
        return;
    snprintf(path, sizeof(path), WRITING "/%s/%s", folder, name);
    int code = make_parents(path);
    if (!code)
        code = file_open("init.open", path, O_WRONLY | O_CREAT | O_EXCL, 0600, &fd);
    if (!code)
        code = file_write_at("init.write", fd, bytes, length, 0);
    if (!code)
        code = file_sync("init.sync", fd);
    if (!code)
        code = file_sync_name("init.sync", path);
    if (fd >= 0)
        file_close(fd);
    if (code)
        batch->code = error_set_errno(batch->error, code, "cannot write %s/%s", folder, name);
}

int batch_commit(struct batch *batch)
{
    int code = batch->code ? 0 : file_rename("init.commit", WRITING, WRITTEN);
    if (!code && !batch->code)
        code = file_sync_directory("init.sync", ".");
    if (code)
        batch->code = error_set_errno(batch->error, code, "cannot write the files");
    if (batch->code)
        (void)clear(WRITING, NULL);
    else
        batch->code = clear(WRITTEN, batch);
    return batch->code;
}
