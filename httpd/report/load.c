#include "httpd/report/load.h"

#include "common/bus/bus.h"
#include "common/json_writer.h"
#include "httpd/api/answer.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/http/reply.h"
#include "httpd/http/share.h"
#include "httpd/report/busiest.h"
#include "proto/message.h"
#include "proto/status/load.h"

#include <string.h>

void load_publish(struct front *front)
{
    const struct upstream *raftd = &front->upstreams[UPSTREAM_RAFTD];
    if (!raftd->client)
        return;
    const struct busy_period *period = share_busy(loop_now_ms(front->loop));
    struct buffer json = {0};
    json_begin_object(&json, JSON_ALONE);
    busiest_append(&json, period);
    json_end_object(&json);
    (void)bus_cast(raftd->client, PROTO_LOAD,
                   load_report_message(&(struct load_report){json.bytes, json.length}));
    buffer_free(&json);
}

static void answer(struct request *request, struct message_list members)
{
    struct buffer text = {0};
    struct member_load member;
    json_begin_object(&text, JSON_ALONE);
    json_begin_array(&text, "members");
    while (members.left && loads_ok_next(&members, &member)) {
        json_begin_object(&text, JSON_ELEMENT);
        json_add_bytes(&text, "id", member.id, strlen(member.id));
        if (member.json_bytes)
            json_add_raw(&text, "load", (struct bytes){member.json, member.json_bytes});
        json_end_object(&text);
    }
    json_end_array(&text);
    json_end_line(&text);
    request_answer(request, HTTP_OK, reply_json(&text));
}

static void on_reply(void *context, unsigned status, struct wire_reader *body)
{
    struct message_list members;
    if (status || loads_ok_decode(body, &members))
        answer_unavailable(context, "raftd does not answer on this node");
    else
        answer(context, members);
}

void load_serve(struct request *request)
{
    if (access_may_read_all(request))
        rpc_call_for(request, (struct rpc_options){.type = PROTO_LOADS, .on_end = on_reply});
    else
        answer(request, (struct message_list){0});
}
