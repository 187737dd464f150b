#include "raftd/standing.h"

#include "proto/applied_file.h"
#include "raftd/raftd.h"

#include <endian.h>
#include <string.h>

void standing_on_hello(struct standing_sender *sender, const struct hello *peer)
{
    if (peer->role != PROTO_ROLE_HTTPD || peer->version_max < STANDING_SINCE)
        return;
    sender->has_new_front = true;
    for (unsigned i = 0; i < sender->count; i++)
        if (sender->fronts[i] == peer->boot_epoch)
            return;
    if (sender->count < sizeof(sender->fronts) / sizeof(*sender->fronts))
        sender->fronts[sender->count++] = peer->boot_epoch;
}

static struct standing standing_of(const struct raftd *raftd)
{
    uint64_t cluster;
    memcpy(&cluster, consensus_identity(raftd->consensus)->cluster_id, sizeof(cluster));
    return (struct standing){.cluster = be64toh(cluster),
                             .term = consensus_hard_state(raftd->consensus)->raft.term,
                             .applied_index = feed_applied_index(raftd->feed),
                             .is_full = raftd_health(raftd) == PROTO_STATUS_NO_SPACE};
}

void standing_flush(struct raftd *raftd)
{
    struct standing_sender *sender = &raftd->standing;
    const struct standing *sent = &sender->sent;
    struct standing now = standing_of(raftd);
    if (!sender->has_new_front && now.cluster == sent->cluster && now.term == sent->term &&
        now.is_full == sent->is_full && !now.applied_index == !sent->applied_index)
        return;
    sender->has_new_front = false;
    sender->sent = now;
    /* A storaged that is catching up shows nothing before it has this entry again. */
    uint64_t target = now.applied_index && !now.is_full ? applied_file_read().index : 0;
    if (target > now.applied_index)
        now.applied_index = target;
    unsigned kept = 0;
    for (unsigned i = 0; i < sender->count; i++)
        if (bus_server_cast(raftd->server, sender->fronts[i], PROTO_STANDING,
                            standing_message(&now)))
            sender->fronts[kept++] = sender->fronts[i];
    sender->count = kept;
}
