/* Passes each event (events.h) to the modules that need it. */
#include "raftd/raftd.h"

#include "common/logger.h"
#include "proto/message.h"
#include "raftd/members/copy_mark.h"

#include <errno.h>
#include <string.h>

/* ---- consensus ---- */

void events_send(struct raftd *raftd, const struct raft_message *message)
{
    peers_send(raftd->peers, message);
}

void events_on_read(struct raftd *raftd, uint64_t read, uint64_t index)
{
    if (!leases_on_index(raftd->leases, read, index))
        reads_on_index(raftd->reads, read, index);
}

void events_on_role(struct raftd *raftd)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    if (raft->leader && raft->hard_state.term != raftd->led_term) {
        raftd->led_term = raft->hard_state.term;
        raftd->leaders++;
    }
    if (!consensus_is_leader(raftd->consensus)) {
        seeds_search(raftd->seeds);
        snapshot_out_stop_all(raftd->snapshot_out, "this node is not the leader any more");
    }
    if (!raft_owns_term(raft)) {
        reads_on_leadership_lost(raftd->reads, &raftd->returned);
        leases_on_leadership_lost(raftd->leases);
    }
    router_on_role(raftd->router);
}

void events_on_truncated(struct raftd *raftd, uint64_t index)
{
    proposals_on_truncated(raftd->proposals, index);
}

void events_on_contradiction(struct raftd *raftd, uint64_t index, uint64_t own_term,
                             uint64_t leader_term)
{
    health_on_contradiction(&raftd->health, index, own_term, leader_term);
}

/* This node is as old as its oldest daemon. */
static uint16_t version_of_node(const struct raftd *raftd)
{
    const struct hello *storaged = feed_storaged_hello(raftd->feed);
    bool is_older = storaged->version_max && storaged->version_max < raftd->hello.version_max;
    return is_older ? storaged->version_max : raftd->hello.version_max;
}

void events_on_members(struct raftd *raftd)
{
    const struct identity *identity = consensus_identity(raftd->consensus);
    struct raft_server own;
    struct peers_self self = {.number = identity->number,
                              .version_max = version_of_node(raftd),
                              .etcd_port = raftd->config->etcd_address.port};
    consensus_own_server(raftd->config, &own);
    memcpy(self.cluster_id, consensus_cluster_id(raftd->consensus), sizeof(self.cluster_id));
    memcpy(self.node_id, own.id, sizeof(self.node_id));
    memcpy(self.raft_address, own.raft_address, sizeof(self.raft_address));
    memcpy(self.http_url, own.http_url, sizeof(self.http_url));
    peers_set_self(raftd->peers, &self);
    peers_set_members(raftd->peers, consensus_membership(raftd->consensus));
    if (!identity->number)
        return;
    changes_on_addresses(raftd->changes, identity->number, own.raft_address, own.http_url);
    changes_on_etcd_port(raftd->changes, identity->number, self.etcd_port);
}

bool events_on_install(struct raftd *raftd)
{
    return feed_pause(raftd->feed);
}

void events_on_install_ended(struct raftd *raftd, bool is_installed)
{
    snapshot_in_on_install_ended(raftd->snapshot_in, is_installed);
}

void events_on_cluster_left(struct raftd *raftd)
{
    feed_request_status(raftd->feed);
    seeds_begin_again(raftd->seeds);
    health_on_cluster_left(&raftd->health);
}

/* ---- peers ---- */

/* A removed node that does not know it requests votes forever. So the leader informs it. */
static void report_removal(struct raftd *raftd, uint64_t number)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    struct peer_removed removed = {.term = raft->hard_state.term,
                                   .configuration_index = raft->configuration.index};
    if (consensus_is_leader(raftd->consensus) && raft_has_committed_own_term(raft) &&
        raft->configuration.index <= raft->commit_index && !raft_progress(raft, number))
        peers_send_removed(raftd->peers, number, &removed);
}

/* Otherwise the node would keep its clients until its election timeout. */
void events_report_removals(struct raftd *raftd)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    if (raftd->reported_index == raft->configuration.index ||
        raft->configuration.index > raft->commit_index)
        return;
    raftd->reported_index = raft->configuration.index;
    for (uint32_t i = 0; i < raft->configuration_before.members_count; i++)
        report_removal(raftd, raft->configuration_before.members[i].number);
}

void events_on_message(struct raftd *raftd, const struct raft_message *message)
{
    if (message->type == RAFT_PREVOTE)
        report_removal(raftd, message->from);
    consensus_message(raftd->consensus, message);
}

/* A removed learner requests no votes. */
void events_on_unlisted(struct raftd *raftd, uint64_t number)
{
    report_removal(raftd, number);
}

void events_on_removed(struct raftd *raftd, const struct peer_removed *removed)
{
    consensus_on_removed(raftd->consensus, removed);
}

void events_on_copy(struct raftd *raftd)
{
    struct error error = {""};
    events_on_failed(raftd, copy_mark_set(&error), &error);
}

void events_on_claimed(struct raftd *raftd, const struct peer_hello *claimant)
{
    seeds_note_node(raftd->seeds, claimant->hello.node_id, true);
    availability_on_claimed(raftd->availability, claimant);
    founding_on_claimed(&raftd->founding);
    if (raftd->founding.origin != ORIGIN_NONE)
        seeds_search(raftd->seeds);
}

void events_on_entries(struct raftd *raftd, const struct raft_message *message,
                       struct message_list entries)
{
    if (!repair_refuses_entries(&raftd->repair) &&
        consensus_entries(raftd->consensus, message, entries))
        logger_warning("entries_refused", "index=%llu reason=\"no correct leader sends them\"",
                       (unsigned long long)message->index);
}

static int on_snapshot_wanted(struct raftd *raftd, uint64_t from, struct bus_request *request)
{
    bool is_due = false;
    int code = repair_answer(&raftd->repair, request, &is_due);
    if (is_due)
        snapshot_out_begin_wanted(raftd->snapshot_out, from);
    return code;
}

int events_on_call(struct raftd *raftd, uint64_t from, struct bus_request *request)
{
    if (request->type == PROTO_MEMBER_LIST) {
        scaling_answer(&raftd->listed, &request->route);
        return 0;
    }
    if (request->type == PROTO_SNAPSHOT_WANTED)
        return on_snapshot_wanted(raftd, from, request);
    if (request->type == PROTO_SNAPSHOT_PROGRESS)
        return snapshot_report_on_message(&raftd->snapshot_report, from, &request->body);
    if (request->type == PROTO_MEMBER_LOAD) {
        loads_answer_member(raftd->loads, &request->route);
        return 0;
    }
    return request->type == PROTO_FORWARD ? router_on_forward(raftd->router, from, request)
                                          : snapshot_in_on_call(raftd->snapshot_in, from, request);
}

void events_on_invite(struct raftd *raftd, const struct invite *invite, struct invited *ret_invited)
{
    founding_on_invite(&raftd->founding, invite);
    if (changes_is_inviting(raftd->changes))
        *ret_invited = (struct invited){
            .status = PROTO_STATUS_UNAVAILABLE,
            .reason = "the node is currently adding another node to its own cluster"};
    else
        consensus_invited(raftd->consensus, invite, seeds_is_returning(raftd->seeds), ret_invited);
    if (ret_invited->status == PROTO_STATUS_OK && !consensus_is_running(raftd->consensus))
        feed_request_status(raftd->feed);
}

void events_on_addresses(struct raftd *raftd, uint64_t number, const char *raft_address,
                         const char *http_url)
{
    changes_on_addresses(raftd->changes, number, raft_address, http_url);
}

void events_on_etcd_port(struct raftd *raftd, uint64_t number, uint16_t port)
{
    changes_on_etcd_port(raftd->changes, number, port);
}

void events_on_connected(struct raftd *raftd, uint64_t number)
{
    consensus_answer_again(raftd->consensus, number);
    loop_timer_cancel(raftd->loop, &raftd->health.timer); /* the member gets a report at once */
}

void events_on_silent(struct raftd *raftd, uint64_t number)
{
    router_on_silent(raftd->router, number);
    seeds_search(raftd->seeds);
}

void events_on_disconnected(struct raftd *raftd, uint64_t number)
{
    consensus_on_transport(raftd->consensus, RAFT_ON_UNREACHABLE, number);
    seeds_search(raftd->seeds);
}

void events_on_process_ended(struct raftd *raftd, uint64_t number)
{
    consensus_on_process_ended(raftd->consensus, number);
}

void events_on_bytes_arrived(struct raftd *raftd, uint64_t number)
{
    consensus_on_transport(raftd->consensus, RAFT_ON_BYTES_ARRIVED, number);
}

void events_on_entries_late(struct raftd *raftd, uint64_t number)
{
    consensus_on_transport(raftd->consensus, RAFT_ON_ENTRIES_LATE, number);
}

void events_on_state(struct raftd *raftd, uint64_t from, const struct peer_state *state)
{
    health_on_report(&raftd->health, from, state);
}

void events_on_clock(struct raftd *raftd, uint64_t from, uint64_t time_ms)
{
    consensus_on_clock(raftd->consensus, from, time_ms);
}

void events_on_samples(struct raftd *raftd, uint64_t from, struct message_list samples)
{
    nodes_on_samples(raftd->nodes, from, samples);
}

void events_on_barrier(struct raftd *raftd, uint64_t from, const struct barrier *message)
{
    lease_barrier_on_member(raftd->lease_barrier, from, message);
}

void events_on_diverged(struct raftd *raftd, uint64_t from, uint64_t index)
{
    health_on_diverged(&raftd->health, from, index);
}

/* ---- feed ---- */

void events_on_storaged(struct raftd *raftd)
{
    events_on_members(raftd); /* the greeting of this node contains the version of its storaged */
}

void events_on_applied(struct raftd *raftd, const struct peer_state *state)
{
    health_on_applied(&raftd->health, state);
}

void events_on_store_replaced(struct raftd *raftd)
{
    health_on_replaced(&raftd->health);
}

bool events_is_current(struct raftd *raftd)
{
    return raftd->catch_up.is_done && !snapshot_in_is_installing(raftd->snapshot_in);
}

void events_on_failed(struct raftd *raftd, int code, const struct error *error)
{
    char reason[ERROR_TEXT_BYTES + 8];
    bool is_foreign = code == -EBADMSG || code == -EPROTO;
    logger_error(is_foreign ? "foreign_data" : "start_failed", "reason=%s",
                 logger_quoted(reason, sizeof(reason), error->text));
    loop_stop(raftd->loop, is_foreign ? EXIT_CODE_PERMANENT : EXIT_CODE_FAILURE);
}

/* ---- seeds ---- */

void events_on_create(struct raftd *raftd)
{
    struct error error = {""};
    int code = consensus_create_cluster(raftd->consensus, &error);
    if (code)
        events_on_failed(raftd, code, &error);
    else
        feed_request_status(raftd->feed);
}
