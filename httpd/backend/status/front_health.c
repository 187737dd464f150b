#include "httpd/backend/status/front_health.h"

#include "httpd/backend/auth/access.h"
#include "proto/message.h"

#include <string.h>

#define OF_RAFTD (WITHOUT_RAFTD | IS(not_member) | IS(no_leader) | IS(catching_up))
#define OF_STORAGED (IS(storaged_down) | IS(quota_reached))
/* storaged knows them only for conure.db. raftd also sets them for its log. */
#define OF_FILES (IS(damaged) | IS(disk_full))
/* They stay true without raftd. Nobody would tell when the others end. */
#define VERDICTS (IS(state_differs) | IS(data_lost) | IS(state_disputed))

uint32_t front_conditions(const struct front *front)
{
    bool has_raftd = upstream_is_connected(front, UPSTREAM_RAFTD);
    uint32_t reported = front->availability.conditions;
    uint32_t stopped = reported & IS(raftd_stopped); /* it says so beforehand */
    return (reported & (has_raftd ? ~stopped : VERDICTS)) |
           condition_if(!has_raftd, stopped ? stopped : IS(raftd_down)) |
           condition_if(has_raftd && front->pulse.is_lost, IS(raftd_hangs)) |
           condition_if(!upstream_is_connected(front, UPSTREAM_STORAGED), IS(storaged_down)) |
           condition_if(front->availability.state.kind != AVAILABILITY_MEMBER, IS(not_member)) |
           condition_if(front->node_state.is_behind, IS(catching_up)) |
           condition_if(server_is_stopping(&front->server), IS(shutting_down)) |
           condition_if(front->grace.level != CLIENTS_STAY, IS(diverting)) |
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

uint32_t front_condition_of_store(const struct store_status *store)
{
    return store->health == PROTO_STATUS_NO_SPACE
               ? IS(disk_full)
               : condition_if(store->health != PROTO_STATUS_OK, IS(damaged));
}

static uint32_t of_storaged(const struct node_status *node)
{
    return condition_if(!node->storaged_up, IS(storaged_down)) |
           front_condition_of_store(&node->store) |
           condition_if(quota_is_reached(&node->store.quota), IS(quota_reached));
}

uint32_t front_conditions_after(const struct front *front, const struct node_status *node,
                                unsigned needs)
{
    uint32_t known = front_conditions(front);
    return (known & ~(OF_RAFTD | OF_STORAGED | OF_FILES)) |
           condition_if(needs & COLLECT_RAFT, of_raftd(node)) |
           condition_if(needs & COLLECT_STORE, of_storaged(node) | (known & OF_FILES));
}

uint32_t front_conditions_to_report(const struct front *front, const struct node_status *node)
{
    const char *crash_loop = conditions_first(IS(front_end_fails))->code;
    return front_conditions(front) | condition_if(node->raftd_up, of_raftd(node)) |
           condition_if(node->storaged_up, of_storaged(node)) |
           condition_if(front->grace.level != CLIENTS_STAY &&
                            !strcmp(front->grace.reason.code, crash_loop),
                        IS(front_end_fails));
}
