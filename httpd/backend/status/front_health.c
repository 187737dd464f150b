#include "httpd/backend/status/front_health.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/upstreams.h"
#include "proto/message.h"

#define OF_RAFTD (WITHOUT_RAFTD | IS(not_member) | IS(no_leader) | IS(catching_up))
#define OF_STORAGED (IS(storaged_down) | IS(damaged) | IS(disk_full) | IS(quota_reached))

uint32_t front_conditions(const struct front *front)
{
    bool has_raftd = upstream_is_connected(front, UPSTREAM_RAFTD);
    uint32_t stopped =
        front->availability.conditions & IS(raftd_stopped); /* it says so beforehand */
    return (front->availability.conditions & ~stopped) |
           condition_if(!has_raftd, stopped ? stopped : IS(raftd_down)) |
           condition_if(has_raftd && front->pulse.is_lost, IS(raftd_hangs)) |
           condition_if(!upstream_is_connected(front, UPSTREAM_STORAGED), IS(storaged_down)) |
           condition_if(front->availability.state.kind != AVAILABILITY_MEMBER, IS(not_member)) |
           condition_if(front->node_state.is_behind, IS(catching_up)) |
           condition_if(front->server.is_draining, IS(shutting_down)) |
           condition_if(front->diversion.level != CLIENTS_STAY, IS(diverting)) |
           condition_if(access_awaits_token(front), IS(awaits_token)) |
           condition_if(access_is_outdated(front), IS(credentials_outdated));
}

static uint32_t of_raftd(const struct node_status *node)
{
    const struct raft_status *raft = &node->raft;
    if (!node->raftd_up)
        return IS(raftd_down) | IS(no_leader);
    return condition_if(raft->availability.kind != AVAILABILITY_MEMBER, IS(not_member)) |
           condition_if(!raft->leader.id[0], IS(no_leader)) |
           condition_if(raft->availability.is_behind, IS(catching_up));
}

static uint32_t of_storaged(const struct node_status *node)
{
    const struct store_status *store = &node->store;
    bool is_full = store->health == PROTO_STATUS_NO_SPACE;
    return condition_if(!node->storaged_up, IS(storaged_down)) |
           condition_if(is_full, IS(disk_full)) |
           condition_if(!is_full && store->health != PROTO_STATUS_OK, IS(damaged)) |
           condition_if(quota_is_reached(&store->quota), IS(quota_reached));
}

uint32_t front_conditions_after(const struct front *front, const struct node_status *node,
                                unsigned needs)
{
    return (front_conditions(front) & ~(OF_RAFTD | OF_STORAGED)) |
           condition_if(needs & COLLECT_RAFT, of_raftd(node)) |
           condition_if(needs & COLLECT_STORE, of_storaged(node));
}
