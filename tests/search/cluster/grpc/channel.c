#include "tests/search/cluster/grpc/channel.h"

#include "tests/search/cluster/goals.h"

#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define CHANNELS_PER_NODE 2u
#define FIELDS_MAX 16u
#define WINDOW_STEP_BYTES (64 << 10)
#define STALL_US_MAX SECOND /* well below HTTPD_STALL_MS, so no limit of the server may fire */
#define MANY_CALLS 6u

struct channel {
    struct stream *socket;
    nghttp2_session *session; /* NULL: the connection has ended */
    struct buffer output;
    struct timer turn;
    const char *user_agent;
    uint32_t first_window; /* of each stream */
    uint64_t deaf_until_us;
    bool awaits_settings;
    bool is_retired; /* it takes no further calls, and ends after the last one */
    unsigned calls_count;
    LIST_HEAD(, call) calls;
};

bool are_clients_unruly = true;

static unsigned node_of(const struct channel *channel)
{
    return channel->socket->peer->machine->number;
}

/* ---- what arrives ---- */

/* NULL: the call has ended. */
static struct call *find(const struct channel *channel, int32_t id)
{
    return nghttp2_session_get_stream_user_data(channel->session, id);
}

static void end_call(struct call *call)
{
    (void)nghttp2_session_set_stream_user_data(call->channel->session, call->id, NULL);
    call->channel->calls_count--;
    call->channel = NULL;
    LIST_REMOVE(call, link);
    buffer_free(&call->unsent);
    wake(call);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags,
                     void *channel)
{
    struct call *call = find(channel, frame->hd.stream_id);
    const char *field = (const char *)name, *text = (const char *)value;
    (void)session, (void)name_bytes, (void)value_bytes, (void)flags;
    if (!call)
        return 0;
    REQUIRE(strcmp(field, ":status") != 0 || !strcmp(text, "200"), "a gRPC call gets HTTP %s",
            text);
    if (!strcmp(field, "content-type"))
        call->has_head = !strcmp(text, "application/grpc");
    if (!strcmp(field, "grpc-message"))
        snprintf(call->text, sizeof(call->text), "%s", text);
    if (!strcmp(field, "grpc-status")) {
        REQUIRE(call->coming_status == NO_STATUS && frame->hd.flags & NGHTTP2_FLAG_END_STREAM,
                "stream %d has a grpc-status before its last field", call->id);
        call->coming_status = atoi(text);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes,
                   size_t length, void *channel)
{
    struct call *call = find(channel, id);
    (void)flags;
    (void)nghttp2_session_consume_connection(session, length);
    if (!call)
        return 0;
    buffer_append(&call->received, bytes, length);
    call->window -= (int64_t)length;
    REQUIRE(call->window >= 0, "stream %d exceeds its window", id);
    return 0;
}

/* libnghttp2 then closes the streams that the GOAWAY excludes, with REFUSED_STREAM. */
static void on_goaway(struct channel *channel, const nghttp2_goaway *goaway)
{
    const struct call *call;
    trace("grpc", "n%u sends GOAWAY after stream %d", node_of(channel), goaway->last_stream_id);
    REQUIRE(!goaway->error_code, "n%u ends a connection with %s", node_of(channel),
            nghttp2_http2_strerror(goaway->error_code));
    channel->is_retired = true;
    LIST_FOREACH(call, &channel->calls, link)
    {
        goal_reach(call->id > goaway->last_stream_id ? "a gRPC call that GOAWAY excludes"
                                                     : "a gRPC call that outlasts GOAWAY");
    }
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    struct channel *channel = context;
    struct call *call = find(channel, frame->hd.stream_id);
    if (frame->hd.type == NGHTTP2_SETTINGS)
        channel->awaits_settings = false;
    if (frame->hd.type == NGHTTP2_GOAWAY)
        on_goaway(channel, &frame->goaway);
    if (!call || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA))
        return 0;
    REQUIRE(call->has_head, "stream %d lacks the content-type of gRPC", call->id);
    wake(call);
    if (!(frame->hd.flags & NGHTTP2_FLAG_END_STREAM))
        return 0;
    call->status = call->coming_status;
    REQUIRE(call->status != NO_STATUS, "stream %d ends without a grpc-status", call->id);
    if (!nghttp2_session_get_stream_local_close(session, call->id))
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, call->id, NGHTTP2_NO_ERROR);
    end_call(call);
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t code, void *channel)
{
    struct call *call = find(channel, id);
    (void)session;
    if (!call)
        return 0;
    call->is_refused = code == NGHTTP2_REFUSED_STREAM;
    REQUIRE(call->is_refused ? !call->has_head
                             : code == NGHTTP2_CANCEL || code == NGHTTP2_INTERNAL_ERROR,
            "stream %d at n%u ends with %s %s its head", id, node_of(channel),
            nghttp2_http2_strerror(code), call->has_head ? "after" : "before");
    end_call(call);
    return 0;
}

static int on_invalid_frame(nghttp2_session *session, const nghttp2_frame *frame, int code,
                            void *channel)
{
    (void)session;
    violation("n%u sends an invalid frame on stream %d: %s", node_of(channel), frame->hd.stream_id,
              nghttp2_strerror(code));
}

/* ---- what is sent ---- */

static ssize_t take_unsent(nghttp2_session *session, int32_t id, uint8_t *into, size_t bytes_max,
                           uint32_t *flags, nghttp2_data_source *source, void *channel)
{
    struct call *call = find(channel, id);
    (void)session, (void)source;
    if (!call || (!call->unsent.length && !call->is_half_closed))
        return NGHTTP2_ERR_DEFERRED;
    struct buffer *unsent = &call->unsent;
    size_t length = MIN(unsent->length, bytes_max);
    if (length) {
        memcpy(into, unsent->bytes, length);
        memmove(unsent->bytes, unsent->bytes + length, unsent->length -= length);
    }
    if (!unsent->length && call->is_half_closed)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)length;
}

/* libnghttp2 reports some errors of the server only in this way. */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *channel)
{
    (void)session;
    REQUIRE(frame->hd.type != NGHTTP2_GOAWAY || !frame->goaway.error_code, "n%u causes %s",
            node_of(channel), nghttp2_http2_strerror(frame->goaway.error_code));
    return 0;
}

static void make_frames(struct channel *channel)
{
    const uint8_t *bytes;
    for (ssize_t length; (length = nghttp2_session_mem_send(channel->session, &bytes));) {
        REQUIRE(length > 0, "cannot make a frame: %s", nghttp2_strerror((int)length));
        buffer_append(&channel->output, bytes, (size_t)length);
    }
}

/* The frames of several calls may share a packet. */
static void take_turn_soon(void *context)
{
    struct channel *channel = context;
    uint64_t due_us = now_us + random_below(20);
    if (due_us < channel->turn.due_us)
        timer_set(&channel->turn, due_us);
}

static void flush(struct channel *channel)
{
    make_frames(channel);
    take_turn_soon(channel);
}

/* ---- connections ---- */

static void close_channel(struct channel *channel)
{
    while (!LIST_EMPTY(&channel->calls))
        end_call(LIST_FIRST(&channel->calls));
    nghttp2_session_del(channel->session);
    channel->session = NULL;
    channel->is_retired = true;
    buffer_free(&channel->output);
    timer_set(&channel->turn, NEVER);
    stream_close(channel->socket);
    wake(channel);
}

/* False: the connection has ended. */
static bool receive(struct channel *channel)
{
    static uint8_t bytes[64 << 10];
    if (channel->deaf_until_us && !stream_room(channel->socket->peer))
        goal_reach("a gRPC client whose socket is full");
    if (channel->deaf_until_us)
        stream_set_buffer(channel->socket, 0);
    channel->deaf_until_us = 0;
    for (long count;
         (count = stream_read(channel->socket, bytes, sizeof(bytes))) != STREAM_WAITS;) {
        if (count <= 0)
            return false;
        ssize_t used = nghttp2_session_mem_recv(channel->session, bytes, (size_t)count);
        REQUIRE(used == count, "n%u breaks HTTP/2: %s", node_of(channel),
                nghttp2_strerror((int)used));
    }
    return true;
}

static void take_turn(void *context)
{
    struct channel *channel = context;
    struct buffer *output = &channel->output;
    if (now_us < channel->deaf_until_us) {
        timer_set(&channel->turn, channel->deaf_until_us);
    } else if (!receive(channel)) {
        close_channel(channel);
        return;
    }
    make_frames(channel);
    long count = channel->socket->is_connected
                     ? stream_write(channel->socket, output->bytes, output->length)
                     : 0;
    if (count > 0)
        memmove(output->bytes, output->bytes + count, output->length -= (size_t)count);
    if (channel->is_retired && !channel->calls_count && !output->length)
        close_channel(channel);
    wake(channel);
}

static void open_session(struct channel *channel)
{
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, channel->first_window},
    };
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *options;
    REQUIRE(!nghttp2_session_callbacks_new(&callbacks) && !nghttp2_option_new(&options),
            "no memory");
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_option_set_no_auto_window_update(options, 1);
    REQUIRE(!nghttp2_session_client_new2(&channel->session, callbacks, channel, options) &&
                !nghttp2_submit_settings(channel->session, NGHTTP2_FLAG_NONE, settings,
                                         COUNT(settings)) &&
                !nghttp2_session_set_local_window_size(channel->session, NGHTTP2_FLAG_NONE, 0,
                                                       (int32_t)random_scale(64 << 10, 4 << 20)),
            "no memory");
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);
}

/* The server interrupts a response in another way if the client is written in Go. */
static struct channel *open_channel(struct machine *machine)
{
    struct channel *channel = memory_new(sizeof(*channel));
    *channel = (struct channel){.socket = stream_connect(machine, "etcd"),
                                .turn = {NEVER, take_turn, channel}};
    channel->user_agent = one_in(2) ? "grpc-go/1.59.0" : "grpc-c/37.0.0";
    channel->first_window = (uint32_t)random_scale(16, 1 << 20);
    channel->awaits_settings = are_clients_unruly && !one_in(4);
    channel->socket->observer = (struct observer){take_turn_soon, channel};
    open_session(channel);
    return channel;
}

static void misbehave(struct channel *channel)
{
    if (one_in(40) && !channel->deaf_until_us) {
        channel->deaf_until_us = now_us + random_scale(10 * MS, STALL_US_MAX);
        stream_set_buffer(channel->socket,
                          channel->socket->peer->unread_bytes + random_scale(1, 4096));
        take_turn_soon(channel);
    }
    if (one_in(20))
        (void)nghttp2_submit_ping(channel->session, NGHTTP2_FLAG_NONE, NULL);
    if (one_in(300))
        close_channel(channel);
}

/* A power loss has ended the connection, or its handshake. The keep-alives of a real client would notice
 * that, or its repeated SYN. */
static bool is_dead(const struct stream *socket)
{
    return socket->peer->is_closed && STAILQ_EMPTY(&socket->peer->sent) &&
           (socket->is_connected || STAILQ_EMPTY(&socket->sent));
}

static struct channel *choose_channel(struct machine *machine)
{
    static struct channel *channels[NODES_MAX][CHANNELS_PER_NODE];
    struct channel **place = &channels[machine->number][one_in(4)], *channel = *place;
    if (channel && !channel->is_retired && are_clients_unruly)
        misbehave(channel);
    if (channel && !channel->is_retired && is_dead(channel->socket))
        close_channel(channel);
    if (!channel || channel->is_retired)
        *place = open_channel(machine);
    return *place;
}

/* ---- calls ---- */

static void submit(struct call *call, const struct call_options *options)
{
    struct channel *channel = call->channel;
    struct buffer lines = {0};
    nghttp2_nv fields[FIELDS_MAX];
    size_t count = 0;
    buffer_printf(&lines,
                  ":method: POST\n:scheme: http\n:path: %s\n:authority: localhost\nte: trailers\n"
                  "content-type: application/grpc\nuser-agent: %s\n%s",
                  options->path, channel->user_agent, options->metadata);
    if (options->deadline_us != NEVER)
        buffer_printf(&lines, "grpc-timeout: %luu\n",
                      options->deadline_us - MIN(now_us, options->deadline_us));
    buffer_append(&lines, "", 1);
    for (char *rest, *name = strtok_r((char *)lines.bytes, "\n", &rest); name;
         name = strtok_r(NULL, "\n", &rest)) {
        char *value = strstr(name, ": ") + 2;
        REQUIRE(count < FIELDS_MAX, "too much metadata");
        fields[count++] = (nghttp2_nv){(uint8_t *)name, (uint8_t *)value,
                                       (size_t)(value - 2 - name), strlen(value)};
    }
    call->id = nghttp2_submit_request(channel->session, NULL, fields, count,
                                      &(nghttp2_data_provider){.read_callback = take_unsent}, call);
    REQUIRE(call->id > 0, "cannot begin a call: %s", nghttp2_strerror(call->id));
    buffer_free(&lines);
}

static bool is_ready(const struct channel *channel)
{
    return !channel->is_retired && channel->socket->is_connected && !channel->awaits_settings;
}

void call_start(struct call *call, const struct call_options *options)
{
    struct channel *channel = choose_channel(options->machine);
    while (!is_ready(channel) && !channel->is_retired && now_us < options->until_us)
        wait_on(channel, options->until_us);
    *call =
        (struct call){.socket = channel->socket, .status = NO_STATUS, .coming_status = NO_STATUS};
    call->is_refused = !is_ready(channel);
    if (call->is_refused)
        return;
    call->channel = channel;
    call->window = channel->first_window;
    call->is_slow = one_in(6);
    LIST_INSERT_HEAD(&channel->calls, call, link);
    if (++channel->calls_count >= MANY_CALLS)
        goal_reach("many gRPC calls on one connection");
    submit(call, options);
    flush(channel);
}

void call_send(struct call *call, struct bytes bytes, bool is_last)
{
    if (!call->channel)
        return;
    buffer_append(&call->unsent, bytes.bytes, bytes.length);
    call->is_half_closed = is_last;
    (void)nghttp2_session_resume_data(call->channel->session, call->id);
    flush(call->channel);
}

/* The window grows only while the client waits, so it also fills if the client does something else. */
bool call_wait(struct call *call, uint64_t until_us)
{
    int32_t step = WINDOW_STEP_BYTES;
    if (call->channel && !call->window && call->is_slow && are_clients_unruly) {
        uint64_t open_us = now_us + random_scale(MS, STALL_US_MAX);
        goal_reach("a gRPC client that withholds its window");
        step = (int32_t)random_scale(64, WINDOW_STEP_BYTES);
        wait_on(NULL, MIN(open_us, until_us));
        if (!call->channel)
            return true;
    }
    if (!call->channel || now_us >= until_us)
        return false;
    if (!call->window) {
        (void)nghttp2_submit_window_update(call->channel->session, NGHTTP2_FLAG_NONE, call->id,
                                           step);
        call->window = step;
        flush(call->channel);
    }
    wait_on(call, until_us);
    return true;
}

void call_cancel(struct call *call)
{
    struct channel *channel = call->channel;
    if (!channel)
        return;
    end_call(call);
    (void)nghttp2_submit_rst_stream(channel->session, NGHTTP2_FLAG_NONE, call->id, NGHTTP2_CANCEL);
    flush(channel);
}
