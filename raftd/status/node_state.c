#include "raftd/status/node_state.h"

#include "proto/contracts/applied_file.h"

void node_state_on_hello(struct node_state_sender *sender, const struct hello *peer)
{
    if (peer->role != PROTO_ROLE_HTTPD)
        return;
    sender->has_new_front = true;
    for (unsigned i = 0; i < sender->count; i++)
        if (sender->fronts[i] == peer->boot_epoch)
            return;
    if (sender->count < sizeof(sender->fronts) / sizeof(*sender->fronts))
        sender->fronts[sender->count++] = peer->boot_epoch;
}

void node_state_flush(struct node_state_sender *sender, struct bus_server *server,
                      struct node_state now)
{
    const struct node_state *sent = &sender->sent;
    if (!sender->has_new_front && now.cluster == sent->cluster && now.term == sent->term &&
        now.key_budget == sent->key_budget && now.short_key_budget == sent->short_key_budget &&
        now.is_full == sent->is_full && now.member_id == sent->member_id &&
        now.stays_learner == sent->stays_learner && now.is_behind == sent->is_behind &&
        now.version_min == sent->version_min && !now.applied_index == !sent->applied_index)
        return;
    sender->has_new_front = false;
    sender->sent = now;
    /* A storaged that is catching up shows nothing before it has this entry again. */
    uint64_t target = now.applied_index && !now.is_full ? applied_file_read().index : 0;
    if (target > now.applied_index)
        now.applied_index = target;
    now.acknowledged_index = applied_file_read_acknowledged(now.cluster).index;
    unsigned kept = 0;
    for (unsigned i = 0; i < sender->count; i++)
        if (bus_server_cast(server, sender->fronts[i], PROTO_NODE_STATE, node_state_message(&now)))
            sender->fronts[kept++] = sender->fronts[i];
    sender->count = kept;
}
