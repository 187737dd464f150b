#include "tests/unit/httpd/fixture.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/reads/reads.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/http/listener.h"
#include "httpd/lifecycle.h"
#include "proto/commands/work.h"
#include "proto/status/availability.h"
#include "tests/support/lib/timing.h"

#include <arpa/inet.h>
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define ANSWER_MS_MAX TIMING_PATIENCE_MS
#define READ_BYTES (64u << 10)

/* ---- sockets ---- */

/* Only a socket that has named its port keeps it while it is shut, so the first one just reserves it. */
static int open_listener(uint16_t *ret_port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t bytes = sizeof(address);
    int fds[2];
    for (unsigned i = 0; i < 2; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        ck_assert_int_eq(setsockopt(fds[i], SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
        ck_assert_int_eq(bind(fds[i], (struct sockaddr *)&address, bytes), 0);
        ck_assert_int_eq(getsockname(fds[i], (struct sockaddr *)&address, &bytes), 0);
    }
    close(fds[0]);
    ck_assert_int_eq(listen(fds[1], 16), 0);
    *ret_port = ntohs(address.sin_port);
    return fds[1];
}

static int open_connection(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    return fd;
}

/* ---- raftd and storaged ---- */

static int raftd_hello(void *context, struct wire_reader *body, uint32_t *ret_peer,
                       struct buffer *welcome, struct error *error)
{
    struct hello own = hello_of(PROTO_ROLE_RAFTD, 7, "node2"), peer;
    struct fixture *fixture = context;
    (void)error;
    ck_assert_int_eq(hello_decode(body, &peer), 0);
    *ret_peer = (uint32_t)peer.role;
    bus_server_name_client(fixture->raftd, peer.boot_epoch);
    fixture->has_sent_node_state = false;
    hello_encode(welcome, &own);
    return 0;
}

static int storaged_hello(void *context, struct wire_reader *body, uint32_t *ret_peer,
                          struct buffer *welcome, struct error *error)
{
    struct hello own = hello_of(PROTO_ROLE_STORAGED, 8, "node2"), peer;
    const struct fixture *fixture = context;
    (void)error;
    ck_assert_int_eq(hello_decode(body, &peer), 0);
    *ret_peer = (uint32_t)peer.role;
    bus_server_name_client(fixture->storaged, peer.boot_epoch);
    hello_encode(welcome, &own);
    return 0;
}

static void keep_command(struct fixture *fixture, const struct propose_record *record)
{
    fixture->last_proposed = *record;
    fixture->last_command.length = 0;
    struct envelope *envelope = &fixture->last_envelope;
    struct bytes command =
        envelope_decode((struct bytes){record->command, record->command_bytes}, envelope);
    snprintf(fixture->last_author, sizeof(fixture->last_author), "%.*s",
             (int)envelope->author_bytes,
             envelope->author_bytes ? (const char *)envelope->author : "");
    envelope->author = NULL;
    envelope->author_bytes = 0;
    struct envelope kept = *envelope;
    kept.work_limit = 0;
    kept.lease_seed = 0;
    envelope_encode(&fixture->last_command, &kept);
    buffer_append(&fixture->last_command, command.bytes, command.length);
}

static uint16_t answer_propose(struct fixture *fixture, struct bus_request *request)
{
    struct message_list list;
    struct propose_record proposed;
    struct propose_head head = {0};
    struct buffer result = {0};
    ck_assert_int_eq(request->type == PROTO_PROPOSE
                         ? propose_decode(&request->body, &list)
                         : propose_since_decode(&request->body, &head, &list),
                     0);
    fixture->last_is_optional = head.is_optional;
    if (fixture->result)
        command_result_encode(&result, fixture->result);
    struct result_record record = {.status = fixture->status,
                                   .index = 77,
                                   .result = result.bytes,
                                   .result_bytes = result.length};
    if (fixture->txn_result) {
        record.result = fixture->txn_result->bytes;
        record.result_bytes = fixture->txn_result->length;
    }
    result_begin(&fixture->reply, &(struct result_head){fixture->hint});
    for (fixture->last_count = 0; propose_next(&list, &proposed); fixture->last_count++) {
        keep_command(fixture, &proposed);
        if (fixture->status == PROTO_STATUS_OVER_QUOTA)
            result_add_refusal(&fixture->reply, fixture->status);
        else
            result_add(&fixture->reply, &record);
    }
    buffer_free(&result);
    return PROTO_RESULT;
}

static uint16_t answer_read_index(struct fixture *fixture)
{
    struct read_index_reply reply = {
        .status = fixture->status, .index = fixture->index, .hint = fixture->hint};
    read_index_ok_encode(&fixture->reply, &reply);
    return PROTO_READ_INDEX_OK;
}

/* The lease has the keys "a" and 0xff. */
static uint16_t answer_lease(struct fixture *fixture, struct bus_request *request)
{
    struct lease_reply reply = fixture->lease;
    reply.status = fixture->status;
    ck_assert_int_eq(lease_decode(&request->body, &fixture->last_lease), 0);
    lease_ok_begin(&fixture->reply, &reply);
    lease_ok_add(&fixture->reply, &(struct lease_key){(const uint8_t *)"a", 1});
    lease_ok_add(&fixture->reply, &(struct lease_key){(const uint8_t *)"\xff", 1});
    return PROTO_LEASE_OK;
}

/* A status that concerns the leader is in the head. */
static uint16_t answer_renew(struct fixture *fixture, struct bus_request *request)
{
    const struct lease_reply *lease = &fixture->lease;
    uint16_t status = fixture->status;
    bool is_refused = status == PROTO_STATUS_BUSY || status == PROTO_STATUS_UNAVAILABLE ||
                      status == PROTO_STATUS_BAD_REQUEST;
    struct renew_head head;
    struct renew_record record;
    struct message_list list;
    const struct renew_messages *messages = renew_messages_of(request->type);
    ck_assert_int_eq(format_decode_list(&request->body, messages->call_format, &head, &list), 0);
    format_begin(&fixture->reply, messages->reply_format,
                 &(struct renewed_head){is_refused ? status : 0});
    while (format_next(&list, messages->call_format->record, &record)) {
        bool is_saved = fixture->saved_lease && record.id == fixture->saved_lease;
        fixture->last_lease =
            (struct lease_request){.action = LEASE_RENEW, .id = record.id, .token = record.token};
        fixture->renewals++;
        if (!is_refused)
            format_add(&fixture->reply, messages->reply_format,
                       &(struct renewed_record){
                           is_saved && !head.clears_deadlines ? PROTO_STATUS_GAP : status,
                           lease->ttl_ms, lease->fence, lease->keys_count});
    }
    return messages->reply;
}

static uint16_t answer_lease_list(struct fixture *fixture, struct bus_request *request)
{
    ck_assert_int_eq(lease_list_decode(&request->body, &fixture->last_lease_list), 0);
    lease_listed_begin(&fixture->reply,
                       &(struct lease_listed_head){fixture->status, fixture->listed_more});
    for (unsigned i = 0; i < fixture->listed_count; i++)
        lease_listed_add(&fixture->reply, &fixture->listed[i]);
    return PROTO_LEASE_LISTED;
}

static uint16_t answer_change(struct fixture *fixture, struct bus_request *request)
{
    struct members_reply reply = {.status = fixture->members_status ? fixture->members_status
                                                                    : fixture->status,
                                  .hint = fixture->hint};
    snprintf(reply.reason, sizeof(reply.reason), "%s", fixture->reason ? fixture->reason : "");
    if (request->type == PROTO_JOIN)
        ck_assert_int_eq(join_decode(&request->body, &fixture->last_join), 0);
    else if (request->type == PROTO_MEMBER_EDIT)
        ck_assert_int_eq(member_edit_decode(&request->body, &fixture->last_edit), 0);
    else if (request->type == PROTO_REMOVE)
        ck_assert_int_eq(remove_decode(&request->body, &fixture->last_name), 0);
    else
        ck_assert_int_eq(transfer_decode(&request->body, &fixture->last_name), 0);
    members_ok_encode(&fixture->reply, &reply);
    return PROTO_MEMBERS_OK;
}

static void answer_availability(struct fixture *fixture)
{
    struct buffer body = {0};
    availability_ok_encode(&body, &fixture->availability);
    bus_reply(&fixture->availability_route, PROTO_AVAILABILITY_OK, &body);
    buffer_free(&body);
}

static void send_node_state(struct fixture *fixture)
{
    fixture->has_sent_node_state =
        bus_server_cast(fixture->raftd, fixture->front.hello.boot_epoch, PROTO_NODE_STATE,
                        node_state_message(&fixture->node_state));
}

void fixture_require_version(struct fixture *fixture, uint16_t version)
{
    uint64_t until_ms = clock_monotonic_ms() + ANSWER_MS_MAX;
    fixture->node_state.version_min = version;
    send_node_state(fixture);
    while (fixture->front.node_state.version_min != version) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        loop_turn(fixture->front.loop, 10);
    }
}

static void on_availability(struct fixture *fixture, struct bus_request *request)
{
    struct availability_call call;
    ck_assert_int_eq(availability_decode(&request->body, &call), 0);
    struct bus_route poll = fixture->availability_route;
    fixture->availability_route = request->route;
    fixture->must_forward = call.must_forward;
    if (call.known_version != fixture->availability.version && !fixture->holds_availability)
        answer_availability(fixture);
    if (call.known_version == UINT64_MAX && !fixture->holds_availability) /* the poll still waits */
        fixture->availability_route = poll;
}

void fixture_set_leader(struct fixture *fixture, bool has_leader)
{
    strcpy(fixture->availability.state.reason.text, has_leader ? "" : "there is no leader");
    fixture_set_conditions(fixture, condition_if(!has_leader, IS(no_leader)));
}

void fixture_set_conditions(struct fixture *fixture, uint32_t conditions)
{
    fixture->availability.version++;
    fixture->availability.conditions = conditions;
    answer_availability(fixture);
}

static void fixture_then(void *context)
{
    struct fixture *fixture = context;
    fixture->then(fixture);
}

static void raftd_request(void *context, struct bus_request *request)
{
    struct fixture *fixture = context;
    uint16_t type;
    if (!fixture->has_sent_node_state) /* before any reply, as in raftd */
        send_node_state(fixture);
    if (request->type == PROTO_RAFT_STATUS && fixture->raft_status) {
        raft_status_encode(&fixture->reply, &raft_status_format, fixture->raft_status);
        bus_reply(&request->route, PROTO_RAFT_STATUS_OK, &fixture->reply);
        return;
    }
    if (request->type == PROTO_RAFT_STATUS || request->type == PROTO_NODES ||
        request->type == PROTO_LOADS || request->type == PROTO_SCRUB) {
        /* no other test needs an answer */
        bus_refuse(&request->route, PROTO_STATUS_UNAVAILABLE, "no");
        return;
    }
    if (request->type == PROTO_AVAILABILITY) {
        on_availability(fixture, request);
        return;
    }
    if (request->type == PROTO_BARRIER_PASSED) {
        ck_assert_int_eq(barrier_decode(&request->body, &fixture->barrier), 0);
        return;
    }
    if (request->type == PROTO_READ_INDEX && fixture->front.is_refreshing) {
        fixture->refreshes++;
        read_index_ok_encode(
            &fixture->reply,
            &(struct read_index_reply){.status = fixture->refresh_status, .index = fixture->index});
        bus_reply(&request->route, PROTO_READ_INDEX_OK, &fixture->reply);
        return;
    }
    fixture->calls++;
    if (fixture->then)
        loop_before_wait(fixture->front.loop, &fixture->then_task, fixture_then, fixture);
    fixture->last_type = request->type;
    fixture->last_must_forward = fixture->must_forward;
    fixture->last_route = request->route;
    if (request->type == PROTO_PROPOSE || request->type == PROTO_PROPOSE_SINCE)
        type = answer_propose(fixture, request);
    else if (request->type == PROTO_READ_INDEX)
        type = answer_read_index(fixture);
    else if (request->type == PROTO_LEASE)
        type = answer_lease(fixture, request);
    else if (renew_messages_of(request->type))
        type = answer_renew(fixture, request);
    else if (request->type == PROTO_LEASE_LIST)
        type = answer_lease_list(fixture, request);
    else
        type = answer_change(fixture, request);
    if (fixture->refuses)
        bus_refuse(&request->route, PROTO_STATUS_BAD_REQUEST, "no");
    else if (!fixture->silent)
        bus_reply(&request->route, type, &fixture->reply);
}

/* As in storaged: the call waits until the version changes. */
static void answer_tokens(struct fixture *fixture)
{
    if (!fixture->is_asked_for_tokens)
        return;
    fixture->is_asked_for_tokens = false;
    bus_reply(&fixture->tokens_route, PROTO_TOKENS_OK, &fixture->tokens);
}

/* Its READ has no keys. */
static bool answer_refresh(struct fixture *fixture, const struct bus_request *request)
{
    struct wire_reader body = request->body;
    struct message_list list;
    struct read_head head;
    if (request->type != PROTO_READ || read_decode(&body, &head, &list) || list.left)
        return false;
    read_ok_begin(&fixture->reply, &(struct read_ok_head){head.index_min});
    bus_reply(&request->route, PROTO_READ_OK, &fixture->reply);
    return true;
}

static void storaged_request(void *context, struct bus_request *request)
{
    struct fixture *fixture = context;
    uint64_t known_version;
    if (request->type == PROTO_TOKENS) {
        ck_assert_int_eq(tokens_decode(&request->body, &known_version), 0);
        fixture->tokens_route = request->route;
        fixture->is_asked_for_tokens = true;
        if (fixture->refuses_tokens)
            bus_refuse(&request->route, PROTO_STATUS_DAMAGED, "no");
        else if (!fixture->holds_tokens && known_version != wire_load_u64(fixture->tokens.bytes))
            answer_tokens(fixture);
        return;
    }
    if (request->type == PROTO_STORE_STATUS && !fixture->plays_store_status) {
        /* Streams end if their probe (backend/status/liveness.h) gets no reply. */
        bus_refuse(&request->route, PROTO_STATUS_UNAVAILABLE, "no");
        return;
    }
    if (!answer_refresh(fixture, request) && fixture->on_storaged)
        fixture->on_storaged(fixture, request);
}

void fixture_start_raftd(struct fixture *fixture)
{
    struct error error = {""};
    struct bus_server_options raftd = {.loop = fixture->front.loop,
                                       .url = DATADIR_RAFTD_URL,
                                       .epoch = 7,
                                       .on_hello = raftd_hello,
                                       .on_request = raftd_request,
                                       .context = fixture};
    ck_assert_msg(!bus_server_new(&fixture->raftd, &raftd, &error), "%s", error.text);
}

static void start_storaged(struct fixture *fixture)
{
    struct error error = {""};
    struct bus_server_options storaged = {.loop = fixture->front.loop,
                                          .url = DATADIR_STORAGED_URL,
                                          .epoch = 8,
                                          .on_hello = storaged_hello,
                                          .on_request = storaged_request,
                                          .context = fixture};
    ck_assert_msg(!bus_server_new(&fixture->storaged, &storaged, &error), "%s", error.text);
}

/* ---- the node ---- */

void fixture_start(struct fixture *fixture, enum config_follower_mode mode)
{
    struct error error = {""};
    struct front *front = &fixture->front;
    *fixture = (struct fixture){.folder = "/tmp/conure-fixture-XXXXXX",
                                .availability = {.version = 1, .state.kind = AVAILABILITY_MEMBER},
                                .node_state.version_min = MESSAGES_VERSION};
    (void)signal(SIGPIPE, SIG_IGN);
    ck_assert_ptr_nonnull(mkdtemp(fixture->folder));
    ck_assert_msg(!datadir_enter(fixture->folder, &error), "%s", error.text);
    strcpy(fixture->config.node_id, "node2");
    fixture->config.follower_mode = mode;
    fixture->config.barrier_timeout_ms = ANSWER_MS_MAX; /* a busy machine needs more than usual */
    fixture->config.key_bytes_max = LIMIT_KEY_BYTES_CAP;
    fixture->config.value_bytes_max = LIMIT_VALUE_BYTES_DEFAULT;
    front->config = &fixture->config;
    ck_assert_int_eq(loop_new(&front->loop), 0);
    tokens_ok_begin(&fixture->tokens, &(struct tokens_head){1});
    fixture_start_raftd(fixture);
    start_storaged(fixture);
    fixture->listen_fd = open_listener(&fixture->port);
    ck_assert_msg(!listener_open_local(DATADIR_ADMIN_PATH, &fixture->admin_fd, &error), "%s",
                  error.text);
    ck_assert_msg(!lifecycle_start(front, fixture->listen_fd, fixture->admin_fd, &error), "%s",
                  error.text);
}

void fixture_open(struct fixture *fixture, enum config_follower_mode mode)
{
    struct front *front = &fixture->front;
    fixture_start(fixture, mode);
    uint64_t until_ms = clock_monotonic_ms() + ANSWER_MS_MAX;
    while (!upstream_is_up(front, UPSTREAM_RAFTD) || !upstream_is_up(front, UPSTREAM_STORAGED) ||
           !availability_allows_local_reads(front) || !access_version(front)) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        loop_turn(front->loop, 10);
    }
}

void fixture_close(struct fixture *fixture)
{
    struct front *front = &fixture->front;
    char command[128];
    front->check_streams(front);
    fixture_turn(fixture, 20); /* closed connections are noticed */
    lifecycle_end(front);
    bus_server_free(fixture->raftd);
    bus_server_free(fixture->storaged);
    loop_free(front->loop);
    close(fixture->listen_fd);
    close(fixture->admin_fd);
    buffer_free(&fixture->tokens);
    buffer_free(&fixture->reply);
    buffer_free(&fixture->last_command);
    snprintf(command, sizeof(command), "rm -rf %s", fixture->folder);
    ck_assert_int_eq(system(command), 0);
}

void fixture_set_tokens(struct fixture *fixture, const struct token *tokens, unsigned count)
{
    uint64_t version = wire_load_u64(fixture->tokens.bytes) + 1;
    uint64_t until_ms = clock_monotonic_ms() + ANSWER_MS_MAX;
    tokens_ok_begin(&fixture->tokens, &(struct tokens_head){version});
    for (unsigned i = 0; i < count; i++) {
        struct token token = tokens[i];
        struct buffer encoded = {0};
        char secret[TOKEN_SECRET_BYTES];
        memset(secret, token.id[0], sizeof(secret));
        access_hash_secret(secret, sizeof(secret), token.hash);
        token_encode(&encoded, &token);
        tokens_ok_add(&fixture->tokens,
                      &(struct tokens_record){10 + i, encoded.bytes, encoded.length});
        buffer_free(&encoded);
    }
    answer_tokens(fixture);
    while (access_version(&fixture->front) != version) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        loop_turn(fixture->front.loop, 10);
    }
}

void fixture_set_raftd_hung(struct fixture *fixture, bool is_hung)
{
    fixture->front.pulse.is_lost = is_hung;
    drain_decide(&fixture->front);
}

void fixture_end_raftd(struct fixture *fixture)
{
    bus_server_free(fixture->raftd);
    fixture->raftd = NULL;
}

void fixture_replace_storaged(struct fixture *fixture)
{
    bus_server_free(fixture->storaged);
    start_storaged(fixture);
}

void fixture_follow(struct fixture *fixture, const char *leader_url)
{
    fixture->status = PROTO_STATUS_NOT_LEADER;
    strcpy(fixture->hint.id, "node1");
    strcpy(fixture->hint.raft_address, "127.0.0.1:7001");
    strcpy(fixture->hint.http_url, leader_url);
}

void fixture_turn(struct fixture *fixture, unsigned ms)
{
    uint64_t until_ms = timing_now_us(CLOCK_MONOTONIC) / 1000 + ms;
    do {
        loop_turn(fixture->front.loop, 1);
    } while (timing_now_us(CLOCK_MONOTONIC) / 1000 < until_ms);
}

struct fixture_answer fixture_ask(struct fixture *fixture, const char *request, size_t length)
{
    struct fixture_answer answer = {0};
    struct buffer text = {0};
    size_t sent = 0;
    uint64_t until_ms = clock_monotonic_ms() + ANSWER_MS_MAX;
    int fd = open_connection(fixture->port);
    for (;;) {
        ck_assert_msg(clock_monotonic_ms() < until_ms, "no answer to %.60s", request);
        if (sent < length) {
            ssize_t written = send(fd, request + sent, length - sent, MSG_NOSIGNAL);
            sent += written > 0 ? (size_t)written : 0;
        }
        loop_turn(fixture->front.loop, 1);
        ssize_t got = recv(fd, buffer_reserve(&text, READ_BYTES), READ_BYTES, 0);
        if (got == 0 || (got < 0 && errno != EAGAIN))
            break;
        text.length += got > 0 ? (size_t)got : 0;
    }
    close(fd);
    size_t got_bytes = text.length;
    buffer_append(&text, "", 1);
    answer.text = (char *)text.bytes;
    const char *end = strstr(answer.text, "\r\n\r\n");
    if (end) {
        (void)sscanf(answer.text, "HTTP/1.1 %d", &answer.status);
        answer.body = end + 4;
        answer.body_bytes = got_bytes - (size_t)(answer.body - answer.text);
    }
    return answer;
}

int fixture_begin(struct fixture *fixture, const char *request)
{
    int fd = open_connection(fixture->port);
    ck_assert_int_eq(send(fd, request, strlen(request), MSG_NOSIGNAL), (ssize_t)strlen(request));
    return fd;
}

void fixture_answer_read_index(struct fixture *fixture)
{
    uint16_t type = answer_read_index(fixture);
    bus_reply(&fixture->last_route, type, &fixture->reply);
}

int fixture_send(struct fixture *fixture, const char *request)
{
    uint64_t until_ms = clock_monotonic_ms() + ANSWER_MS_MAX;
    unsigned calls = fixture->calls;
    int fd = fixture_begin(fixture, request);
    while (fixture->calls == calls) {
        ck_assert_msg(clock_monotonic_ms() < until_ms, "raftd received no message for %.60s",
                      request);
        loop_turn(fixture->front.loop, 1);
    }
    return fd;
}

struct fixture_answer fixture_do(struct fixture *fixture, const char *method_and_target,
                                 const char *header_lines, const char *body)
{
    size_t body_bytes = body ? strlen(body) : 0, capacity = body_bytes + 32768;
    char *request = malloc(capacity);
    char length_line[64] = "";
    if (body)
        snprintf(length_line, sizeof(length_line), "Content-Length: %zu\r\n", body_bytes);
    int length = snprintf(
        request, capacity, "%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n%s%s\r\n%s",
        method_and_target, length_line, header_lines ? header_lines : "", body ? body : "");
    struct fixture_answer answer = fixture_ask(fixture, request, (size_t)length);
    free(request);
    return answer;
}

bool fixture_has_line(const struct fixture_answer *answer, const char *line)
{
    char whole[16384];
    snprintf(whole, sizeof(whole), "\r\n%s\r\n", line);
    const char *at = strstr(answer->text, whole);
    return at && at < answer->body;
}

void fixture_answer_free(struct fixture_answer *answer)
{
    free(answer->text);
    *answer = (struct fixture_answer){0};
}
