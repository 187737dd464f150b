#include "storaged/serve/install_space.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/logger.h"
#include "proto/message.h"

#include <sys/param.h>

static uint64_t disk_free_bytes(void)
{
    uint64_t bytes;
    return file_free_bytes("install.space", DATADIR_STORE_PATH, &bytes) ? 0 : bytes;
}

void install_space_on_full(struct install_space *space, struct store *store, uint64_t now_ms)
{
    uint64_t free_bytes = disk_free_bytes();
    if (store_shrink_state(store) == STORE_SHRINK_NONE) {
        *space = (struct install_space){0};
        logger_warning("history_dropped", "reason=\"a snapshot needs the disk space\"");
    }
    space->free_bytes = MAX(space->free_bytes, free_bytes);
    space->pause_ms = space->pause_ms ? MIN(4 * space->pause_ms, INSTALL_SPACE_PAUSE_MS_MAX)
                                      : INSTALL_SPACE_PAUSE_MS_MIN;
    space->retry_ms = now_ms + space->pause_ms;
    store_shrink(store);
}

struct install_reply install_space_check(struct install_space *space, struct store *store,
                                         uint64_t now_ms)
{
    if (store_shrink_state(store) == STORE_SHRINK_NONE)
        return (struct install_reply){.status = PROTO_STATUS_OK};
    if (store_shrink_state(store) == STORE_SHRINK_RUNNING)
        return (struct install_reply){PROTO_STATUS_NO_SPACE,
                                      "the node is deleting its history to free disk space"};
    uint64_t free_bytes = disk_free_bytes();
    if (free_bytes > space->free_bytes + space->free_bytes / INSTALL_SPACE_GROWTH_SHARE ||
        now_ms >= space->retry_ms)
        return (struct install_reply){.status = PROTO_STATUS_OK};
    if (!space->is_reported)
        logger_error("snapshot_too_large", "free_bytes=%llu reason=\"%s\"",
                     (unsigned long long)free_bytes, STORE_SMALL_DISK_TEXT);
    space->is_reported = true;
    store_report_small_disk(store);
    return (struct install_reply){PROTO_STATUS_NO_SPACE, STORE_SMALL_DISK_TEXT};
}
