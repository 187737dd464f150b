#include "tests/search/cluster/grpc/gateway.h"

#include "common/json_tree.h"
#include "httpd/etcd/codec/codec.h"
#include "httpd/etcd/codec/messages.h"
#include "httpd/etcd/codec/protobuf.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/grpc/channel.h"
#include "tests/search/cluster/grpc/methods.h"

#include <endian.h>
#include <sys/param.h>

#define PREFIX_BYTES 5u /* of a message: a flag and the length */
#define DEADLINE_EXCEEDED 4
#define TARGET "POST /v3/"
#define LATE_US_MAX (3 * SECOND) /* after a deadline, at a node that must serve */

struct translation {
    struct carrier carrier; /* first */
    const struct method *method;
    struct call call;
    uint64_t deadline_us;
    struct buffer parts;     /* of RangeStream */
    unsigned messages_count; /* of the server */
};

static struct translation *translation_of(const struct http *http)
{
    return (struct translation *)http->carrier;
}

/* ---- messages ---- */

/* Appends the message in the other encoding. False: it is not valid. */
static bool convert(const struct schema *schema, enum encoding from, struct bytes bytes,
                    struct buffer *into)
{
    struct arena arena = {.is_unlimited = true};
    struct error error;
    uint8_t *copy = memcpy(arena_new(&arena, bytes.length + 1), bytes.bytes, bytes.length);
    void *message = arena_new(&arena, schema->struct_bytes);
    bool is_valid = !message_decode(schema, from, copy, bytes.length, &arena, message, &error);
    if (is_valid)
        message_encode(schema, from == ENCODING_JSON ? ENCODING_PROTOBUF : ENCODING_JSON, message,
                       into);
    arena_free(&arena);
    return is_valid;
}

static bool encode_messages(const struct method *method, const char *text, struct buffer *into)
{
    for (const char *end; *text; text = end + strspn(end, " \n")) {
        cJSON *object = cJSON_ParseWithOpts(text, &end, false);
        size_t begin = into->length;
        buffer_append(into, (uint8_t[PREFIX_BYTES]){0}, PREFIX_BYTES);
        bool is_valid =
            object && convert(method->request, ENCODING_JSON,
                              (struct bytes){(const uint8_t *)text, (size_t)(end - text)}, into);
        cJSON_Delete(object);
        if (!is_valid)
            return false;
        uint32_t length = htobe32((uint32_t)(into->length - begin - PREFIX_BYTES));
        memcpy(into->bytes + begin + 1, &length, sizeof(length));
    }
    return true;
}

static void add_response(struct http *http, struct bytes message)
{
    struct translation *translation = translation_of(http);
    const struct method *method = translation->method;
    buffer_printf(&http->body, "%s", method->has_responses ? "{\"result\":" : "");
    REQUIRE(convert(method->response, ENCODING_PROTOBUF, message, &http->body),
            "a response of %s is not valid", method->path);
    buffer_printf(&http->body, "%s", method->has_responses ? "}\n" : "");
    translation->messages_count++;
}

/* In protobuf, concatenated messages are one merged message. */
static void add_part(struct buffer *parts, struct bytes message)
{
    struct arena arena = {.is_unlimited = true};
    struct etcd_range_stream_response part = {0};
    REQUIRE(!protobuf_decode(&etcd_range_stream_response_schema, message.bytes, message.length,
                             &arena, 0, &part) &&
                part.range_response,
            "a response of RangeStream is not valid");
    protobuf_encode(&etcd_range_response_schema, part.range_response, parts);
    arena_free(&arena);
}

/* Moves the next message to the body, if all of it has arrived. */
static bool take_message(struct http *http)
{
    struct translation *translation = translation_of(http);
    const struct method *method = translation->method;
    struct buffer *received = &translation->call.received;
    uint32_t length;
    if (received->length < PREFIX_BYTES)
        return false;
    memcpy(&length, received->bytes + 1, sizeof(length));
    size_t end = PREFIX_BYTES + (size_t)be32toh(length);
    REQUIRE(!received->bytes[0], "a response of %s has the compressed flag", method->path);
    if (received->length < end)
        return false;
    struct bytes message = {received->bytes + PREFIX_BYTES, end - PREFIX_BYTES};
    if (method == &range_stream)
        add_part(&translation->parts, message);
    else
        add_response(http, message);
    memmove(received->bytes, received->bytes + end, received->length -= end);
    return true;
}

/* ---- the status ---- */

/* The gateway's HTTP status for a grpc-status. */
static int http_status_of(int code)
{
    static const int statuses[] = {200, 500, 500, 400, 504, 404, 500, 403, 429,
                                   400, 500, 400, 501, 500, 503, 500, 401};
    REQUIRE(code >= 0 && code < (int)COUNT(statuses), "there is no grpc-status %d", code);
    return statuses[code];
}

static void check_status(const struct translation *translation)
{
    const struct call *call = &translation->call;
    const struct method *method = translation->method;
    REQUIRE(call->status ? *call->text : !call->received.length,
            "%s ends with status %d, but lacks the rest of a message", method->path, call->status);
    REQUIRE(method->has_responses || translation->messages_count == !call->status,
            "%s has %u responses and status %d", method->path, translation->messages_count,
            call->status);
    if (call->status != DEADLINE_EXCEEDED)
        return;
    REQUIRE(now_us >= translation->deadline_us, "%s ends before its deadline", method->path);
    goal_reach("a gRPC deadline that expires");
}

/* The JSON gateway ends a stream with a line for the error, or breaks it off if the node has failed. */
static void take_status(struct http *http)
{
    const struct call *call = &translation_of(http)->call;
    int status = http_status_of(call->status);
    if (!call->status && translation_of(http)->parts.length)
        add_response(http, buffer_bytes(&translation_of(http)->parts));
    check_status(translation_of(http));
    http->is_complete = !http->status || status < 500;
    if (call->status && http->status)
        buffer_printf(&http->body, "{\"error\":{\"grpc_code\":%d,\"message\":\"%s\"}}\n",
                      call->status, call->text);
    else if (call->status)
        buffer_printf(&http->body, "{\"error\":\"%1$s\",\"message\":\"%1$s\",\"code\":%2$d}",
                      call->text, call->status);
    http->status = http->status ? http->status : status;
}

/* ---- the carrier ---- */

static bool read_more(struct http *http, uint64_t until_us)
{
    struct call *call = &translation_of(http)->call;
    bool has_message;
    while (!(has_message = take_message(http)) && call_wait(call, until_us))
        continue;
    bool has_status = !has_message && !call->channel && call->status != NO_STATUS;
    if (has_status) {
        take_status(http);
        call->status = NO_STATUS;
    }
    *buffer_reserve(&http->body, 1) = '\0';
    return has_message || has_status;
}

static void close_call(struct http *http)
{
    call_cancel(&translation_of(http)->call);
    buffer_free(&translation_of(http)->call.received);
    buffer_free(&translation_of(http)->parts);
}

/* ---- requests ---- */

static const char *body_in(const char *request)
{
    const char *body = strstr(request, "\n\n");
    return body ? body + 2 : "";
}

static const struct method *method_of(const char *request)
{
    return strncmp(request, TARGET, strlen(TARGET)) ? NULL : method_find(request + strlen(TARGET));
}

bool grpc_can_send(const char *request)
{
    const struct method *method = method_of(request);
    struct buffer messages = {0};
    bool can_send =
        method && *body_in(request) && encode_messages(method, body_in(request), &messages);
    buffer_free(&messages);
    return can_send;
}

/* libnghttp2 writes the names in lower case. */
static void append_metadata(struct buffer *into, const char *request)
{
    static const char prefix[] = "Grpc-Metadata-";
    for (const char *line = strchr(request, '\n') + 1; *line != '\n';
         line = strchr(line, '\n') + 1) {
        line += strncmp(line, prefix, strlen(prefix)) ? 0 : strlen(prefix);
        buffer_printf(into, "%.*s\n", (int)strcspn(line, "\n"), line);
    }
    buffer_append(into, "", 1);
}

/* An unruly client may pause within its first message. False: it has given up there. */
static bool send_request(struct call *call, struct bytes messages,
                         const struct grpc_options *options)
{
    size_t first = are_clients_unruly && one_in(8) ? random_below(PREFIX_BYTES) : 0;
    if (first) {
        uint64_t resume_us = now_us + random_scale(100, 100 * MS);
        call_send(call, (struct bytes){messages.bytes, first}, false);
        wait_on(NULL, MIN(resume_us, options->until_us));
        if (now_us >= options->until_us)
            return false;
    }
    call_send(call, (struct bytes){messages.bytes + first, messages.length - first},
              !options->keeps_sending);
    return true;
}

/* A response with a status in its head is an error of the request, even for a stream. */
static void await_head(struct http *http, const struct grpc_options *options)
{
    struct translation *translation = translation_of(http);
    struct call *call = &translation->call;
    uint64_t late_us = options->is_calm ? LATE_US_MAX : random_below(10 * MS);
    uint64_t until_us = options->until_us + (options->has_deadline ? late_us : 0);
    if (translation->method->has_responses) {
        while (!call->has_head && call_wait(call, until_us))
            continue;
        if (call->has_head && (call->status <= 0 || call->received.length))
            http->status = 200;
    }
    while (!http->status && read_more(http, until_us))
        continue;
    if (http->status || !call->channel)
        return;
    REQUIRE(!options->has_deadline || !options->is_calm, "%s outlasts its deadline at n%u",
            translation->method->path, http->machine->number);
    goal_reach("a gRPC call that is cancelled");
}

/* Returns whether the call was refused. */
static bool attempt(struct http *http, const char *request, const struct grpc_options *options)
{
    struct translation *translation = memory_new(sizeof(*translation));
    struct call *call = &translation->call;
    struct buffer metadata = {0}, messages = {0};
    *translation = (struct translation){{read_more, close_call}, method_of(request)};
    REQUIRE(translation->method, "gRPC has no method for %s", request);
    if (!strcmp(translation->method->json_path, range_stream.json_path) && one_in(4))
        translation->method = &range_stream;
    translation->deadline_us = options->has_deadline ? options->until_us : NEVER;
    append_metadata(&metadata, request);
    (void)encode_messages(translation->method, body_in(request), &messages);
    http_reset(http);
    http->carrier = &translation->carrier;
    call_start(call, &(struct call_options){http->machine, translation->method->path,
                                            (char *)metadata.bytes, translation->deadline_us,
                                            options->until_us});
    http->stream = call->socket;
    http->was_sent = send_request(call, buffer_bytes(&messages), options);
    if (http->was_sent)
        await_head(http, options);
    http->was_sent = http->was_sent && !call->is_refused;
    buffer_free(&metadata);
    buffer_free(&messages);
    return call->is_refused;
}

/* gRPC repeats a refused call once, even a write. The ledger notices if both attempts are applied. */
void grpc_begin(struct http *http, struct machine *machine, const char *request,
                const struct grpc_options *options)
{
    http->machine = machine;
    if (attempt(http, request, options) && now_us < options->until_us &&
        (options->is_calm || one_in(2)))
        (void)attempt(http, request, options);
}

void grpc_send(struct http *http, const char *messages, bool is_last)
{
    struct translation *translation = translation_of(http);
    struct buffer bytes = {0};
    REQUIRE(encode_messages(translation->method, messages, &bytes), "cannot send %s", messages);
    call_send(&translation->call, buffer_bytes(&bytes), is_last);
    buffer_free(&bytes);
}
