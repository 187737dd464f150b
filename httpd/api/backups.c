#include "httpd/api/backups.h"

#include "common/logger.h"
#include "httpd/api/answer.h"
#include "httpd/api/range.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/reads/parts.h"
#include "httpd/backend/reads/reads.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/http/reply.h"
#include "httpd/http/route.h"
#include "proto/message.h"
#include "proto/reads/backup.h"

struct backup {
    struct parts parts; /* first */
    struct backup_part part;
};

/* backups_prepare has checked the parameter. */
static bool has_flag(const struct request *request, const char *name)
{
    bool is_set = false;
    (void)range_read_flag(&request->uri, name, &is_set, &(struct problem){0});
    return is_set;
}

static struct buffer *next_message(uint64_t view, uint32_t number)
{
    return backup_message(&(struct backup_request){.view = view, .part = number});
}

static unsigned read_part(struct parts *parts)
{
    struct backup_part *part = &((struct backup *)parts)->part;
    struct wire_reader reader = wire_reader_of(parts->bytes.bytes, parts->bytes.length);
    bool is_damaged = backup_part_decode(&reader, part);
    parts->view = is_damaged || part->status || part->is_last ? 0 : part->view;
    return is_damaged ? PROTO_STATUS_UNAVAILABLE : part->status;
}

static unsigned read_etcd_part(struct parts *parts)
{
    struct export_part part;
    struct wire_reader reader = wire_reader_of(parts->bytes.bytes, parts->bytes.length);
    if (export_part_decode(&reader, &part))
        part = (struct export_part){.status = PROTO_STATUS_UNAVAILABLE};
    ((struct backup *)parts)->part =
        (struct backup_part){.part = part.part, .part_bytes = part.part_bytes};
    parts->view = part.view;
    return part.status;
}

static void begin(struct parts *parts)
{
    struct request *request = parts->out.request;
    if (parts->status) {
        answer_status(request, parts->status, NULL);
        return;
    }
    struct reply reply = reply_stream(&parts->out, "application/octet-stream");
    if (has_flag(request, "stale"))
        reply_insert_field(&reply, "X-Conure-Stale", "true");
    parts_answer(parts, reply);
    audit_change(request, "backup", request->front->config->node_id, HTTP_OK);
}

static bool render(struct parts *parts)
{
    const struct backup_part *part = &((struct backup *)parts)->part;
    buffer_append(&parts->out.text, part->part, part->part_bytes);
    return false;
}

static void end(struct parts *parts)
{
    if (parts->status)
        logger_warning("backup_failed", "part=%u reason=\"%s\"", parts->number,
                       proto_status_name(parts->status));
}

static const struct parts_kind backup_kind = {.next = PROTO_BACKUP,
                                              .close = PROTO_BACKUP_CLOSE,
                                              .next_message = next_message,
                                              .close_message = backup_close_message,
                                              .read = read_part,
                                              .begin = begin,
                                              .render = render,
                                              .end = end};

static const struct parts_kind etcd_kind = {.next = PROTO_EXPORT,
                                            .close = PROTO_EXPORT_CLOSE,
                                            .next_message = next_message,
                                            .close_message = backup_close_message,
                                            .read = read_etcd_part,
                                            .begin = begin,
                                            .render = render,
                                            .end = end};

int backups_prepare(struct request *request, struct problem *problem)
{
    struct scan_open all = {0};
    bool unused = false;
    int status = range_read_flag(&request->uri, "etcd", &unused, problem);
    if (!status)
        status = range_read_flag(&request->uri, "stale", &unused, problem);
    request->trace.is_download = true;
    return status ? status : access_check_range(request, TOKEN_READ, &all, problem);
}

static void on_timeout(struct request *request)
{
    answer_status(request, PROTO_STATUS_TIMEOUT, NULL);
}

/* The call for part 0 of no view opens one. */
static void open_backup(struct request *request, const struct read_record *record,
                        uint64_t applied_index)
{
    const struct parts_kind *kind = has_flag(request, "etcd") ? &etcd_kind : &backup_kind;
    (void)record, (void)applied_index;
    if (!availability_allows_local_reads(request->front)) {
        answer_status(request, PROTO_STATUS_UNAVAILABLE, NULL);
    } else if (parts_views(request->front, kind) == HTTPD_BACKUPS_MAX) {
        request_overrun(request, OVERRUN_BACKUPS);
        answer_status(request, PROTO_STATUS_BUSY, NULL);
    } else {
        struct backup *backup = memory_new_zeroed(1, sizeof(*backup));
        backup->parts.kind = kind;
        request_set_timeout(request, HTTPD_BACKUP_PART_MS_MAX, on_timeout);
        parts_open(&backup->parts, request, kind->next, next_message(0, 0), PARTS_OPEN_MS_MAX);
    }
}

/* After a linearizable read of any key, storaged has applied every acknowledged write. A stale backup does
 * not even wait for this node's own writes, which a node with data_lost may never apply. */
void backups_serve(struct request *request)
{
    static struct read barrier = {
        .key = (const uint8_t *)"", .key_bytes = 1, .answer = open_backup};
    if (has_flag(request, "stale")) {
        open_backup(request, NULL, 0);
        return;
    }
    request->read = &barrier;
    reads_add(request->front->reads, request);
}
