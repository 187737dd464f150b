#include "httpd/etcd/rpc/splice.h"

#include "httpd/etcd/rpc/frame.h"
#include "proto/message.h"

#include <stdlib.h>

static const struct etcd_error too_large = {
    ETCD_RESOURCE_EXHAUSTED,
    "the response is larger than gRPC's limit of 2 GiB; use a limit or RangeStream"};

struct splice {
    struct stream out; /* first */
    struct call *call;
    bool is_in_parts;
    struct etcd_range_response last; /* of the parts, without its records */
    struct buffer frame;             /* the message without its records */
    size_t held;                     /* its size in the budget */
    size_t sent;                     /* of `frame` */
    size_t next, count;              /* gaps */
    struct gap gaps[];
};

/* ---- the text ---- */

/* The records are appended to the other fields, because protobuf allows any order. */
static enum stream_outcome read_part(struct splice *splice)
{
    struct buffer records = {0};
    enum stream_outcome outcome = fetch_read(splice->call->fetch, 0, &records);
    uint64_t left_bytes = splice->gaps[0].bytes -= records.length;
    struct etcd_range_response part = left_bytes ? (struct etcd_range_response){0} : splice->last;
    if (records.length)
        (void)frame_with_gaps(ENCODING_PROTOBUF, true, &etcd_range_stream_response_schema,
                              &(struct etcd_range_stream_response){&part},
                              &(struct gap){&part.kvs, records.length}, 1, &splice->out.text);
    buffer_append(&splice->out.text, records.bytes, records.length);
    buffer_free(&records);
    return outcome;
}

/* Appends the next piece of the frame, or the next records. */
static enum stream_outcome add_piece(struct splice *splice)
{
    for (;; splice->next++) {
        size_t end =
            splice->next < splice->count ? splice->gaps[splice->next].offset : splice->frame.length;
        if (splice->sent < end) {
            buffer_append(&splice->out.text, splice->frame.bytes + splice->sent,
                          end - splice->sent);
            splice->sent = end;
            return STREAM_TEXT;
        }
        if (splice->next == splice->count)
            return STREAM_END;
        enum stream_outcome outcome =
            splice->is_in_parts ? read_part(splice)
                                : fetch_read(splice->call->fetch, splice->next, &splice->out.text);
        if (outcome != STREAM_END)
            return outcome;
    }
}

/* An error in the middle of a response says nothing about what was done. JSON has no place for it, and
 * Go would not see it within a message. */
static enum stream_outcome render(struct stream *out)
{
    struct splice *splice = (struct splice *)out;
    bool may_answer = call_may_answer(splice->call);
    enum stream_outcome outcome = may_answer ? add_piece(splice) : STREAM_BROKEN;
    if (outcome == STREAM_TEXT || outcome == STREAM_WAIT)
        return outcome;
    const struct etcd_error *error =
        may_answer ? etcd_error_of_status(PROTO_STATUS_UNKNOWN) : call_lost_access(out->request);
    out->request->grpc_code = outcome == STREAM_END ? ETCD_OK : error->code;
    if (splice->call->encoding == ENCODING_JSON ||
        (outcome == STREAM_BROKEN && !splice->is_in_parts && head_is_grpc_go(&out->request->head)))
        return outcome;
    etcd_append_status(&out->request->trailers, outcome == STREAM_END ? NULL : error);
    return STREAM_END;
}

/* ---- the response ---- */

static void splice_free(struct stream *out)
{
    struct splice *splice = (struct splice *)out;
    budget_hold(&out->request->claim, &splice->held, 0);
    fetch_free(splice->call->fetch);
    splice->call->fetch = NULL;
    buffer_free(&splice->frame);
    buffer_free(&out->text);
    free(splice);
}

static struct splice *splice_new(struct call *call)
{
    size_t count = fetch_count(call->fetch);
    struct splice *splice = memory_new_zeroed(1, sizeof(*splice) + count * sizeof(*splice->gaps));
    splice->out = (struct stream){.request = call->request, .render = render, .free = splice_free};
    splice->call = call;
    splice->count = count;
    return splice;
}

static void answer_with_stream(struct splice *splice)
{
    struct stream *out = &splice->out;
    budget_hold(&out->request->claim, &splice->held, splice->frame.length);
    request_answer(out->request, HTTP_OK,
                   splice->call->encoding == ENCODING_PROTOBUF
                       ? reply_grpc_stream(out)
                       : reply_stream(out, "application/json"));
}

/* A short response leaves in one piece, with the others of this turn. */
static void answer_at_once(struct splice *splice, size_t message_bytes)
{
    (void)buffer_reserve(&splice->out.text, FRAME_GRPC_HEAD_BYTES + message_bytes);
    while (add_piece(splice) == STREAM_TEXT)
        continue;
    call_answer_encoded(splice->call, &splice->out.text);
    splice->out.text = (struct buffer){0};
}

void splice_answer(struct call *call, const struct schema *schema, const void *response)
{
    if (!call->fetch || !call_may_answer(call)) {
        call_answer(call, schema, response);
        return;
    }
    struct splice *splice = splice_new(call);
    bool is_complete = true;
    for (size_t i = 0; i < splice->count; i++) {
        const struct selection *selection = fetch_selection(call->fetch, i);
        splice->gaps[i] = (struct gap){selection->member, selection->bytes};
        is_complete = is_complete && selection->state == SELECTION_DONE;
    }
    uint64_t length = frame_with_gaps(call->encoding, false, schema, response, splice->gaps,
                                      splice->count, &splice->frame);
    if (call->encoding == ENCODING_PROTOBUF && length > ETCD_RESPONSE_BYTES_MAX) {
        request_overrun(call->request, OVERRUN_RESPONSE_SIZE);
        call_fail(call, call->write.kind ? etcd_error_of_status(PROTO_STATUS_UNKNOWN) : &too_large);
    } else if (is_complete && length <= LIMIT_SCAN_CHUNK_BYTES_SOFT) {
        answer_at_once(splice, length);
    } else {
        answer_with_stream(splice);
        return;
    }
    splice_free(&splice->out);
}

/* The only gap counts the records that are left. Without any, the frame is the only message. */
void splice_answer_in_parts(struct call *call, const struct etcd_range_response *response)
{
    struct splice *splice = splice_new(call);
    splice->is_in_parts = true;
    splice->last = *response;
    splice->gaps[0].bytes = fetch_selection(call->fetch, 0)->bytes;
    if (!splice->gaps[0].bytes)
        (void)frame_with_gaps(ENCODING_PROTOBUF, true, &etcd_range_stream_response_schema,
                              &(struct etcd_range_stream_response){response}, splice->gaps, 0,
                              &splice->frame);
    answer_with_stream(splice);
}
