#include "httpd/etcd/findings.h"

#include "httpd/backend/question.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

#define OF_RAFTD (FINDING_RAFT | FINDING_RAFTD_PROCESS | FINDING_RAFT_METRICS | FINDING_TRAITS)
#define OF_STORAGED (FINDING_STORE | FINDING_STORAGED_PROCESS)

struct inquiry {
    struct findings findings; /* first */
    unsigned wanted;          /* the lowest bit is being asked for */
    request_fn *respond;
};

static int read_raft(struct wire_reader *body, struct findings *into)
{
    return raft_status_decode(body, &into->raft);
}

static int read_store(struct wire_reader *body, struct findings *into)
{
    return store_status_decode(body, &into->store);
}

static int read_raftd(struct wire_reader *body, struct findings *into)
{
    return process_decode(body, &into->raftd);
}

static int read_storaged(struct wire_reader *body, struct findings *into)
{
    return process_decode(body, &into->storaged);
}

static int read_metrics(struct wire_reader *body, struct findings *into)
{
    struct message_list list;
    int code = raft_metrics_decode(body, &into->metrics, &list);
    while (!code && into->peers_count < STATUS_SERVERS_MAX &&
           raft_metrics_next(&list, &into->peers[into->peers_count]))
        into->peers_count++;
    return code;
}

static int read_traits(struct wire_reader *body, struct findings *into)
{
    return member_status_decode(body, &into->raft);
}

/* One for each bit of enum finding. */
static const struct {
    uint16_t type;
    unsigned of_daemon;
    int (*read)(struct wire_reader *body, struct findings *into);
} steps[] = {
    {PROTO_RAFT_STATUS, OF_RAFTD, read_raft},
    {PROTO_STORE_STATUS, OF_STORAGED, read_store},
    {PROTO_RAFTD_PROCESS, OF_RAFTD, read_raftd},
    {PROTO_STORAGED_PROCESS, OF_STORAGED, read_storaged},
    {PROTO_RAFT_METRICS, OF_RAFTD, read_metrics},
    {PROTO_MEMBER_STATUS, OF_RAFTD, read_traits},
};

static void ask_next(struct request *request);

static void on_reply(void *context, unsigned status, struct wire_reader *body)
{
    struct request *request = context;
    struct inquiry *inquiry = request->data;
    int step = __builtin_ctz(inquiry->wanted);
    inquiry->wanted &= ~(1u << step);
    if (status || steps[step].read(body, &inquiry->findings))
        inquiry->wanted &= request->server->is_draining ? 0 : ~steps[step].of_daemon;
    else
        inquiry->findings.known |= 1u << step;
    ask_next(request);
}

static void ask_next(struct request *request)
{
    const struct inquiry *inquiry = request->data;
    if (!inquiry->wanted) {
        inquiry->respond(request);
        return;
    }
    uint16_t type = steps[__builtin_ctz(inquiry->wanted)].type;
    question_ask_for(request, (struct question_options){.type = type, .on_end = on_reply});
}

void findings_ask(struct request *request, unsigned wanted, request_fn *respond)
{
    struct inquiry *inquiry = memory_new_zeroed(1, sizeof(*inquiry));
    inquiry->wanted = wanted;
    inquiry->respond = respond;
    request_set_data(request, inquiry, free);
    ask_next(request);
}

bool findings_is_voter(const struct raft_status *raft)
{
    for (uint32_t i = 0; i < raft->servers_count; i++)
        if (!strcmp(raft->servers[i].id, raft->node_id))
            return raft->servers[i].voter;
    return false;
}
