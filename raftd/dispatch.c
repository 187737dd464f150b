/* The messages of front ends: how each is routed, and which module serves it. */
#include "raftd/raftd.h"

#include "common/datadir.h"
#include "common/limits.h"
#include "proto/convert/convert.h"
#include "proto/message.h"
#include "proto/raft/members.h"
#include "proto/status/nodes.h"
#include "proto/status/scrub.h"
#include "proto/status/status.h"

#include <errno.h>
#include <string.h>

/* ---- handlers; they return as requests/request.h says ---- */

static int raftd_on_propose(struct raftd *raftd, struct request *request)
{
    size_t body_bytes = request->body.left;
    struct propose_head head;
    struct message_list list;
    struct wire_reader body = request->body;
    if (propose_decode_any(request->type, &body, &head, &list) || list.left == 0)
        return -EPROTO;
    if (quota_checks_take(raftd->quota_checks, request))
        return 0;
    if (!leases_admit(raftd->leases, list))
        return REQUEST_RETRY;
    writes_propose(&raftd->writes, &request->route, &head, list, body_bytes, request->verdicts);
    replicate_on_appended(raftd->replicate, body_bytes);
    return 0;
}

static int raftd_on_read_index(struct raftd *raftd, struct request *request)
{
    if (request->forwarder)
        replicate_hurry(raftd->replicate);
    reads_add(raftd->reads, request);
    return 0;
}

static int raftd_on_lease(struct raftd *raftd, struct request *request)
{
    return leases_on_request(raftd->leases, request);
}

static int raftd_on_barrier(struct raftd *raftd, struct request *request)
{
    struct barrier answer;
    int code = barrier_decode(&request->body, &answer);
    if (!code)
        lease_barrier_on_front(raftd->lease_barrier, bus_route_name(&request->route), &answer);
    return code;
}

static int raftd_on_availability(struct raftd *raftd, struct request *request)
{
    struct availability_call call;
    int code = availability_decode(&request->body, &call);
    if (code)
        return code;
    availability_on_call(raftd->availability, &request->route, &call);
    return 0;
}

static int raftd_on_sample(struct raftd *raftd, struct request *request)
{
    struct node_sample sample;
    int code = node_sample_decode(&request->body, &sample);
    if (!code)
        nodes_on_own(raftd->nodes, &sample);
    return code;
}

static int raftd_on_nodes(struct raftd *raftd, struct request *request)
{
    uint64_t since_ms;
    int code = nodes_decode(&request->body, &since_ms);
    if (!code)
        nodes_answer(raftd->nodes, &request->route, since_ms);
    return code;
}

static int raftd_on_load(struct raftd *raftd, struct request *request)
{
    struct load_report report;
    int code = load_report_decode(&request->body, &report);
    if (!code)
        loads_on_own(raftd->loads, &report);
    return code;
}

static int raftd_on_loads(struct raftd *raftd, struct request *request)
{
    loads_collect(raftd->loads, &request->route);
    return 0;
}

static int raftd_on_scrub(struct raftd *raftd, struct request *request)
{
    uint64_t starts;
    int code = scrub_decode(&request->body, &starts);
    if (!code)
        scrub_answer(raftd->scrub, &request->route, starts);
    return code;
}

/* ---- members ---- */

static void refuse_change(const struct request *request, uint16_t status)
{
    struct buffer body = {0};
    members_ok_encode(&body, &(struct members_reply){.status = status});
    bus_reply(&request->route, PROTO_MEMBERS_OK, &body);
    buffer_free(&body);
}

static int raftd_on_join(struct raftd *raftd, struct request *request)
{
    struct join join;
    int code = join_decode(&request->body, &join);
    if (code)
        return code;
    seeds_note_node(raftd->seeds, join.id, false);
    if (founding_is_barred(&raftd->founding)) /* a second member would establish its cluster */
        refuse_change(request, PROTO_STATUS_UNAVAILABLE);
    else
        changes_join(raftd->changes, &request->route, &join);
    return 0;
}

static int raftd_on_remove(struct raftd *raftd, struct request *request)
{
    struct member_name name;
    int code = remove_decode(&request->body, &name);
    if (!code)
        changes_remove(raftd->changes, &request->route, name.id);
    return code;
}

static int raftd_on_transfer(struct raftd *raftd, struct request *request)
{
    struct member_name name;
    int code = transfer_decode(&request->body, &name);
    if (!code)
        changes_transfer(raftd->changes, &request->route, name.id);
    return code;
}

static int raftd_on_edit(struct raftd *raftd, struct request *request)
{
    struct member_edit edit;
    int code = member_edit_decode(&request->body, &edit);
    if (!code)
        changes_edit(raftd->changes, &request->route, &edit);
    return code;
}

static int raftd_on_reset(struct raftd *raftd, struct request *request)
{
    changes_reset_clock(raftd->changes, &request->route);
    return 0;
}

/* ---- the table ---- */

#define WRITE_MS LIMIT_ETCD_WAIT_MS /* httpd gives up earlier */
#define CHANGE_MS LIMIT_MEMBERS_MS_MAX

/* clang-format off */
const struct router_rule raftd_rules[PROTO_NUMBERS_END] = {
    /*                        serve                server  forward  retry       size   ms_max     refuse */
    [PROTO_PROPOSE]        = {raftd_on_propose,    LEADER, BY_MODE, IF_REFUSED, LARGE, WRITE_MS,  writes_refuse},
    [PROTO_PROPOSE_SINCE]  = {raftd_on_propose,    LEADER, BY_MODE, IF_REFUSED, LARGE, WRITE_MS,  writes_refuse},
    [PROTO_READ_INDEX]     = {raftd_on_read_index, LEADER, BY_MODE, IF_LOST,    SMALL, WRITE_MS,  reads_refuse},
    [PROTO_LEASE]          = {raftd_on_lease,      LEADER, ALWAYS,  IF_LOST,    LARGE, WRITE_MS,  leases_refuse},
    [PROTO_LEASE_LIST]     = {raftd_on_lease,      LEADER, ALWAYS,  IF_LOST,    LARGE, WRITE_MS,  leases_refuse},
    [PROTO_TOKEN_TIMES]    = {raftd_on_lease,      LEADER, ALWAYS,  IF_LOST,    LARGE, WRITE_MS,  leases_refuse},
    [PROTO_RENEW]          = {raftd_on_lease,      LEADER, ALWAYS,  IF_LOST,    SMALL, WRITE_MS,  leases_refuse},
    [PROTO_RENEW_KEYS]     = {raftd_on_lease,      LEADER, ALWAYS,  IF_LOST,    SMALL, WRITE_MS,  leases_refuse},
    [PROTO_JOIN]           = {raftd_on_join,       LEADER, BY_MODE, IF_REFUSED, SMALL, CHANGE_MS, refuse_change},
    [PROTO_REMOVE]         = {raftd_on_remove,     LEADER, BY_MODE, IF_REFUSED, SMALL, CHANGE_MS, refuse_change},
    [PROTO_MEMBER_EDIT]    = {raftd_on_edit,       LEADER, BY_MODE, IF_REFUSED, SMALL, CHANGE_MS, refuse_change},
    [PROTO_TRANSFER]       = {raftd_on_transfer,   LEADER, BY_MODE, IF_REFUSED, SMALL, CHANGE_MS, refuse_change},
    [PROTO_RESET_CLOCK]    = {raftd_on_reset,      LEADER, BY_MODE, IF_REFUSED, SMALL, CHANGE_MS, refuse_change},
    [PROTO_BARRIER_PASSED] = {raftd_on_barrier,      .server = ANY_NODE},
    [PROTO_AVAILABILITY]   = {raftd_on_availability, .server = ANY_NODE},
    [PROTO_RAFT_STATUS]    = {raftd_on_status,       .server = ANY_NODE},
    [PROTO_SAMPLE]         = {raftd_on_sample,       .server = ANY_NODE},
    [PROTO_NODES]          = {raftd_on_nodes,        .server = ANY_NODE},
    [PROTO_LOAD]           = {raftd_on_load,         .server = ANY_NODE},
    [PROTO_LOADS]          = {raftd_on_loads,        .server = ANY_NODE},
    [PROTO_SCRUB]          = {raftd_on_scrub,        .server = ANY_NODE},
};
/* clang-format on */

static void raftd_on_request(void *context, struct bus_request *request)
{
    struct raftd *raftd = context;
    router_on_request(raftd->router, request);
    buffer_clear(&raftd->reply, LIMIT_BATCH_BYTES_SOFT);
}

static int raftd_on_hello(void *context, struct wire_reader *body, uint32_t *ret_peer,
                          struct buffer *welcome, struct error *error)
{
    struct raftd *raftd = context;
    struct hello peer;
    if (hello_decode(body, &peer))
        return error_set(error, -EPROTO, "not a HELLO");
    int code = hello_check(&raftd->hello, &peer, PROTO_ROLE_ANY, error);
    if (!code)
        code = hello_check_process(&peer, bus_server_greeting_pid(raftd->server), error);
    if (code)
        return code;
    *ret_peer = (uint32_t)peer.role;
    bus_server_name_client(raftd->server, peer.boot_epoch);
    bus_server_convert_client(raftd->server, converter_for(&raftd->hello, &peer));
    node_state_on_hello(&raftd->node_state, &peer);
    nodes_check_etcdd(raftd->nodes);
    lease_barrier_on_hello(raftd->lease_barrier, &peer);
    hello_encode(welcome, &raftd->hello);
    return 0;
}

static void raftd_on_disconnected(void *context, uint32_t peer, uint64_t link)
{
    struct raftd *raftd = context;
    (void)peer;
    availability_on_gone(raftd->availability, link);
}

static struct node_state node_state_of(const struct raftd *raftd)
{
    const struct raft_server *own = membership_server(consensus_membership(raftd->consensus),
                                                      consensus_identity(raftd->consensus)->number);
    uint64_t cluster = consensus_cluster_number(raftd->consensus);
    /* A node that was removed keeps its id. */
    const struct node_state *sent = &raftd->node_state.sent;
    uint64_t former_id = sent->cluster == cluster ? sent->member_id : 0;
    return (struct node_state){.cluster = cluster,
                               .term = consensus_hard_state(raftd->consensus)->raft.term,
                               .applied_index = feed_applied_index(raftd->feed),
                               .version_min = consensus_membership(raftd->consensus)->version_min,
                               .key_budget = raftd->key_budget,
                               .short_key_budget = raftd->short_key_budget,
                               .is_behind = catch_up_is_behind(&raftd->catch_up),
                               .member_id = own ? own->traits.member_id : former_id,
                               .stays_learner = own && own->traits.stays_learner,
                               .is_full = feed_health(raftd->feed) == PROTO_STATUS_NO_SPACE};
}

/* Until the successor leads, forwarded writes can still arrive. They need a refusal to be retried. */
static bool is_handing_over(const struct raftd *raftd)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    return raft->transfer_to || (raftd->drains_as_leader && !raft->leader);
}

static void raftd_at_turn_end(void *context)
{
    struct raftd *raftd = context;
    raftd_flush(raftd);
    node_state_flush(&raftd->node_state, raftd->server, node_state_of(raftd));
    if (raftd->writes.is_draining && proposals_is_empty(raftd->proposals) &&
        router_is_idle(raftd->router) && quota_checks_are_idle(raftd->quota_checks) &&
        !is_handing_over(raftd) && availability_is_acknowledged(raftd->availability))
        loop_stop(raftd->loop, EXIT_CODE_OK);
}

int raftd_listen(struct raftd *raftd, struct error *error)
{
    struct bus_server_options options = {
        .loop = raftd->loop,
        .url = DATADIR_RAFTD_URL,
        .epoch = raftd->hello.boot_epoch,
        .on_hello = raftd_on_hello,
        .on_request = raftd_on_request,
        .on_disconnected = raftd_on_disconnected,
        .context = raftd,
    };
    loop_at_turn_end(raftd->loop, raftd_at_turn_end, raftd);
    return bus_server_new(&raftd->server, &options, error);
}
