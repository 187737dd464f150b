#include "httpd/http/request.h"

#include "common/clock.h"
#include "common/wire.h"
#include "httpd/http/connection.h"
#include "httpd/http/stream.h"
#include "proto/contracts/reasons.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* ---- the state ---- */

#define FROM(state) (1u << REQUEST_##state)

static void enter(struct request *request, enum request_state state)
{
    static const unsigned allowed[] = {
        [REQUEST_IDLE] = ~FROM(IDLE),
        [REQUEST_CHECKING] = FROM(IDLE),
        [REQUEST_AUTHORIZED] = FROM(CHECKING) | FROM(SERVING),
        [REQUEST_SERVING] = FROM(AUTHORIZED),
        [REQUEST_REFUSED] = FROM(CHECKING) | FROM(AUTHORIZED),
        [REQUEST_ANSWERED] = FROM(SERVING),
        [REQUEST_DROPPED] = FROM(SERVING),
    };
    assert(allowed[state] & 1u << request->state);
    bool was_serving = request->state == REQUEST_SERVING;
    request->state = state;
    if (!request->head.is_chunked)
        return;
    struct server *server = request->server;
    if (was_serving)
        server->streamed_count--;
    else if (state == REQUEST_SERVING && server->streamed_count++ == 0 && server->on_streamed)
        server->on_streamed(server->front);
}

void request_trace(struct request *request, enum trace_phase phase)
{
    trace_enter(&request->trace, phase, loop_now_ms(request->server->loop));
}

/* ---- waiting ---- */

void request_expire(struct request *request)
{
    if (request->rpc)
        request->server->expire_rpc(request->rpc);
    if (!loop_timer_is_set(&request->timeout))
        return;
    loop_timer_cancel(request->server->loop, &request->timeout);
    request->on_timeout(request);
}

static void on_timer(void *context)
{
    struct request *request = context;
    request->on_timeout(request);
}

void request_set_timeout(struct request *request, uint64_t wait_ms, request_fn *on_timeout)
{
    struct loop *loop = request->server->loop;
    request->on_timeout = on_timeout;
    request->timeout_ms = wait_ms;
    loop_timer_set(loop, &request->timeout, loop_now_ms(loop) + wait_ms, on_timer, request);
}

uint64_t request_time_left_ms(const struct request *request, uint64_t ms_max)
{
    uint64_t now_ms = loop_now_ms(request->server->loop);
    uint64_t end_ms = MAX(request->waiting_since_ms + ms_max, now_ms + HTTPD_ATTEMPT_MS_MIN);
    return request->waiting_since_ms ? MIN(end_ms - now_ms, ms_max) : ms_max;
}

void request_pause_timeout(struct request *request)
{
    if (loop_timer_is_set(&request->timeout))
        loop_timer_set(request->server->loop, &request->timeout, UINT64_MAX, on_timer, request);
}

void request_restart_timeout(struct request *request)
{
    request->waiting_since_ms = 0;
    if (loop_timer_is_set(&request->timeout))
        request_set_timeout(request, request->timeout_ms, request->on_timeout);
}

void request_move(struct request *request, struct request_list *list)
{
    assert(!request->slot || *request->slot == request); /* no other request has taken it */
    if (request->slot)
        *request->slot = NULL;
    request->slot = NULL;
    if (request->list)
        TAILQ_REMOVE(request->list, request, link);
    request->list = list;
    if (list)
        TAILQ_INSERT_TAIL(list, request, link);
}

void request_take_slot(struct request *request, struct request **slot)
{
    request_move(request, NULL);
    request->slot = slot;
    *slot = request;
}

void request_stop_waiting(struct request *request)
{
    loop_timer_cancel(request->server->loop, &request->timeout);
    request_move(request, NULL);
    budget_stop_waiting(&request->claim);
    if (request->rpc)
        request->server->cancel_rpc(request->rpc);
}

/* ---- the answer ---- */

void request_wake(struct request *request)
{
    struct connection *connection = request->connection;
    if (connection->http2)
        request->server->http2->wake(request);
    else
        connection_wake(connection);
}

static void count_answer(const struct request *request, unsigned status)
{
    struct server *server = request->server;
    size_t index = request->route ? (size_t)(request->route - server->routes) : METRICS_ROUTES_MAX;
    if (server->share)
        metrics_count(&server->share->figures.metrics, index, status,
                      clock_monotonic_us() - request->started_us);
}

void request_answer(struct request *request, unsigned status, struct reply answer)
{
    assert(!answer.stream || answer.stream->request == request);
    enter(request, request->state == REQUEST_SERVING ? REQUEST_ANSWERED : REQUEST_REFUSED);
    count_answer(request, status);
    size_t bytes = answer.stream ? answer.stream->text.length : answer.body_bytes;
    request->busy.load.bytes += bytes;
    if (request->counts)
        request->counts->sent_bytes += bytes;
    request->trace.response_bytes = bytes;
    request_trace(request, TRACE_READER);
    request_stop_waiting(request);
    budget_release(&request->claim);
    budget_hold(&request->claim, &request->claim.sending,
                answer.stream           ? answer.stream->text.length
                : answer.is_body_static ? 0
                                        : answer.body_bytes);
    if (request->limit)
        reply_insert_field(&answer, OVERRUN_FIELD, overrun_name(request->limit));
    request->answer = answer;
    request->answer_status = status;
    if (!answer.stream)
        request->on_body = NULL;
    request_wake(request);
}

void request_answer_problem(struct request *request, const struct problem *problem)
{
    if (problem->is_undecided && request->server->hold(request))
        return;
    request->closes = request->closes || problem->close;
    request_overrun(request, problem->limit);
    if (request->server->answer_problem)
        request->server->answer_problem(request, problem);
    else
        request_answer(request, problem->status, reply_problem(problem));
}

bool request_drop(struct request *request)
{
    if (request->connection->http2)
        return false;
    request_stop_waiting(request);
    enter(request, REQUEST_DROPPED);
    request_wake(request);
    return true;
}

void request_overrun(struct request *request, enum overrun limit)
{
    char address[INET6_ADDRSTRLEN];
    bool is_open = request->state != REQUEST_IDLE && !request_has_answer(request);
    if (!limit || (is_open && request->limit))
        return;
    request->limit = limit;
    overrun_log(limit, ++share_own()->figures.overruns[limit], request_address(request, address),
                loop_now_ms(request->server->loop));
}

/* If a client of HTTP/2 reads nothing at all, its waiting requests would only take the memory again. */
void request_abort(struct request *request, enum overrun limit)
{
    struct connection *connection = request->connection;
    bool is_deaf = limit && connection->share.waiting_count &&
                   loop_now_ms(request->server->loop) >= connection->taken_ms + HTTPD_STALL_MS;
    request_overrun(request, limit);
    if (connection->http2 && !is_deaf)
        request->server->http2->abort(request, !limit);
    else
        connection_free(connection);
}

/* Forgets the request before. */
static void reset(struct request *request)
{
    enter(request, REQUEST_CHECKING);
    request->closes = request->waits_long = request->has_whole_body = request->is_sent_away = false;
    request->is_premature = false;
    request->started_us = clock_monotonic_us();
    trace_begin(&request->trace, loop_now_ms(request->server->loop));
    request->token = request->waiting_since_ms = 0;
    request->message_bytes = 0;
    request->knowledge = KNOWLEDGE_LOCAL;
    request->limit = OVERRUN_NONE;
    request->claim =
        (struct budget_claim){&request->server->budget, &request->connection->share, request};
    request->grpc_code = METRICS_GRPC_CANCELED;
    request->busy.count = request->server->count_load;
    request->busy.request = request;
    request->route = NULL;
    request->method = 0;
    request->head = (struct head){0};
    request->uri = (struct uri){.path = (const uint8_t *)""};
}

void request_refuse(struct request *request, const struct problem *problem)
{
    if (request->state == REQUEST_IDLE)
        reset(request);
    request->closes = true;
    request_answer_problem(request, problem);
}

/* ---- the head ---- */

static int find_route(struct request *request, struct problem *problem)
{
    static char allow[ROUTE_ALLOW_BYTES]; /* used until the answer is made, which is soon */
    const struct uri *uri = &request->uri;
    unsigned allowed = 0;
    request->route =
        route_find(request->server->routes, uri->path, uri->path_bytes, request->method, &allowed);
    if (request->route && request->server->share) {
        request->counts = &request->server->share->figures.metrics
                               .routes[request->route - request->server->routes];
        request->counts->started++;
    }
    if (request->route)
        return 0;
    if (!allowed) {
        bool is_browser = request->head.accept && strstr(request->head.accept, "text/html");
        problem_set(problem, HTTP_NOT_FOUND, sentence_no_such_path,
                    is_browser
                        ? "the console is at / of http_addr. A proxy must replace its sub-path "
                          "with one slash, in nginx: location /NAME/ { proxy_pass http://NODE/; }"
                        : "GET /openapi.json lists all paths");
        problem->code = reason_no_such_path;
        return HTTP_NOT_FOUND;
    }
    route_format_allow(allowed, allow);
    problem_set(problem, HTTP_METHOD_NOT_ALLOWED, "this path allows only %s", allow);
    problem->allow = allow;
    return HTTP_METHOD_NOT_ALLOWED;
}

static int read_target(struct request *request, struct problem *problem)
{
    struct error error = {""};
    if (uri_parse(request->head.target, request->head.target_bytes,
                  request->text.bytes + request->text.length, &request->uri, &error))
        return problem_set(problem, HTTP_BAD_REQUEST, "%s", error.text);
    return find_route(request, problem);
}

static int check_route(struct request *request, struct problem *problem)
{
    int status = request->server->authorize(request, problem);
    if (status)
        return status;
    const struct uri_parameter *unknown =
        uri_find_unknown(&request->uri, request->route->parameters);
    if (unknown)
        return problem_set(problem, HTTP_BAD_REQUEST, "unknown query parameter '%.*s'",
                           (int)unknown->name_bytes, (const char *)unknown->name);
    return request->route->prepare ? request->route->prepare(request, problem) : 0;
}

bool request_has_body(const struct request *request)
{
    return request->head.is_chunked || request->head.content_length > 0;
}

static int check_body_size(const struct request *request, size_t more, struct problem *problem)
{
    bool is_value = request->route->body_bytes_max == ROUTE_BODY_VALUE;
    size_t bytes_max =
        is_value ? request->server->config->value_bytes_max : request->route->body_bytes_max;
    if (request->bytes_reserved + more <= bytes_max)
        return 0;
    return problem_set(problem, HTTP_CONTENT_TOO_LARGE,
                       "the %s is larger than the limit of %zu bytes", is_value ? "value" : "body",
                       bytes_max);
}

static int check_all_bodies(const struct request *request, size_t more, struct problem *problem)
{
    /* The messages of a stream pile up while its client does not read. They leave half to others, and so
     * do the bodies that arrive with HTTP/2 before their client is admitted. */
    bool piles_up = request->on_body && request->body.length > HTTPD_STREAM_BACKLOG_BYTES;
    bool is_stranger = request->state == REQUEST_CHECKING && request->list;
    unsigned divisor = piles_up || is_stranger ? 2 : 1;
    if (pool_admits(request->client, POOL_BODY_BYTES, request->server->bodies_bytes, more,
                    HTTPD_BODIES_BYTES_MAX / divisor) &&
        (request->bytes_reserved + more <= HTTPD_BODY_SMALL_BYTES ||
         pool_admits_bodies(request->client, more, HTTPD_NODE_BODIES_BYTES_MAX / divisor)))
        return 0;
    problem_set(problem, HTTP_SERVICE_UNAVAILABLE,
                "overloaded: the requests in progress have too many bytes; nothing was done");
    problem->limit = piles_up ? OVERRUN_STREAM_BACKLOG : OVERRUN_REQUEST_MEMORY;
    return HTTP_SERVICE_UNAVAILABLE;
}

/* Nothing is reserved for a body that was only announced. Otherwise a few clients that send nothing
 * could lock out all others. */
static int admit_body(const struct request *request, struct problem *problem)
{
    uint64_t length = request->head.content_length;
    if (!request_has_body(request))
        return 0;
    if (!request->route->body_bytes_max)
        return problem_set(problem, HTTP_BAD_REQUEST, "this request must not have a body");
    if (length > LIMIT_VALUE_BYTES_CAP)
        length = LIMIT_VALUE_BYTES_CAP + 1u; /* above every limit, and no sum overflows */
    length -= length < request->bytes_reserved ? length : request->bytes_reserved;
    int status = check_body_size(request, length, problem);
    return status ? status : check_all_bodies(request, length, problem);
}

/* The body may be copied each time the buffer grows. This reserves space for some of the bytes that
 * will follow, in proportion to what has already arrived. No budget counts that space. */
static void reserve_body(struct request *request, size_t length)
{
    struct buffer *body = &request->body;
    size_t announced =
        request->body_start + MAX(request->head.content_length, request->message_bytes);
    size_t soon = (sizing_is_tight(1) ? 2 : 8) * (body->length + length);
    size_t expected = announced < soon ? announced : soon;
    if (body->length + length > body->capacity && expected > body->length)
        (void)buffer_reserve(body, expected - body->length);
}

/* Whether the body is so short that it is read and discarded, and the connection can be used
 * again. */
static bool is_short(const struct head *head)
{
    return !head->is_chunked && !head->expects_continue &&
           head->content_length <= HTTPD_SWALLOW_BYTES_MAX;
}

static int refuse_client(const struct request *request, enum distrust cause,
                         struct problem *problem)
{
    char address[INET6_ADDRSTRLEN], name[128];
    (void)channel_read_client(&request->connection->channel, name, sizeof(name));
    distrust_log(cause, request_address(request, address), name,
                 loop_now_ms(request->server->loop));
    return distrust_describe(cause, problem);
}

/* The target is not decoded yet, so only the plain spelling of the path counts. */
static bool is_probe(const struct request *request)
{
    const struct head *head = &request->head;
    const char *query = memchr(head->target, '?', head->target_bytes);
    size_t path_bytes = query ? (size_t)(query - head->target) : head->target_bytes;
    unsigned allowed = 0;
    const struct route *route =
        route_find(request->server->routes, head->target, path_bytes, request->method, &allowed);
    return route && route->is_probe;
}

/* Once for each connection that has a certificate. */
static int check_client(const struct request *request, struct problem *problem)
{
    struct connection *connection = request->connection;
    char *name = connection->credentials.certificate;
    if (connection->is_trusted)
        return 0;
    enum distrust cause =
        channel_check_client(&connection->channel, &connection->credentials.is_limited);
    if (cause == DISTRUST_MISSING && is_probe(request))
        return 0;
    if (cause)
        return refuse_client(request, cause, problem);
    struct channel_client client = channel_read_client(&connection->channel, name,
                                                       sizeof(connection->credentials.certificate));
    if (client.expires_s)
        request->server->on_certificate(request, client);
    connection->credentials.name_bytes = 0;
    connection->is_trusted = true;
    return 0;
}

static int check_reserve(struct request *request, struct problem *problem)
{
    enum overrun limit = admission_try(&request->connection->place);
    if (!limit || request->route->access != ACCESS_KEYS)
        return 0;
    request->limit = limit; /* it was counted with the connection */
    request->is_sent_away = head_is_grpc(&request->head);
    return admission_describe(&request->server->admission, limit, problem);
}

/* Continues after the route was found. */
static void admit(struct request *request, int status, struct problem *problem)
{
    if (!status)
        status = check_route(request, problem);
    if (!status)
        status = admit_body(request, problem);
    if (!status) {
        request->prepared_needs_bytes = request->needs.length;
        enter(request, REQUEST_AUTHORIZED);
        return;
    }
    if (request_has_body(request) &&
        (!is_short(&request->head) || status == HTTP_CONTENT_TOO_LARGE))
        problem->close = true;
    request_answer_problem(request, problem);
}

/* Continues after the head was parsed. */
static void check_head(struct request *request, int status, struct problem *problem)
{
    if (!status) {
        request->closes = request->head.closes;
        request->method = route_method(request->head.method);
        status = check_client(request, problem);
    }
    if (!status)
        status = read_target(request, problem);
    if (!status && request->connection->place.is_in_reserve)
        status = check_reserve(request, problem);
    admit(request, status, problem);
}

void request_begin(struct request *request, const char *head, size_t length)
{
    struct problem problem;
    reset(request);
    (void)buffer_reserve(&request->text, 2 * length);
    buffer_append(&request->text, head, length);
    int status = head_parse((char *)request->text.bytes, length, &request->head, &problem);
    request->is_one_shot = request->head.closes;
    check_head(request, status, &problem);
}

void request_begin_2(struct request *request, bool has_body, const struct problem *refusal)
{
    struct problem problem;
    struct buffer *text = &request->text;
    reset(request);
    (void)buffer_reserve(text, text->length);
    int status =
        head_read_fields((char *)text->bytes, text->length, has_body, &request->head, &problem);
    if (refusal)
        request_refuse(request, refusal);
    else
        check_head(request, status, &problem);
}

/* ---- the body ---- */

static void set_reserved(struct request *request, size_t bytes)
{
    assert(request->server->bodies_bytes >= request->bytes_reserved);
    request->server->bodies_bytes += bytes - request->bytes_reserved;
    request->client->held[POOL_BODY_BYTES] += (uint32_t)(bytes - request->bytes_reserved);
    share_own()->figures.now.body_bytes += bytes - request->bytes_reserved;
    request->bytes_reserved = bytes;
}

uint8_t *request_body_space(struct request *request, size_t bytes_left, size_t *ret_bytes)
{
    struct buffer *body = &request->body;
    if (request->state != REQUEST_AUTHORIZED || body->length == request->body_start)
        return NULL;
    if (body->capacity == body->length)
        reserve_body(request, 1);
    size_t space = body->capacity - body->length;
    *ret_bytes = space < bytes_left ? space : bytes_left;
    return space ? body->bytes + body->length : NULL;
}

/* A message of gRPC begins with a flag and its length, so it can be refused before it arrives. */
static size_t announced_bytes(struct request *request, const uint8_t *bytes, size_t length)
{
    uint8_t prefix[5];
    size_t known = request->body.length;
    if (known >= sizeof(prefix) || known + length < sizeof(prefix) || !head_is_grpc(&request->head))
        return length;
    for (size_t i = 0; i < sizeof(prefix); i++)
        prefix[i] = i < known ? request->body.bytes[i] : bytes[i - known];
    request->message_bytes = sizeof(prefix) + __builtin_bswap32(wire_load_u32(prefix + 1));
    return MAX(request->message_bytes - known, length);
}

bool request_add_body(struct request *request, const uint8_t *bytes, size_t length)
{
    struct problem problem;
    struct buffer *body = &request->body;
    if (request->state > REQUEST_AUTHORIZED && !request->on_body)
        return true; /* nobody reads it */
    int status = request->on_body
                     ? 0
                     : check_body_size(request, announced_bytes(request, bytes, length), &problem);
    if (!status)
        status = check_all_bodies(request, length, &problem);
    if (status && !request_has_answer(request))
        request_refuse(request, &problem);
    else if (status)
        request_overrun(request, problem.limit);
    if (status)
        return false;
    set_reserved(request, request->bytes_reserved + length);
    request->busy.load.bytes += length;
    if (request->counts)
        request->counts->received_bytes += length;
    if (body->length && bytes == body->bytes + body->length) {
        body->length += length;
        return true;
    }
    reserve_body(request, length);
    buffer_append(body, bytes, length);
    return true;
}

/* The client's token may have been deleted or changed while the request was waiting. Another token does not
 * replace it, because `prepare` has checked the rights of the first one. */
static int authorize_again(struct request *request, struct problem *problem)
{
    uint64_t token = request->token;
    if (request->server->is_still_authorized(request))
        return 0;
    int status = request->server->authorize(request, problem);
    if (!status && (request->token == token || !request->route->prepare))
        return 0;
    request->token = token;
    if (status)
        return status;
    return problem_set(problem, HTTP_SERVICE_UNAVAILABLE,
                       "the access tokens have changed; nothing was done");
}

static void call_handler(struct request *request)
{
    struct problem problem;
    if (authorize_again(request, &problem)) {
        request_answer_problem(request, &problem);
        return;
    }
    enter(request, REQUEST_SERVING);
    request->route->serve(request);
}

/* A stream asks for memory for each of its messages. */
void request_serve(struct request *request)
{
    if (request->state != REQUEST_AUTHORIZED)
        return;
    request_trace(request, TRACE_OTHER);
    if (request->route->is_stream ||
        budget_reserve(&request->claim, request->route->response_bytes, call_handler))
        call_handler(request);
}

void request_serve_again(struct request *request)
{
    request_stop_waiting(request);
    request->needs.length = request->prepared_needs_bytes;
    enter(request, REQUEST_AUTHORIZED);
    request_serve(request);
}

static void drop_data(struct request *request)
{
    if (request->data)
        request->free_data(request->data);
    request->data = NULL;
    request->read = NULL;
    request->write = NULL;
}

void request_resume(struct request *request, enum request_knowledge knowledge)
{
    struct problem problem;
    request_stop_waiting(request);
    request->knowledge = knowledge;
    if (request->state == REQUEST_CHECKING) {
        drop_data(request);
        request->needs.length = 0;
        admit(request, 0, &problem);
        request_wake(request);
    } else if (request->state == REQUEST_ANSWERED) {
        stream_wake(request->answer.stream);
    } else if (request->state == REQUEST_SERVING) {
        request_serve_again(request);
    } else {
        request_serve(request);
    }
}

void request_complete(struct request *request)
{
    request->has_whole_body = true;
    request_serve(request);
}

void request_use_body(struct request *request, size_t length)
{
    struct buffer *body = &request->body;
    assert(length <= body->length && length <= request->bytes_reserved);
    if (!length)
        return;
    set_reserved(request, request->bytes_reserved - length);
    body->length -= length;
    memmove(body->bytes, body->bytes + length, body->length);
    if (!request->has_whole_body)
        request_wake(request); /* the client may send more */
}

/* ---- for the module that serves the request ---- */

void request_set_data(struct request *request, void *data, void (*free_data)(void *data))
{
    request->data = data;
    request->free_data = free_data;
}

void request_drop_body(struct request *request)
{
    buffer_clear(&request->body, HTTPD_BODY_KEEP_BYTES_MAX);
    request->body_start = 0;
}

/* ---- the end ---- */

void request_end(struct request *request)
{
    struct server *server = request->server;
    if (loop_now_ms(server->loop) >= request->trace.began_ms + HTTPD_SLOW_MS && server->on_slow) {
        request_trace(request, TRACE_OTHER);
        server->on_slow(request);
    }
    if (request->counts) {
        request->counts->ended[request->grpc_code]++;
        enum request_outcome outcome = request_outcome(request);
        server->share->figures.outcomes[outcome]++;
        if (request->is_write ||
            request->limit == OVERRUN_REQUEST_MEMORY) /* no memory for its body */
            server->share->figures.write_outcomes[outcome]++;
    }
    request->counts = NULL;
    request->is_write = false;
    busy_request_end(&request->busy);
    request_stop_waiting(request);
    reply_free(&request->answer);
    set_reserved(request, 0);
    drop_data(request);
    budget_release(&request->claim);
    budget_hold(&request->claim, &request->claim.sending, 0);
    assert(!request->claim.bytes && !request->claim.on_granted);
    /* Otherwise the next request of the connection would get a reply to this one. */
    assert(!request->slot && !request->rpc && !request->list);
    assert(!loop_timer_is_set(&request->timeout));
    request->on_body = NULL;
    request->trailers.length = 0;
    request_drop_body(request);
    buffer_clear(&request->text, HTTPD_BODY_KEEP_BYTES_MAX);
    buffer_clear(&request->needs, HTTPD_BODY_KEEP_BYTES_MAX);
    enter(request, REQUEST_IDLE);
}

void request_free(struct request *request)
{
    if (request->state != REQUEST_IDLE)
        request_end(request);
    buffer_free(&request->body);
    buffer_free(&request->text);
    buffer_free(&request->needs);
    buffer_free(&request->trailers);
}
