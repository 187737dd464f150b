#include "raftd/replication/result_room.h"

#include "common/file.h"
#include "proto/commands/envelope.h"

#include <sys/param.h>

bool result_room_admit(struct result_room *room, struct bytes command, uint64_t last_index)
{
    struct envelope envelope;
    if (command_operation_of(envelope_decode(command, &envelope)) != COMMAND_ONCE)
        return true;
    if (!room->since_index)
        *room = (struct result_room){
            .since_index = last_index, .lowest_bytes = UINT64_MAX, .space_bytes = UINT64_MAX};
    uint64_t bytes = MAX(MIN(room->space_bytes, LIMIT_DISK_RESERVE_BYTES) / RESULT_ROOM_SHARE,
                         RESULT_ROOM_BYTES_MIN);
    if (envelope.work_limit) /* it may delete many keys, so other clients must not keep it out */
        bytes += bytes / 2;
    if (room->grown_bytes >= bytes)
        return false;
    room->grown_bytes += RESULT_ROOM_ESTIMATE_BYTES;
    return true;
}

void result_room_on_status(struct result_room *room, const struct store_status *status)
{
    uint64_t used_bytes = status->file_bytes - status->free_bytes, disk_bytes = 0;
    if (!room->since_index || status->applied_index < room->since_index)
        return;
    room->lowest_bytes = MIN(room->lowest_bytes, used_bytes);
    room->grown_bytes = used_bytes - room->lowest_bytes;
    (void)file_free_bytes("log.space", ".", &disk_bytes);
    room->space_bytes = room->grown_bytes + status->free_bytes + disk_bytes;
}
