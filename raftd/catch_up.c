#include "raftd/catch_up.h"

#include "common/process/inherit.h"
#include "proto/commands/lease.h"
#include "proto/message.h"
#include "proto/raft/propose.h"

static void on_index(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct catch_up *catch_up = context;
    struct read_index_reply reply;
    catch_up->is_asking = false;
    if (!catch_up->is_outdated && end == BUS_REPLIED && type == PROTO_READ_INDEX_OK &&
        !read_index_ok_decode(body, &reply) && reply.status == PROTO_STATUS_OK)
        catch_up->target_index = reply.index;
}

static void begin_round(struct catch_up *catch_up)
{
    const struct raft *raft = consensus_raft(catch_up->consensus);
    uint64_t now_ms = loop_now_ms(catch_up->loop);
    if (raft->leader == raft->self) {
        catch_up->round_ms = now_ms;
        catch_up->target_index = raft_has_committed_own_term(raft) ? raft->commit_index : 0;
    } else if (!catch_up->is_asking && now_ms - catch_up->round_ms >= CATCH_UP_RETRY_MS) {
        struct peer_forward call = {.type = PROTO_READ_INDEX, .term = raft->hard_state.term};
        catch_up->round_ms = now_ms;
        catch_up->is_outdated = false;
        catch_up->is_asking = !peers_call_small(catch_up->peers, raft->leader, PROTO_FORWARD,
                                                peer_forward_message(&call),
                                                now_ms + LIMIT_WRITE_MS_MAX, on_index, catch_up);
    }
}

static bool is_upgrade_unfinished(const struct catch_up *catch_up)
{
    return consensus_membership(catch_up->consensus)->version_min < MESSAGES_VERSION_MIN;
}

static void on_upgrade_reply(void *context, enum bus_end end, uint16_t type,
                             struct wire_reader *body)
{
    (void)end, (void)type, (void)body; /* a new configuration shows the success */
    ((struct catch_up *)context)->is_asking = false;
}

/* Proposes a command without effect, as `conure-repl finish-upgrade` does. This node's front ends may
 * be of the previous release, and then do not. A leader of this release needs no request. */
static void request_upgrade(struct catch_up *catch_up)
{
    const struct raft *raft = consensus_raft(catch_up->consensus);
    uint64_t now_ms = loop_now_ms(catch_up->loop);
    if (raft->leader == raft->self || catch_up->is_asking ||
        peers_version(catch_up->peers, raft->leader) != MESSAGES_VERSION_MIN ||
        now_ms - catch_up->round_ms < CATCH_UP_UPGRADE_MS)
        return;
    struct buffer command = {0}, body = {0};
    lease_revoke_encode(&command, &(struct lease_revoke){.id = 0});
    propose_since_begin(&body, &(struct propose_head){.since = MESSAGES_VERSION_MIN});
    propose_since_add(&body, &(struct propose_record){true, command.bytes, command.length});
    struct peer_forward call = {PROTO_PROPOSE_SINCE, raft->hard_state.term, body.bytes,
                                body.length};
    catch_up->round_ms = now_ms;
    catch_up->is_asking =
        !peers_call(catch_up->peers, raft->leader, PROTO_FORWARD, peer_forward_message(&call),
                    now_ms + LIMIT_WRITE_MS_MAX, on_upgrade_reply, catch_up);
    buffer_free(&command);
    buffer_free(&body);
}

static void advance(struct catch_up *catch_up)
{
    while (!catch_up->is_done) {
        if (!catch_up->target_index)
            begin_round(catch_up);
        if (!catch_up->target_index || feed_applied_index(catch_up->feed) < catch_up->target_index)
            return;
        uint64_t took_ms = loop_now_ms(catch_up->loop) - catch_up->round_ms;
        catch_up->is_done = took_ms < CATCH_UP_ROUND_MS ||
                            (catch_up->previous_ms && took_ms >= catch_up->previous_ms);
        catch_up->previous_ms = took_ms;
        catch_up->target_index = 0;
    }
}

/* Whether entries can get from a leader to storaged. Until a restarted storaged has reported its
 * status, the applied index is that of the previous process. */
static bool is_connected(const struct catch_up *catch_up)
{
    const struct raft *raft = consensus_raft(catch_up->consensus);
    return consensus_store_reports(catch_up->consensus) != catch_up->store_reports &&
           raft->leader &&
           (raft->leader == raft->self ||
            peers_counters(catch_up->peers, raft->leader).is_connected);
}

static void notify(struct catch_up *catch_up, bool has_connections, uint16_t health)
{
    uint64_t now_ms = loop_now_ms(catch_up->loop);
    bool can_advance = has_connections && health == PROTO_STATUS_OK &&
                       !conditions_with(catch_up->health->own.conditions, ALARM_CORRUPT) &&
                       availability_state(catch_up->availability)->kind != AVAILABILITY_DISPLACED;
    const char *line = catch_up->is_done ? INHERIT_CAUGHT_UP
                       : can_advance     ? INHERIT_BEHIND
                                         : INHERIT_BLOCKED;
    if (line == catch_up->notified && now_ms - catch_up->notified_ms < CATCH_UP_NOTIFY_MS)
        return;
    catch_up->notified = line;
    catch_up->notified_ms = now_ms;
    inherit_notify(line);
}

void catch_up_flush(struct catch_up *catch_up, uint16_t health)
{
    if (!feed_is_up(catch_up->feed))
        catch_up->store_reports = consensus_store_reports(catch_up->consensus);
    bool has_connections = is_connected(catch_up);
    bool is_member = has_connections && consensus_is_running(catch_up->consensus) &&
                     availability_state(catch_up->availability)->kind == AVAILABILITY_MEMBER;
    if (is_member && is_upgrade_unfinished(catch_up))
        request_upgrade(catch_up);
    if (is_member && !is_upgrade_unfinished(catch_up)) {
        advance(catch_up);
    } else {
        catch_up->is_done = false;
        catch_up->is_outdated = true;
        catch_up->target_index = catch_up->previous_ms = 0;
    }
    catch_up->was_done = catch_up->was_done || catch_up->is_done;
    if (catch_up->is_done || !has_connections)
        catch_up->behind_ms = 0;
    else if (!catch_up->behind_ms)
        catch_up->behind_ms = loop_now_ms(catch_up->loop);
    notify(catch_up, has_connections, health);
}

bool catch_up_is_behind(const struct catch_up *catch_up)
{
    return !catch_up->was_done ||
           (catch_up->behind_ms &&
            loop_now_ms(catch_up->loop) >= catch_up->behind_ms + CATCH_UP_ROUND_MS);
}

void catch_up_explain(const struct catch_up *catch_up, struct availability_state *state)
{
    const struct raft *raft = consensus_raft(catch_up->consensus);
    if (catch_up->is_done || state->kind != AVAILABILITY_MEMBER || !raft->leader)
        return;
    const struct raft_server *own =
        membership_server(consensus_membership(catch_up->consensus), raft->self);
    state->is_behind = true;
    if (is_upgrade_unfinished(catch_up) && own && raft->leader != raft->self)
        reason_set(&state->reason, BECAUSE(awaits_upgrade), own->id);
    else if (catch_up->target_index)
        reason_set(&state->reason, BECAUSE(catching_up),
                   (unsigned long long)feed_applied_index(catch_up->feed),
                   (unsigned long long)catch_up->target_index);
    else if (feed_is_up(catch_up->feed))
        reason_set(&state->reason, BECAUSE(awaits_leader));
    else
        reason_set(&state->reason, BECAUSE(awaits_storaged));
}
