#include "httpd/etcd/snapshot.h"

#include "common/logger.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/reads/parts.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/frame.h"
#include "httpd/http/reply.h"
#include "proto/message.h"
#include "proto/reads/backup.h"

#include <sys/param.h>

#define BLOB_BYTES_MAX (128u << 10) /* gRPC clients limit the size of a message */

struct download {
    struct parts parts; /* first */
    enum encoding encoding;
    struct export_part part; /* what was not rendered yet */
};

static struct buffer *next_message(uint64_t view, uint32_t number)
{
    return backup_message(&(struct backup_request){.view = view, .part = number});
}

static unsigned read_part(struct parts *parts)
{
    struct export_part *part = &((struct download *)parts)->part;
    struct wire_reader reader = wire_reader_of(parts->bytes.bytes, parts->bytes.length);
    if (export_part_decode(&reader, part))
        *part = (struct export_part){.status = PROTO_STATUS_UNAVAILABLE};
    parts->view = part->view;
    return part->status;
}

static void begin(struct parts *parts)
{
    struct stream *out = &parts->out;
    struct request *request = out->request;
    if (parts->status) {
        call_fail(request->data, etcd_error_of_status(parts->status));
        return;
    }
    out->has_lines = ((struct download *)parts)->encoding == ENCODING_JSON;
    parts_answer(parts,
                 out->has_lines ? reply_stream(out, "application/json") : reply_grpc_stream(out));
    audit_change(request, "backup", request->front->config->node_id, HTTP_OK);
}

static bool render(struct parts *parts)
{
    struct download *download = (struct download *)parts;
    struct export_part *part = &download->part;
    struct bytes blob = {part->part, MIN(part->part_bytes, BLOB_BYTES_MAX)};
    if (!blob.length)
        return false;
    part->part += blob.length;
    part->part_bytes -= blob.length;
    struct etcd_snapshot_response response = {part->remaining + part->part_bytes, blob};
    size_t frame = frame_begin(download->encoding, true, &parts->out.text);
    message_encode(&etcd_snapshot_response_schema, download->encoding, &response, &parts->out.text);
    frame_end(download->encoding, true, &parts->out.text, frame);
    return part->part_bytes > 0;
}

/* gRPC has trailers for the error. A JSON response breaks off. */
static void end(struct parts *parts)
{
    if (parts->status)
        logger_warning("backup_failed", "part=%u reason=\"%s\"", parts->number,
                       proto_status_name(parts->status));
    parts->out.request->grpc_code =
        parts->status ? etcd_error_of_status(parts->status)->code : ETCD_OK;
    parts->has_trailers = ((struct download *)parts)->encoding == ENCODING_PROTOBUF;
    if (parts->has_trailers)
        etcd_append_status(&parts->out.request->trailers,
                           parts->status ? etcd_error_of_status(parts->status) : NULL);
}

static const struct parts_kind kind = {.next = PROTO_EXPORT,
                                       .close = PROTO_EXPORT_CLOSE,
                                       .next_message = next_message,
                                       .close_message = backup_close_message,
                                       .read = read_part,
                                       .begin = begin,
                                       .render = render,
                                       .end = end};

static void on_timeout(struct request *request)
{
    call_give_up(request->data, PROTO_STATUS_TIMEOUT);
}

static void on_read(struct request *request, const struct read_record *record, uint64_t index)
{
    struct call *call = request->data;
    (void)record, (void)index;
    if (parts_views(request->front, &kind) >= HTTPD_BACKUPS_MAX) {
        request_overrun(request, OVERRUN_BACKUPS);
        call_fail_status(call, PROTO_STATUS_BUSY);
        return;
    }
    struct download *download = memory_new_zeroed(1, sizeof(*download));
    download->parts.kind = &kind;
    download->encoding = call->encoding;
    request_set_timeout(request, HTTPD_BACKUP_PART_MS_MAX, on_timeout);
    parts_open(&download->parts, request, PROTO_EXPORT, next_message(0, 0), PARTS_OPEN_MS_MAX);
}

/* A local read of any key waits until storaged has all writes that this node has acknowledged. */
void snapshot_serve(struct request *request)
{
    struct call *call = call_begin(request, &etcd_empty_schema, sizeof(*call));
    struct scan_open all = {0};
    struct problem problem;
    if (!call)
        return;
    request->trace.is_download = true;
    if (access_check_range(request, TOKEN_READ, &all, &problem)) {
        call_fail(call, &etcd_no_permission);
        return;
    }
    if (conditions_with(request->front->availability.conditions, NO_DATA)) {
        call_fail_status(call, PROTO_STATUS_DAMAGED); /* etcdctl would retry UNAVAILABLE forever */
        return;
    }
    call->read = (struct read){
        .is_local = true, .key = (const uint8_t *)"", .key_bytes = 1, .answer = on_read};
    reads_add(request->front->reads, request);
}
