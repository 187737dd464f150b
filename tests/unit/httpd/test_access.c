/* What clients may do with a token, without one, and on another machine. */
#include "httpd/backend/auth/access.h"

#include "httpd/http/attempts.h"
#include "httpd/routes.h"
#include "proto/contracts/client_header.h"
#include "tests/unit/httpd/fixture.h"
#include "tests/unit/unit.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

static struct fixture fixture;

static void refuse(struct fixture *opened, struct bus_request *request)
{
    (void)opened;
    bus_refuse(&request->route, PROTO_STATUS_UNAVAILABLE, "no");
}

/* Each token has one right; the ids begin with different letters, of which their secrets consist. */
static const struct token tokens[] = {
    {.id = "all",
     .rights = TOKEN_CLUSTER | TOKEN_TOKENS,
     .prefixes_count = 2,
     .prefixes = {{TOKEN_READ}, {TOKEN_WRITE}}},
    {.id = "cluster", .rights = TOKEN_CLUSTER},
    {.id = "nothing"},
    {.id = "reader", .prefixes_count = 1, .prefixes = {{TOKEN_READ, (const uint8_t *)"a/", 2}}},
    {.id = "tokens", .rights = TOKEN_TOKENS},
    {.id = "writer", .prefixes_count = 1, .prefixes = {{TOKEN_WRITE, (const uint8_t *)"a/", 2}}},
};
#define TOKENS_COUNT (sizeof(tokens) / sizeof(*tokens))
#define SECRET_OF_ALL "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"

/* `id` may be "": no token. */
static void format_header(const char *id, char header[256], char secret[TOKEN_SECRET_BYTES + 1])
{
    memset(secret, id[0], TOKEN_SECRET_BYTES);
    secret[TOKEN_SECRET_BYTES] = header[0] = '\0';
    if (id[0])
        snprintf(header, 256, "Authorization: Bearer conure_%s_%s\r\n", id, secret);
}

static int ask(const char *id, const char *request, const char *body)
{
    char header[256], secret[TOKEN_SECRET_BYTES + 1];
    format_header(id, header, secret);
    struct fixture_answer answer = fixture_do(&fixture, request, header, body);
    int status = answer.status;
    ck_assert_msg(!strstr(answer.text, secret) || !id[0], "the answer contains the secret");
    ck_assert_msg(status != 403 || !id[0] ||
                      fixture_has_line(&answer, "WWW-Authenticate: Bearer realm=\"ConureDB\", "
                                                "error=\"insufficient_scope\""),
                  "%s: %s", request, answer.text);
    fixture_answer_free(&answer);
    return status;
}

/* Who may send each request: letters of ids. Others get 403. */
static const struct row {
    const char *request, *body, *allowed;
} rows[] = {
    {"GET /kv/a/x", NULL, "ar"},
    {"GET /kv/a", NULL, "a"},
    {"GET /kv/b/x", NULL, "a"},
    {"HEAD /kv?key=a/x", NULL, "ar"},
    {"GET /kv?key=a/x&stale=true", NULL, "ar"},
    {"GET /kv?key=b&stale=true", NULL, "a"},
    {"GET /kv?key=a/x&at=3", NULL, "ar"},
    {"GET /kv?key=b&at=3", NULL, "a"},
    {"GET /kv?key=a/x&versions=true", NULL, "ar"},
    {"GET /kv?key=b&versions=true", NULL, "a"},
    {"GET /kv?prefix=a/", NULL, "ar"},
    {"GET /kv?prefix=a/b", NULL, "ar"},
    {"GET /kv?prefix=a", NULL, "a"},
    {"GET /kv?prefix=", NULL, "a"},
    {"GET /kv?prefix=a/&at=3", NULL, "ar"},
    {"GET /kv?prefix=a/&delimiter=/", NULL, "ar"},
    {"GET /kv?prefix=&delimiter=/", NULL, "a"},
    {"GET /kv?prefix=a&at=3", NULL, "a"},
    {"GET /kv?start=a/&end=a/z", NULL, "ar"},
    {"GET /kv?start=a/&end=a0", NULL, "ar"}, /* '0' follows '/' */
    {"GET /kv?start=a/&end=a00", NULL, "a"},
    {"GET /kv?start=a/&end=a1", NULL, "a"},
    {"GET /kv?start=a/&end=", NULL, "a"},
    {"GET /kv?start=&end=a/z", NULL, "a"},
    {"GET /kv?start=a/&end=b&after=a/x", NULL, "a"},
    {"GET /kv?start=a/&end=b&limit=1", NULL, "a"},
    {"PUT /kv/a/x", "v", "aw"},
    {"PUT /kv/b/x", "v", "a"},
    {"PUT /kv?key=b&value=v", NULL, "a"},
    {"PUT /kv/a/x?ttl=5s", "v", "aw"},
    {"DELETE /kv/a/x", NULL, "aw"},
    {"DELETE /kv/b/x", NULL, "a"},
    {"DELETE /kv?prefix=a/", NULL, "aw"},
    {"DELETE /kv?prefix=a", NULL, "a"},
    {"DELETE /kv?start=a/&end=b", NULL, "a"},
    {"POST /txn", "{\"then\":[{\"put\":{\"key\":\"a/x\",\"value\":\"\"}}]}", "aw"},
    {"POST /txn", "{\"then\":[{\"get\":{\"key\":\"a/x\"}}]}", "ar"},
    {"POST /txn", "{\"if\":[{\"key\":\"a/x\",\"exists\":true}]}", "ar"},
    {"POST /txn", "{\"if\":[{\"key\":\"b\",\"value\":\"guess\"}]}", "a"},
    {"POST /txn",
     "{\"then\":[{\"put\":{\"key\":\"a/x\",\"value\":\"\"}},{\"delete\":{\"key\":\"b\"}}]}", "a"},
    {"POST /txn", "{\"else\":[{\"delete\":{\"key\":\"b\"}}]}", "a"},
    {"POST /txn", "{\"then\":[{\"get\":{\"key\":\"a/x\"}},{\"delete\":{\"key\":\"a/x\"}}]}", "a"},
    {"POST /txn", "{\"else\":[{\"increment\":{\"key\":\"a/x\"}}]}", "a"},
    {"POST /kv/a/x?increment=0", NULL, "a"}, /* it both writes and reads */
    {"POST /kv?key=a/x&increment=1", NULL, "a"},
    {"GET /ttl/a/x", NULL, "ar"},
    {"GET /ttl?key=b", NULL, "a"},
    {"POST /ttl?key=a/x", NULL, "aw"},
    {"POST /ttl/b", NULL, "a"},
    {"POST /leases?ttl=5s", NULL, "aw"},
    {"POST /leases/1024", NULL, "aw"}, /* storaged checks the lease itself */
    {"GET /leases/1024", NULL, "aw"},
    {"DELETE /leases/1024", NULL, "aw"},
    {"GET /leases", NULL, "a"},
    {"POST /locks/a%2Fx?ttl=5s", NULL, "aw"},
    {"POST /locks/b?ttl=5s", NULL, "a"},
    {"GET /locks/a%2Fx", NULL, "ar"},
    {"GET /locks/b", NULL, "a"},
    {"GET /usage?prefix=a/", NULL, "ar"},
    {"GET /usage?prefix=b", NULL, "a"},
    {"GET /usage", NULL, "ar"}, /* only the token's prefixes count */
    {"GET /locks?prefix=a/", NULL, "ar"},
    {"GET /locks?prefix=a/b&after=b", NULL, "ar"},
    {"GET /locks?prefix=a", NULL, "a"},
    {"GET /locks?prefix=", NULL, "a"},
    {"GET /locks", NULL, "a"},
    {"DELETE /locks/a%2Fx?lease=1024", NULL, "aw"},
    {"DELETE /locks/b?lease=1024", NULL, "a"},
    {"HEAD /watch?key=a/x", NULL, "ar"},
    {"HEAD /watch?key=b", NULL, "a"},
    {"HEAD /watch?prefix=a/", NULL, "ar"},
    {"HEAD /watch?prefix=a", NULL, "a"},
    {"HEAD /watch", NULL, "a"},
    {"POST /join", "{\"ID\":\"n\",\"RaftAddr\":\"10.0.0.1:7001\"}", "ac"},
    {"POST /remove", "{\"ID\":\"n\"}", "ac"},
    {"POST /transfer", "", "ac"},
    {"POST /finish-upgrade", "", "ac"},
    {"POST /scrub", "", "ac"},
    {"GET /scrub", NULL, "ac"},
    {"POST /reset-clock", "", "ac"},
    {"DELETE /history?until=now", "", "a"},
    {"GET /backup", NULL, "a"}, /* needs the rights for the cluster and for all keys */
    {"GET /tokens", NULL, "at"},
    {"POST /tokens", "{\"id\":\"x\"}", "at"},
    {"PUT /tokens/x", "{}", "at"},
    {"DELETE /tokens/x", NULL, "at"},
    {"GET /whoami", NULL, "acnrtw"},
    {"GET /status", NULL, "acnrtw"},
    {"GET /raft/config", NULL, "acnrtw"},
    {"GET /raft/stats", NULL, "acnrtw"},
    {"GET /nodes", NULL, "acnrtw"},
    {"GET /load", NULL, "acnrtw"},
    {"GET /metrics", NULL, "acnrtw"},
    {"GET /openapi.json", NULL, "acnrtw"},
    {"GET /", NULL, "acnrtw-"}, /* a browser must show the page that asks for a token */
    {"GET /console/main.js", NULL, "acnrtw-"},
    {"GET /livez", NULL, "acnrtw-"},
    {"GET /readyz", NULL, "acnrtw-"},
};
#define ROWS_COUNT (sizeof(rows) / sizeof(*rows))

/* raftd and storaged refuse everything, so allowed requests get 503, or 200 if they need neither. */
START_TEST(test_access_every_right_for_every_route)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.status = PROTO_STATUS_UNAVAILABLE;
    fixture.on_storaged = refuse;
    fixture_set_tokens(&fixture, tokens, TOKENS_COUNT);
    for (unsigned i = 0; i < ROWS_COUNT; i++) {
        for (unsigned k = 0; k < TOKENS_COUNT; k++) {
            int status = ask(tokens[k].id, rows[i].request, rows[i].body);
            bool may = strchr(rows[i].allowed, tokens[k].id[0]) != NULL;
            ck_assert_msg(may ? status != 403 && status != 401 : status == 403, "%s %s by %s: %d",
                          rows[i].request, rows[i].body, tokens[k].id, status);
        }
        bool is_open = strchr(rows[i].allowed, '-') != NULL;
        ck_assert_msg((ask("", rows[i].request, rows[i].body) == 401) == !is_open, "%s",
                      rows[i].request);
    }
    fixture_close(&fixture);
}
END_TEST

/* The busiest prefixes consist of keys. */
START_TEST(test_access_only_readers_of_all_keys_see_prefixes)
{
    static const char *const ids[] = {"all", "nothing", "reader"};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, TOKENS_COUNT);
    for (unsigned i = 0; i < 3; i++) {
        char header[256], secret[TOKEN_SECRET_BYTES + 1];
        format_header(ids[i], header, secret);
        struct fixture_answer answer = fixture_do(&fixture, "GET /status", header, NULL);
        ck_assert_int_eq(answer.status, 200);
        ck_assert_int_eq(strstr(answer.body, "busy_prefixes") != NULL, i == 0);
        ck_assert_int_eq(strstr(answer.body, "busy_clients") != NULL, i == 0);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

/* A new route must be added to `rows`. */
START_TEST(test_access_no_route_is_forgotten)
{
    static const unsigned bits[] = {METHOD_GET, METHOD_PUT, METHOD_DELETE, METHOD_POST};
    for (const struct route *route = routes; route->path; route++) {
        ck_assert_msg(route->access != ACCESS_MISSING, "%s", route->path);
        for (unsigned i = 0; i < 4; i++) {
            bool is_found = !(route->methods & bits[i]);
            for (unsigned k = 0; k < ROWS_COUNT && !is_found; k++) {
                const char *path = strchr(rows[k].request, ' ') + 1;
                unsigned allowed = 0;
                char method[8] = "";
                (void)sscanf(rows[k].request, "%7s", method);
                is_found = (route_method(method) & route->methods) &&
                           route_find(routes, path, strcspn(path, "?"), route_method(method),
                                      &allowed) == route;
            }
            ck_assert_msg(is_found, "%s %s is not in the table", route_method_name(bits[i]),
                          route->path);
        }
    }
}
END_TEST

START_TEST(test_access_wrong_tokens_are_refused)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, TOKENS_COUNT);
    static const char *const headers[] = {
        "Authorization: Bearer conure_all_bbbb\r\n",
        "Authorization: Bearer conure_\r\n",
        "Authorization: Bearer conure_x\r\n",
        "Authorization: Basic YTpi\r\n",
        "Authorization:\r\n",
        "Authorization: Bearer conure_all_"
        "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\r\n",
        "Authorization: Bearer conure_zzz_"
        "zzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzz\r\n",
    };
    for (unsigned i = 0; i < sizeof(headers) / sizeof(*headers); i++) {
        struct fixture_answer answer = fixture_do(&fixture, "GET /status", headers[i], NULL);
        ck_assert_msg(answer.status == 401, "%s: %d", headers[i], answer.status);
        bool has_token = strstr(headers[i], "conure_") != NULL;
        ck_assert_msg(
            fixture_has_line(&answer, has_token ? "WWW-Authenticate: Bearer realm=\"ConureDB\", "
                                                  "error=\"invalid_token\""
                                                : "WWW-Authenticate: Bearer realm=\"ConureDB\""),
            "%s: %s", headers[i], answer.text);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

/* Other credentials are not for this server, so the client counts as anonymous. */
START_TEST(test_access_tokens_need_their_scheme)
{
    static const struct {
        const char *header;
        int status;
    } cases[] = {
        {"Authorization: conure_all_" SECRET_OF_ALL "\r\n", 401},
        {"Authorization: Bearer conure_all_" SECRET_OF_ALL "\r\n", 200},
        {"Authorization: all_" SECRET_OF_ALL "\r\n", 401},
        {"Authorization: other12_all_" SECRET_OF_ALL "\r\n", 401},
        {"Authorization: Basic YTpi\r\n", 401},
        {"", 401},
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, 1);
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct fixture_answer answer =
            fixture_do(&fixture, "GET /openapi.json", cases[i].header, NULL);
        ck_assert_msg(answer.status == cases[i].status, "%s: %d", cases[i].header, answer.status);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_access_only_denials_ask_the_leader)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, TOKENS_COUNT);
    fixture.result = &(struct command_result){.revision = 77};
    ck_assert_int_eq(ask("writer", "PUT /kv/a/x", "v"), 200);
    ck_assert_uint_eq(fixture.refreshes, 0);
    ck_assert_int_eq(ask("reader", "PUT /kv/a/x", "v"), 403);
    ck_assert_uint_eq(fixture.refreshes, 1);
    fixture.refresh_status = PROTO_STATUS_UNAVAILABLE;
    ck_assert_int_eq(ask("reader", "PUT /kv/a/x", "v"), 503);
    ck_assert_int_eq(ask("unknown", "PUT /kv/a/x", "v"), 503);
    ck_assert_int_eq(ask("", "PUT /kv/a/x", "v"), 503);
    ck_assert_int_eq(ask("", "GET /whoami", NULL), 401);
    ck_assert_uint_eq(fixture.refreshes, 5);
    ck_assert_uint_eq(fixture.calls, 1);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_access_unconfirmed_denial_names_its_cause)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, TOKENS_COUNT);
    fixture.refresh_status = PROTO_STATUS_UNAVAILABLE;
    fixture_set_leader(&fixture, false);
    while (fixture.front.availability.version != fixture.availability.version)
        fixture_turn(&fixture, 1);
    struct fixture_answer answer = fixture_do(&fixture, "GET /kv/a", "", NULL);
    ck_assert_int_eq(answer.status, 503);
    ck_assert_ptr_nonnull(strstr(answer.body, "requires a token"));
    ck_assert_ptr_nonnull(strstr(answer.body, "there is no leader"));
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

/* Its tokens may have been deleted long ago. */
START_TEST(test_access_joining_node_shows_no_tokens)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, TOKENS_COUNT);
    fixture.availability.state.kind = AVAILABILITY_LEARNING;
    fixture.refresh_status = PROTO_STATUS_UNAVAILABLE;
    fixture_set_leader(&fixture, false);
    while (fixture.front.availability.version != fixture.availability.version)
        fixture_turn(&fixture, 1);
    ck_assert_int_eq(ask("all", "GET /tokens", NULL), 503);
    fixture_close(&fixture);
}
END_TEST

/* A node is not refused before httpd knows the keys: it would report a wrong cluster_key_file. */
START_TEST(test_access_nodes_wait_for_the_cluster_key)
{
    static const char header[] = CLIENT_HEADER ": " CLIENT_HEADER_PROVES "0123\r\n";
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, TOKENS_COUNT);
    for (unsigned is_known = 0; is_known < 2; is_known++) {
        fixture.front.availability.version = is_known;
        struct fixture_answer answer = fixture_do(&fixture, "GET /status", header, NULL);
        ck_assert_int_eq(answer.status, is_known ? 401 : 503);
        ck_assert_int_eq(strstr(answer.body, "cluster_key_file") != NULL, is_known);
        fixture_answer_free(&answer);
    }
    fixture_close(&fixture);
}
END_TEST

/* An address is slowed down, but not the other clients that have it. */
START_TEST(test_access_too_many_wrong_tokens)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, TOKENS_COUNT);
    for (unsigned i = 0; i < HTTPD_WRONG_TOKENS_MAX; i++)
        ck_assert_int_eq(ask("missing", "GET /status", NULL), 401);
    ck_assert_int_eq(ask("missing", "GET /status", NULL), 429);
    ck_assert_uint_eq(share_own()->figures.overruns[OVERRUN_WRONG_TOKENS], 1);
    ck_assert_int_eq(ask("all", "GET /openapi.json", NULL), 200);
    fixture_close(&fixture);
}
END_TEST

/* The token may be new and valid, so its client must go on to another node. */
START_TEST(test_access_unconfirmed_tokens_are_not_counted)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, TOKENS_COUNT);
    fixture.refresh_status = PROTO_STATUS_UNAVAILABLE;
    for (unsigned i = 0; i <= HTTPD_WRONG_TOKENS_MAX; i++)
        ck_assert_int_eq(ask("missing", "GET /status", NULL), 503);
    fixture.refresh_status = PROTO_STATUS_OK;
    ck_assert_int_eq(ask("missing", "GET /status", NULL), 401);
    fixture_close(&fixture);
}
END_TEST

/* The node knows no such token, but it may be behind. */
START_TEST(test_access_salvage_token_is_not_deleted_unconfirmed)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.refresh_status = PROTO_STATUS_UNAVAILABLE;
    struct fixture_answer answer = fixture_do(&fixture, "DELETE /tokens/salvage", "", NULL);
    ck_assert_msg(answer.status == 503 && strstr(answer.text, "current tokens"), "%s", answer.text);
    fixture_answer_free(&answer);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_access_attempts_are_counted_for_each_network)
{
    static struct attempts attempts;
    struct guesser a = {.user = 0}, b = a;
    bool is_first;
    ck_assert_int_eq(inet_pton(AF_INET6, "2001:db8::1", &a.address), 1);
    ck_assert_int_eq(inet_pton(AF_INET6, "::ffff:10.0.0.1", &b.address), 1);
    for (unsigned i = 0; i < HTTPD_WRONG_TOKENS_MAX; i++) {
        a.address.s6_addr[15]++; /* all of them belong to one network */
        ck_assert(attempts_add(&attempts, a, 1000 + i, 0, &is_first));
    }
    ck_assert(!attempts_add(&attempts, a, 2000, 0, &is_first));
    ck_assert(is_first);
    for (uint64_t user = 1; user <= 2 * HTTPD_WRONG_ADDRESSES_MAX; user++) /* it is not displaced */
        ck_assert(attempts_add(&attempts, (struct guesser){a.address, user}, 3000, 0, &is_first));
    ck_assert(!attempts_add(&attempts, a, 11999, 0, &is_first));
    ck_assert(!is_first);
    ck_assert(attempts_add(&attempts, b, 2000, 0, &is_first));
    ck_assert(attempts_add(&attempts, a, 12000, 0, &is_first));
}
END_TEST

/* The first token closes the node for clients without one, and deleting it ends its requests. */
START_TEST(test_access_changes_apply_immediately)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    ck_assert_int_eq(ask("", "GET /openapi.json", NULL), 200);
    ck_assert_int_eq(ask("all", "GET /openapi.json", NULL), 401);
    fixture_set_tokens(&fixture, tokens, 1);
    ck_assert_int_eq(ask("", "GET /openapi.json", NULL), 401);
    ck_assert_int_eq(ask("all", "GET /openapi.json", NULL), 200);
    fixture_set_tokens(&fixture, tokens + 1, 1);
    ck_assert_int_eq(ask("all", "GET /openapi.json", NULL), 401);
    fixture_set_tokens(&fixture, NULL, 0);
    ck_assert_int_eq(ask("", "GET /openapi.json", NULL), 200);
    fixture_close(&fixture);
}
END_TEST

/* A proxy on this machine forwards requests of other machines. */
START_TEST(test_access_proxied_requests_are_not_local)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    static const char *const headers[] = {
        "Forwarded: for=10.0.0.1\r\n", "X-Forwarded-For: 10.0.0.1\r\nX-Forwarded-For: x\r\n",
        "X-Forwarded-Proto: https\r\n", "X-Real-IP: 10.0.0.1\r\n", "via: 1.1 proxy\r\n"};
    for (unsigned i = 0; i < sizeof(headers) / sizeof(*headers); i++) {
        struct fixture_answer answer = fixture_do(&fixture, "GET /openapi.json", headers[i], NULL);
        ck_assert_int_eq(answer.status, 403);
        ck_assert_ptr_nonnull(strstr(answer.body, "insecure: true"));
        ck_assert_ptr_nonnull(strstr(answer.body, "token create"));
        fixture_answer_free(&answer);
        answer = fixture_do(&fixture, "GET /livez", headers[i], NULL);
        ck_assert_int_eq(answer.status, 200);
        fixture_answer_free(&answer);
        fixture.config.insecure = true;
        answer = fixture_do(&fixture, "GET /openapi.json", headers[i], NULL);
        ck_assert_int_eq(answer.status, 200);
        fixture_answer_free(&answer);
        fixture.config.insecure = false;
    }
    fixture_close(&fixture);
}
END_TEST

/* Without tokens, commands have the same size as before. With one, they begin with its number. */
START_TEST(test_access_writes_carry_the_token)
{
    const struct command_result result = {.status = PROTO_STATUS_OK, .revision = 7};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &result;
    ck_assert_int_eq(ask("", "PUT /kv/a", "v"), 200);
    size_t length = fixture.last_command.length;
    ck_assert_int_eq(fixture.last_command.bytes[0], COMMAND_PUT);
    fixture_set_tokens(&fixture, tokens, 1);
    ck_assert_int_eq(ask("all", "PUT /kv/a", "v"), 200);
    ck_assert_uint_eq(fixture.last_command.length, length + 9);
    ck_assert_uint_eq(fixture.last_envelope.token, 10);
    ck_assert_int_eq(fixture.last_command.bytes[9], COMMAND_PUT);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_access_key_check_is_never_omitted)
{
    static const char *const requests[] = {"DELETE /leases/5", "DELETE /locks/a%2Fx?lease=5"};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, TOKENS_COUNT);
    fixture.front.write_ms_max = HTTPD_ATTEMPT_MS_MIN; /* a busy leader is not asked again */
    for (unsigned i = 0; i < 2; i++) {
        fixture.status = PROTO_STATUS_BUSY;
        ck_assert_int_eq(ask("writer", requests[i], NULL), 503);
        ck_assert(fixture.last_envelope.checks_keys);
        fixture.status = PROTO_STATUS_BAD_REQUEST;
        ck_assert_int_eq(ask("writer", requests[i], NULL), 503);
        ck_assert(fixture.last_envelope.checks_keys);
    }
    fixture_close(&fixture);
}
END_TEST

/* The token was deleted after httpd has checked it. */
START_TEST(test_access_refusal_by_storaged)
{
    const struct command_result result = {.status = PROTO_STATUS_NO_TOKEN};
    const struct command_result forbidden = {.status = PROTO_STATUS_FORBIDDEN};
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.result = &result;
    fixture_set_tokens(&fixture, tokens, 1);
    ck_assert_int_eq(ask("all", "PUT /kv/a", "v"), 401);
    ck_assert_int_eq(ask("all", "POST /txn", "{\"then\":[{\"get\":{\"key\":\"a\"}}]}"), 401);
    ck_assert_int_eq(ask("all", "DELETE /kv?prefix=a", NULL), 401);
    ck_assert_int_eq(ask("all", "DELETE /leases/7", NULL), 401);
    char header[256], secret[TOKEN_SECRET_BYTES + 1];
    format_header("all", header, secret);
    struct fixture_answer answer = fixture_do(&fixture, "DELETE /leases/7", header, NULL);
    ck_assert(fixture_has_line(
        &answer, "WWW-Authenticate: Bearer realm=\"ConureDB\", error=\"invalid_token\""));
    fixture_answer_free(&answer);
    fixture.result = &forbidden;
    ck_assert_int_eq(ask("all", "DELETE /leases/7", NULL), 403);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_access_bodies_of_new_tokens)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    static const char *const wrong[] = {"",
                                        "{}",
                                        "[]",
                                        "{\"id\":\"\"}",
                                        "{\"id\":\"a b\"}",
                                        "{\"id\":\"a\\u0000\"}",
                                        "{\"id\":7}",
                                        "{\"id\":\"a\",\"read\":\"\"}",
                                        "{\"id\":\"a\",\"read\":[1]}",
                                        "{\"id\":\"a\",\"cluster\":1}",
                                        "{\"id\":\"a\",\"admin\":true}",
                                        "{\"id\":\"a\"} x",
                                        "{\"id\":\"a\"",
                                        "{\"id\":\"a\",}"};
    for (unsigned i = 0; i < sizeof(wrong) / sizeof(*wrong); i++)
        ck_assert_msg(ask("", "POST /tokens", wrong[i]) == 400, "%s", wrong[i]);
    ck_assert_uint_eq(fixture.calls, 0);
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("access", test_access_every_right_for_every_route,
          test_access_only_readers_of_all_keys_see_prefixes, test_access_no_route_is_forgotten,
          test_access_wrong_tokens_are_refused, test_access_tokens_need_their_scheme,
          test_access_only_denials_ask_the_leader, test_access_joining_node_shows_no_tokens,
          test_access_nodes_wait_for_the_cluster_key, test_access_too_many_wrong_tokens,
          test_access_unconfirmed_tokens_are_not_counted,
          test_access_unconfirmed_denial_names_its_cause,
          test_access_salvage_token_is_not_deleted_unconfirmed,
          test_access_attempts_are_counted_for_each_network, test_access_changes_apply_immediately,
          test_access_proxied_requests_are_not_local, test_access_writes_carry_the_token,
          test_access_key_check_is_never_omitted, test_access_refusal_by_storaged,
          test_access_bodies_of_new_tokens)
