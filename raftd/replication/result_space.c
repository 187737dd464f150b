#include "raftd/replication/result_space.h"

#include "common/file.h"
#include "proto/commands/envelope.h"

#include <sys/param.h>

static uint64_t limit_of(const struct result_space *space)
{
    return MAX(MIN(space->free_bytes, LIMIT_DISK_RESERVE_BYTES) / RESULT_SPACE_SHARE,
               RESULT_SPACE_BYTES_MIN);
}

bool result_space_is_used_up(const struct result_space *space)
{
    return space->grown_bytes >= limit_of(space);
}

bool result_space_admit(struct result_space *space, struct bytes command, bool is_checked,
                        uint64_t last_index)
{
    if (command_operation_of(envelope_decode(command, &(struct envelope){0})) != COMMAND_ONCE)
        return true;
    if (!space->since_index)
        *space = (struct result_space){
            .since_index = last_index, .lowest_bytes = UINT64_MAX, .free_bytes = UINT64_MAX};
    /* storaged only predicts what a delete frees, so these have a limit, too. */
    if (space->grown_bytes >= limit_of(space) * (is_checked ? 2 : 1))
        return false;
    space->grown_bytes += RESULT_SPACE_ESTIMATE_BYTES;
    return true;
}

void result_space_on_status(struct result_space *space, const struct store_status *status)
{
    uint64_t used_bytes = status->file_bytes - status->free_bytes, disk_bytes = 0;
    if (!space->since_index || status->applied_index < space->since_index)
        return;
    space->lowest_bytes = MIN(space->lowest_bytes, used_bytes);
    space->grown_bytes = used_bytes - space->lowest_bytes;
    (void)file_free_bytes("log.space", ".", &disk_bytes);
    space->free_bytes = space->grown_bytes + status->free_bytes + disk_bytes;
}
