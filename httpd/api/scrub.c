#include "httpd/api/scrub.h"

#include "common/json_writer.h"
#include "httpd/api/answer.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/http/reply.h"
#include "proto/message.h"
#include "proto/status/scrub.h"

#include <string.h>

static void on_report(void *context, unsigned status, struct wire_reader *body)
{
    static const char *const states[] = {
        [SCRUB_NONE] = "none",       [SCRUB_RUNNING] = "running", [SCRUB_CLEAN] = "clean",
        [SCRUB_DAMAGED] = "damaged", [SCRUB_FAILED] = "failed",
    };
    struct request *request = context;
    struct scrub_report report;
    struct buffer text = {0};
    if (status || scrub_report_decode(body, &report)) {
        answer_unavailable(request, "raftd does not answer on this node");
        return;
    }
    json_begin_object(&text, JSON_ALONE);
    JSON_ADD(&text, "node_id", request->front->config->node_id, "state", states[report.state]);
    if (report.state != SCRUB_NONE)
        json_add_printf(&text, "id", "%016llx", (unsigned long long)report.id);
    if (report.reason.text[0])
        json_add_bytes(&text, "reason", report.reason.text, strlen(report.reason.text));
    json_end_line(&text);
    request_answer(request, HTTP_OK, reply_json(&text));
}

static void on_started(void *context, unsigned status, struct wire_reader *body)
{
    struct request *request = context;
    on_report(request, status, body);
    audit_change(request, "scrub", "", request->answer_status);
}

void scrub_serve_start(struct request *request)
{
    rpc_call_for(request, (struct rpc_options){
                              .type = PROTO_SCRUB, .body = scrub_message(1), .on_end = on_started});
}

void scrub_serve_show(struct request *request)
{
    rpc_call_for(request, (struct rpc_options){
                              .type = PROTO_SCRUB, .body = scrub_message(0), .on_end = on_report});
}
