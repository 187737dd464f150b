/* What each kind of client gets for each kind of request, in each state of a node (invariant 28). The
 * test is linked once with httpd and once with etcdd, and compares what it observes with that program's
 * table. It advances the clock. With CONURE_TABLE=/absolute/path, it also saves its observations. */
#include "common/process/inherit.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/front.h"
#include "proto/reads/read.h"
#include "proto/reads/watch.h"
#include "tests/unit/httpd/http2_client.h"
#include "tests/unit/injected_clock.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#define COUNT(array) (sizeof(array) / sizeof(*(array)))

static constexpr unsigned STEP_MS = 250;
static constexpr unsigned THEN_MS = 1000;
static constexpr unsigned AGE_MS = 4000;
static constexpr unsigned END_MS = 12000;
static constexpr uint64_t APPLIED = 100;

/* Debian's ccache overlooks a change to an embedded file, unless the source mentions __TIME__. */
static const char httpd_table[] = {
#embed "decisions.txt" suffix(, '\0') if_empty(0)
};
static const char etcdd_table[] = {
#embed "etcd/decisions.txt" suffix(, '\0') if_empty(0)
};

static struct fixture fixture;
static bool is_etcd;

/* ---- storaged ---- */

static unsigned storaged_calls;
static uint64_t applied;
/* The reads of a later revision. */
static struct held_read {
    struct bus_route route;
    uint32_t keys;
} held_reads[LIMIT_BUS_CALLS_MAX];
static unsigned held_count;

static void answer_read(const struct held_read *read)
{
    read_ok_begin(&fixture.reply, &(struct read_ok_head){applied});
    for (uint32_t i = 0; i < read->keys; i++)
        read_ok_add(&fixture.reply, &(struct read_record){.revision = 60, .lineage = {60, 1, 0}});
    bus_reply(&read->route, PROTO_READ_OK, &fixture.reply);
}

static void play_storaged(struct fixture *, struct bus_request *request)
{
    struct read_head head;
    struct message_list list;
    struct watch watch;
    storaged_calls += request->type != PROTO_SCRUB;
    if (request->type == PROTO_SCRUB) {
        bus_refuse(&request->route, PROTO_STATUS_UNAVAILABLE, "no");
    } else if (fixture.availability.conditions & IS(storaged_hangs)) {
        return;
    } else if (request->type == PROTO_STORE_STATUS) {
        bus_reply(&request->route, PROTO_STORE_STATUS_OK,
                  store_status_message(&(struct store_status){.applied_index = applied}));
    } else if (request->type == PROTO_READ && !read_decode(&request->body, &head, &list)) {
        ck_assert_uint_lt(held_count, COUNT(held_reads));
        held_reads[held_count] = (struct held_read){request->route, list.left};
        if (head.index_min <= applied)
            answer_read(&held_reads[held_count]);
        else
            held_count++;
    } else if (request->type == PROTO_WATCH && !watch_decode(&request->body, &watch) &&
               watch.from <= applied) {
        watch_ok_begin(&fixture.reply, nullptr);
        watch_ok_finish(&fixture.reply,
                        &(struct watch_head){.oldest = 1, .applied = applied, .next = applied + 1});
        bus_reply(&request->route, PROTO_WATCH_OK, &fixture.reply);
    }
}

/* ---- the states of the node ---- */

static void elect_leader(void)
{
    fixture.status = PROTO_STATUS_OK;
    fixture_set_leader(&fixture, true);
}

/* The version shows when the message has arrived. */
static void set_behind(bool is_behind)
{
    fixture.node_state.is_behind = is_behind;
    fixture_require_version(&fixture, MESSAGES_VERSION + 1);
    fixture_require_version(&fixture, MESSAGES_VERSION);
}

static void catch_up(void)
{
    applied = fixture.index;
    while (held_count)
        answer_read(&held_reads[--held_count]);
    set_behind(false);
}

static void remove_node(void)
{
    fixture.status = PROTO_STATUS_UNAVAILABLE;
    fixture.availability.state.kind = AVAILABILITY_REMOVED;
    fixture_set_conditions(&fixture, IS(not_member));
}

static void stop_front_end(void)
{
    front_drain(&fixture.front);
}

/* The front end dials again after a short pause. The clock runs meanwhile, so the table does not say when
 * exactly a client notices the daemon. */
static void await_connection(enum upstream_peer peer)
{
    clock_advance_us(1000ULL * LIMIT_RECONNECT_MS_MAX);
    WAIT_UNTIL(upstream_is_connected(&fixture.front, peer),
               (clock_advance_us(50), fixture_turn(&fixture, 1)));
    clock_advance_us(1000ULL * STEP_MS);
}

static void start_raftd(void)
{
    fixture_start_raftd(&fixture);
    await_connection(UPSTREAM_RAFTD);
}

static void start_storaged(void)
{
    fixture_replace_storaged(&fixture);
    await_connection(UPSTREAM_STORAGED);
}

static const struct state {
    const char *name;
    uint32_t conditions;
    enum inherit_mark mark;      /* of the launcher */
    enum availability_kind kind; /* 0: a member */
    void (*then)(void);          /* after THEN_MS */
} states[] = {
    {"healthy"},
    {"healthy, then the front end stops", .then = stop_front_end},
    {"healthy, then the node is removed", .then = remove_node},
    {"disk_slow", IS(disk_slow)},
    {"lagging", IS(lagging)},
    {"lagging and no_leader", IS(lagging) | IS(no_leader)},
    {"storaged_hangs", IS(storaged_hangs)},
    {"no_leader", IS(no_leader)},
    {"no_leader, then a leader is elected", IS(no_leader), .then = elect_leader},
    {"no_leader, then the front end stops", IS(no_leader), .then = stop_front_end},
    {"state_differs", IS(state_differs)},
    {"data_lost", IS(data_lost)},
    {"credentials_outdated", IS(credentials_outdated)},
    {"raftd_hangs", IS(raftd_hangs)},
    {"raftd_down", IS(raftd_down)},
    {"raftd_down, then it starts", IS(raftd_down), .then = start_raftd},
    {"raftd_down for a restart", IS(raftd_down), INHERIT_RESTART_RAFTD},
    {"raftd_down after a failed start", IS(raftd_down), INHERIT_FAILURE_OF(INHERIT_RESTART_RAFTD)},
    {"raftd_stopped", IS(raftd_stopped), INHERIT_STOP_OF(INHERIT_RESTART_RAFTD)},
    {"storaged_down", IS(storaged_down)},
    {"storaged_down, then it starts", IS(storaged_down), .then = start_storaged},
    {"storaged_down, then the front end stops", IS(storaged_down), .then = stop_front_end},
    {"storaged_down for a restart", IS(storaged_down), INHERIT_RESTART_STORAGED},
    {"storaged_down after a stop", IS(storaged_down), INHERIT_STOP_OF(INHERIT_RESTART_STORAGED)},
    {"joining", IS(not_member), .kind = AVAILABILITY_LEARNING},
    {"repairing", IS(not_member) | IS(repairing), .kind = AVAILABILITY_LEARNING},
    {"removed", IS(not_member), .kind = AVAILABILITY_REMOVED},
    {"catching_up", IS(catching_up)},
    {"catching_up, then it has caught up", IS(catching_up), .then = catch_up},
    {"catching_up and no_leader", IS(catching_up) | IS(no_leader)},
    {"catching_up and disk_full", IS(catching_up) | IS(disk_full)},
    {"catching_up, then the node is removed", IS(catching_up), .then = remove_node},
};

/* A new state begins just before the requests, and an old one AGE_MS earlier. */
static const struct situation {
    const char *name;
    enum availability_others others;
    bool is_old;
} situations[] = {
    {"new", OTHERS_MAY_SERVE, false},
    {"old", OTHERS_MAY_SERVE, true},
    {"new, on the only member", OTHERS_NONE, false},
    {"old, on the only member", OTHERS_NONE, true},
};

/* The lock of an open file description is visible to its own process. */
static int set_mark(enum inherit_mark mark)
{
    char number[16];
    int fd = memfd_create("marks", MFD_CLOEXEC);
    snprintf(number, sizeof(number), "%d", fd);
    ck_assert_int_eq(setenv(INHERIT_SHARED_VARIABLE, number, 1), 0);
    ck_assert_int_eq(
        fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK, .l_start = mark, .l_len = 1}), 0);
    return fd;
}

static constexpr uint32_t FOUND_BY_FRONT_END = IS(raftd_down) | IS(raftd_hangs) |
                                               IS(storaged_down) | IS(catching_up) |
                                               IS(credentials_outdated);

static void enter(const struct state *state, enum availability_others others)
{
    static const struct command_result done;
    static struct raft_status raft = {.node_id = "node2",
                                      .state = RAFT_STATE_LEADER,
                                      .leader.id = "node2",
                                      .availability.kind = AVAILABILITY_MEMBER,
                                      .servers_count = 1,
                                      .servers = {{"node2", "a:1", "http://a", true}}};
    struct front *front = &fixture.front;
    uint32_t conditions = state->conditions;
    fixture.raft_status = &raft;
    fixture.result = &done;
    fixture.lease.ttl_ms = 60000;
    fixture.on_storaged = play_storaged;
    applied = APPLIED;
    held_count = 0;
    fixture.plays_store_status = true;
    fixture.index = conditions & (IS(lagging) | IS(catching_up)) ? 2 * APPLIED : APPLIED;
    if (conditions & (IS(no_leader) | IS(not_member)))
        fixture.status = PROTO_STATUS_UNAVAILABLE;
    fixture.availability.others = (uint8_t)others;
    fixture.availability.state.kind = (uint8_t)(state->kind ? state->kind : AVAILABILITY_MEMBER);
    fixture_set_conditions(&fixture, conditions & ~FOUND_BY_FRONT_END);
    WAIT_UNTIL(front->availability.version == fixture.availability.version,
               fixture_turn(&fixture, 1));
    if (conditions & IS(catching_up))
        set_behind(true);
    if (conditions & IS(credentials_outdated)) {
        fixture.refuses_tokens = true;
        bus_refuse(&fixture.tokens_route, PROTO_STATUS_DAMAGED, "no");
        WAIT_UNTIL(access_is_outdated(front), fixture_turn(&fixture, 1));
    }
    fixture.silent = fixture.holds_availability = conditions & IS(raftd_hangs);
    fixture_set_raftd_hung(&fixture, fixture.silent);
    if (conditions & (IS(raftd_down) | IS(raftd_stopped))) {
        fixture_end_raftd(&fixture);
        WAIT_UNTIL(!upstream_is_connected(front, UPSTREAM_RAFTD), fixture_turn(&fixture, 1));
    }
    if (conditions & IS(storaged_down)) {
        bus_server_free(fixture.storaged);
        fixture.storaged = nullptr;
        WAIT_UNTIL(!upstream_is_connected(front, UPSTREAM_STORAGED), fixture_turn(&fixture, 1));
    }
}

/* ---- the clients ---- */

static const struct kind {
    const char *name, *http, *json_path, *json, *method, *frame;
} kinds[] = {
    {"status", "GET /status", "maintenance/status", "{}", "Maintenance/Status", "\0\0\0\0\0"},
    {"stale read", "GET /kv/k?stale=true", "kv/range", "{\"key\":\"aw==\",\"serializable\":true}",
     "KV/Range", "\0\0\0\0\5\n\1k\x38\1"},
    {"read", "GET /kv/k", "kv/range", "{\"key\":\"aw==\"}", "KV/Range", "\0\0\0\0\3\n\1k"},
    {"write", "PUT /kv/k?value=v", "kv/put", "{\"key\":\"aw==\"}", "KV/Put", "\0\0\0\0\3\n\1k"},
    {"renewal", "POST /leases/269656884586222", "lease/keepalive", "{\"ID\":26}",
     "Lease/LeaseKeepAlive", "\0\0\0\0\2\10\32"},
    {"watch", "GET /watch?key=k", "watch", "{\"create_request\":{\"key\":\"aw==\"}}", "Watch/Watch",
     "\0\0\0\0\5\n\3\n\1k"},
};

/* A proxy opens a connection for each request, and does not wait for the SETTINGS of HTTP/2. */
static const struct client {
    const char *name, *fields;
    enum { HTTP, JSON, GRPC } protocol;
    bool is_proxy;
} clients[] = {
    {"HTTP", "", HTTP},
    {"JSON", "", JSON},
    {"JSON hasleader", "Grpc-Metadata-hasleader: true\r\n", JSON},
    {"JSON proxy", "Connection: close\r\n", JSON},
    {"gRPC", "", GRPC},
    {"gRPC hasleader", "hasleader: true\n", GRPC},
    {"gRPC proxy", "", GRPC, true},
};

/* One request on a connection of its own. */
static struct trial {
    const struct client *client; /* nullptr: the other front end has this client */
    const struct kind *kind;
    int fd; /* -1: it uses `http2`, or has no connection */
    struct http2_client http2;
    struct http2_call call;
    struct buffer received;
    const char *seen; /* the last entry of `story` */
    char story[96];
} trials[COUNT(clients)][COUNT(kinds)];

#define EACH_TRIAL(each)                                                                           \
    for (struct trial *each = *trials; each < *trials + COUNT(clients) * COUNT(kinds); each++)

static bool is_listening(void)
{
    int listens = 0;
    ck_assert_int_eq(getsockopt(fixture.listen_fd, SOL_SOCKET, SO_ACCEPTCONN, &listens,
                                &(socklen_t){sizeof(listens)}),
                     0);
    return listens;
}

static void connect_client(struct trial *trial)
{
    const struct kind *kind = trial->kind;
    char request[512];
    if (trial->client->protocol == GRPC) {
        http2_client_open(&trial->http2, &fixture, 0);
        ck_assert(!setsockopt(trial->http2.fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)));
        return;
    }
    if (trial->client->protocol == HTTP)
        snprintf(request, sizeof(request), "%s HTTP/1.1\r\nHost: localhost\r\n\r\n", kind->http);
    else
        snprintf(request, sizeof(request),
                 "POST /v3/%s HTTP/1.1\r\nHost: localhost\r\n%sContent-Length: %zu\r\n\r\n%s",
                 kind->json_path, trial->client->fields, strlen(kind->json), kind->json);
    trial->fd = fixture_begin(&fixture, request);
}

static bool has(const struct buffer *text, const char *part)
{
    return text->length && memmem(text->bytes, text->length, part, strlen(part));
}

static const char *error_in(const struct buffer *text)
{
    static const char *const names[][2] = {{"etcdserver: no leader", "no-leader"},
                                           {"etcdserver: server stopped", "stopped"},
                                           {"etcdserver: request timed out", "timeout"},
                                           {"grpc-status: 14", "unavailable"},
                                           {"\"grpc_code\":14", "unavailable"},
                                           {"HTTP/1.1 503", "503"},
                                           {"HTTP/1.1 504", "504"}};
    for (size_t i = 0; i < COUNT(names); i++)
        if (has(text, names[i][0]))
            return names[i][1];
    return nullptr;
}

static const char *observe_http(struct trial *trial)
{
    struct buffer *text = &trial->received;
    ssize_t count;
    while ((count = recv(trial->fd, buffer_reserve(text, 4096), 4096, 0)) > 0)
        text->length += (size_t)count;
    bool is_stream = has(text, "chunked");
    if (error_in(text))
        return error_in(text);
    if (!count && (!text->length || (is_stream && !has(text, "\r\n0\r\n\r\n"))))
        return "closed";
    if (!text->length || (is_stream && trial->client->protocol == JSON && !has(text, "result")))
        return nullptr;
    ck_assert_msg(has(text, "HTTP/1.1 200"), "%.*s", (int)text->length, text->bytes);
    if (has(text, "unavailable"))
        return "ended";
    return has(text, "Connection: close") ? "ok+close" : "ok";
}

static const char *observe_grpc(struct trial *trial)
{
    struct http2_call *call = &trial->call;
    const char *frame = trial->kind->frame;
    char path[64];
    bool is_greeted = nghttp2_session_get_remote_settings(trial->http2.session,
                                                          NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE) ==
                      HTTPD_STREAM_WINDOW_BYTES;
    if (!call->id && (is_greeted || trial->client->is_proxy)) {
        snprintf(path, sizeof(path), "/etcdserverpb.%s", trial->kind->method);
        http2_call_open(call, &trial->http2, path, trial->client->fields);
        http2_call_send(call, frame, 5u + (uint8_t)frame[4], true);
    }
    http2_client_exchange(&trial->http2);
    const struct buffer *status = call->trailers.length ? &call->trailers : &call->head;
    if (call->code == NGHTTP2_REFUSED_STREAM)
        return "sent-away";
    if (error_in(status))
        return error_in(status);
    if (!call->has_ended && trial->http2.is_closed)
        return "closed";
    ck_assert_msg(!call->has_ended || has(status, "grpc-status: 0"), "%.*s", (int)status->length,
                  status->bytes);
    return call->answer.length ? "ok" : nullptr;
}

static const char *observe(struct trial *trial)
{
    if (trial->http2.session)
        return observe_grpc(trial);
    return trial->fd >= 0 ? observe_http(trial) : "refused";
}

static void add_to_story(struct trial *trial, unsigned ms)
{
    const char *seen = observe(trial);
    size_t used = strlen(trial->story);
    if (!seen || (trial->seen && !strcmp(seen, trial->seen)))
        return;
    trial->seen = seen;
    snprintf(trial->story + used, sizeof(trial->story) - used, ms ? "%s%s@%g" : "%s%s",
             used ? ", " : "", seen, ms / 1000.0);
}

/* ---- time ---- */

static void on_echo(void *pending, enum bus_end, uint16_t, struct wire_reader *)
{
    --*(unsigned *)pending;
}

/* A daemon answers in order, so its reply shows that it has answered all earlier calls. */
static void echo(void)
{
    struct buffer nothing = {0};
    unsigned pending = 0;
    for (unsigned peer = 0; peer < UPSTREAMS_COUNT; peer++)
        pending += !bus_call(fixture.front.upstreams[peer].client, PROTO_SCRUB, &nothing,
                             clock_monotonic_ms() + END_MS, on_echo, &pending);
    loop_turn(fixture.front.loop, 0);
    WAIT_UNTIL(!pending, loop_turn(fixture.front.loop, 1));
    buffer_free(&nothing);
}

/* Runs until only time can change anything. A new gRPC client needs three rounds to cause a call. */
static void settle(void)
{
    for (unsigned quiet_rounds = 0; quiet_rounds < 4;) {
        unsigned before = fixture.calls + storaged_calls;
        echo();
        EACH_TRIAL(trial)
        {
            if (trial->client)
                (void)observe(trial);
        }
        quiet_rounds = fixture.calls + storaged_calls == before ? quiet_rounds + 1 : 0;
    }
}

static void step(void)
{
    clock_advance_us(1000ULL * STEP_MS);
    settle();
}

/* ---- the table ---- */

static void make_trials(const struct state *state)
{
    for (size_t row = 0; row < COUNT(clients); row++)
        for (size_t i = 0; i < COUNT(kinds) && is_etcd == (clients[row].protocol != HTTP); i++) {
            trials[row][i] = (struct trial){&clients[row], &kinds[i], -1};
            if (is_listening())
                connect_client(&trials[row][i]);
            loop_turn(fixture.front.loop, 0); /* the backlog is short */
        }
    settle();
    for (unsigned ms = 0; ms <= END_MS; ms += STEP_MS, step()) {
        if (ms == THEN_MS && state->then) {
            state->then();
            settle();
        }
        EACH_TRIAL(trial)
        {
            if (trial->client)
                add_to_story(trial, ms);
        }
    }
}

static void end_trials(struct buffer *table)
{
    EACH_TRIAL(trial)
    {
        if (!trial->client)
            continue;
        if (trial->kind == kinds)
            buffer_printf(table, "  %-15s", trial->client->name);
        buffer_printf(table, trial->kind == &kinds[COUNT(kinds) - 1] ? "| %s\n" : "| %-16s",
                      trial->seen ? trial->story : "waits");
        if (trial->http2.session)
            http2_client_close(&trial->http2);
        else if (trial->fd >= 0)
            close(trial->fd);
        http2_call_free(&trial->call);
        buffer_free(&trial->received);
        *trial = (struct trial){};
    }
}

static void record(const struct state *state, const struct situation *situation,
                   struct buffer *table)
{
    fixture_open(&fixture, FOLLOWER_FORWARD);
    fixture.config.election_timeout_ms = TIMEOUTS_ELECTION_MS;
    is_etcd = fixture.front.server.http2;
    fixture.front.read_ms_max = is_etcd ? LIMIT_ETCD_WAIT_MS : TIMEOUTS_BARRIER_MS;
    int marks_fd = set_mark(state->mark);
    clock_stop_after_ms(0);
    enter(state, situation->others);
    settle();
    for (unsigned ms = 0; situation->is_old && ms < AGE_MS; ms += STEP_MS)
        step();
    make_trials(state);
    buffer_printf(table, "%s (%s)\n", state->name, situation->name);
    end_trials(table);
    clock_resume();
    fixture_close(&fixture);
    close(marks_fd);
    ck_assert_int_eq(unsetenv(INHERIT_SHARED_VARIABLE), 0);
}

static void compare(const char *expected, const char *observed)
{
    for (const char *heading = observed; *expected || *observed;) {
        int length = (int)strcspn(observed, "\n") + 1;
        heading = *observed == ' ' ? heading : observed;
        ck_assert_msg(!strncmp(expected, observed, (size_t)length),
                      "%.*s\nexpected:\n%.*s\nobserved:\n%.*s", (int)strcspn(heading, "\n"),
                      heading, (int)strcspn(expected, "\n"), expected, length, observed);
        expected += length;
        observed += length;
    }
}

START_TEST(test_each_client_gets_what_the_table_says)
{
    struct buffer table = {0};
    buffer_printf(&table,
                  "# test_decisions.c explains this table. \"ok@2.5\" is a success after "
                  "2.5 seconds.\n#%16s",
                  "");
    for (size_t i = 0; i < COUNT(kinds); i++)
        buffer_printf(&table, i == COUNT(kinds) - 1 ? "| %s\n" : "| %-16s", kinds[i].name);
    for (const struct state *state = states; state < states + COUNT(states); state++)
        for (size_t i = 0; i < COUNT(situations); i++)
            if (!i || (state->conditions && (situations[i].others || !state->kind)))
                record(state, &situations[i], &table);
    buffer_append(&table, "", 1);
    if (getenv("CONURE_TABLE")) {
        FILE *file = fopen(getenv("CONURE_TABLE"), "we");
        ck_assert(file && fputs((const char *)table.bytes, file) >= 0 && !fclose(file));
    }
    compare(is_etcd ? etcdd_table : httpd_table, (const char *)table.bytes);
    buffer_free(&table);
}
END_TEST

UNIT_MAIN("decisions", test_each_client_gets_what_the_table_says)
