#include "raftd/members/arrivals.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/logger.h"

int arrivals_expect(uint32_t voters)
{
    uint8_t byte = (uint8_t)voters;
    return voters > 1 ? file_replace("awaited.write", DATADIR_AWAITED_PATH, &byte, 1) : 0;
}

static void on_timer(void *context)
{
    struct arrivals *arrivals = context;
    const struct membership *membership = consensus_membership(arrivals->consensus);
    uint64_t now_ms = loop_now_ms(arrivals->loop);
    uint32_t voters = 0;
    for (uint32_t i = 0; i < membership->count; i++) {
        bool is_there = membership->numbers[i] == consensus_identity(arrivals->consensus)->number ||
                        peers_counters(arrivals->peers, membership->numbers[i]).is_connected;
        voters += is_there && membership->servers[i].voter;
    }
    if (voters < arrivals->awaited && now_ms - arrivals->begin_ms < ARRIVALS_MS_MAX) {
        loop_timer_set(arrivals->loop, &arrivals->timer, now_ms + ARRIVALS_PERIOD_MS, on_timer,
                       arrivals);
        return;
    }
    logger_info("leases_released", "voters=%u awaited=%u", voters, arrivals->awaited);
    arrivals->awaited = 0;
    (void)file_unlink("awaited.remove", DATADIR_AWAITED_PATH);
}

void arrivals_open(struct arrivals *arrivals)
{
    uint8_t byte;
    size_t length;
    if (!file_is_present(DATADIR_AWAITED_PATH) ||
        file_read_whole("awaited.read", DATADIR_AWAITED_PATH, &byte, 1, &length) || !length)
        return;
    arrivals->awaited = byte;
    arrivals->begin_ms = loop_now_ms(arrivals->loop);
    on_timer(arrivals);
}
