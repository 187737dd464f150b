#include "httpd/report/upgrade_state.h"

#include "httpd/backend/daemons/rpc.h"
#include "httpd/report/nodes.h"
#include "proto/hello.h"

#include <stdlib.h>
#include <string.h>

struct report {
    struct node_status node;
    collector_respond_fn *respond;
};

/* The newest sample of a member comes last. That of this node may be from before its restart. */
static void on_samples(void *context, unsigned status, struct wire_reader *body)
{
    static struct raft_status raft;
    struct request *request = context;
    struct report *report = request->data;
    struct node_status *node = &report->node;
    struct nodes_head head;
    struct message_list samples;
    struct node_sample sample;
    node->upgrade.knows_older = nodes_read_reply(status, body, &head, &raft, &samples);
    while (node->upgrade.knows_older && nodes_ok_next(&samples, &sample) &&
           sample.server < raft.servers_count) {
        uint32_t at = raft_status_find(&node->raft, raft.servers[sample.server].id);
        if (at < node->raft.servers_count && raft_status_is_peer(&node->raft, at))
            node->upgrade.is_older[at] = strverscmp(sample.version, CONURE_VERSION) < 0;
    }
    report->respond(request, node);
}

void upgrade_state_add(struct request *request, const struct node_status *node,
                       collector_respond_fn *respond)
{
    uint16_t required = node->raftd_up ? request->front->node_state.version_min : 0;
    struct report *report = memory_new(sizeof(*report));
    *report = (struct report){*node, respond};
    request_set_data(request, report, free);
    report->node.upgrade.is_known = required != 0;
    report->node.upgrade.is_finished = report->node.upgrade.knows_older =
        required >= MESSAGES_VERSION;
    if (required && required < MESSAGES_VERSION)
        rpc_call_for(request, (struct rpc_options){.type = PROTO_NODES,
                                                   .body = nodes_message(UINT64_MAX),
                                                   .on_end = on_samples});
    else
        respond(request, &report->node);
}
