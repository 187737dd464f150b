#include "raftd/members/copy_mark.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/logger.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

static int refuse(struct error *error)
{
    return error_set(error, -EPROTO,
                     "this data directory is a copy of a member that was running elsewhere: delete "
                     "the directory and give the node its own node_id; only if the original is "
                     "gone forever, delete " DATADIR_COPIED_PATH " to use this copy instead");
}

int copy_mark_set(struct error *error)
{
    int code = file_replace("raft.copied", DATADIR_COPIED_PATH, "", 0);
    if (code)
        logger_error("copy_not_marked", "reason=\"%s\"", strerror(-code));
    return refuse(error);
}

int copy_mark_check(struct error *error)
{
    return access(DATADIR_COPIED_PATH, F_OK) == 0 ? refuse(error) : 0;
}
