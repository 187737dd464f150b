#include "httpd/report/load.h"

#include "common/bus/bus.h"
#include "common/json_bytes.h"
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
    buffer_printf(&json, "{\"busy_prefixes\":");
    busiest_append_prefixes(&json, period);
    buffer_printf(&json, ",\"busy_clients\":");
    busiest_append_clients(&json, period);
    buffer_printf(&json, "}");
    (void)bus_cast(raftd->client, PROTO_LOAD,
                   load_report_message(&(struct load_report){json.bytes, json.length}));
    buffer_free(&json);
}

static void answer(struct request *request, struct message_list members)
{
    struct buffer text = {0};
    struct member_load member;
    buffer_printf(&text, "{\"members\":[");
    for (unsigned i = 0; members.left && loads_ok_next(&members, &member); i++) {
        buffer_printf(&text, "%s{", i ? "," : "");
        json_append_bytes(&text, "id", (const uint8_t *)member.id, strlen(member.id));
        if (member.json_bytes) {
            buffer_printf(&text, ",\"load\":");
            buffer_append(&text, member.json, member.json_bytes);
        }
        buffer_printf(&text, "}");
    }
    buffer_printf(&text, "]}\n");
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
