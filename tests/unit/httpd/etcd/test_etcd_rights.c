/* Every method of etcd's API with every kind of token, in gRPC and in JSON. Who may use a certain
 * lease is decided by storaged: see tests/system/clients/test_lease_rights.c. */
#include "proto/reads/watch.h"
#include "tests/unit/httpd/http2_client.h"
#include "tests/unit/injected_clock.h"

#include "httpd/etcd/codec/codec.h"
#include "httpd/etcd/routes.h"
#include "tests/support/lib/etcd_schemas.h"

#include <stdio.h>
#include <string.h>

#define COUNT(array) (sizeof(array) / sizeof(*(array)))
#define IN_A (const uint8_t *)"a/", 2

/* The ids begin with different letters. */
static const struct token tokens[] = {
    {.id = "both", .prefixes_count = 2, .prefixes = {{TOKEN_READ, IN_A}, {TOKEN_WRITE, IN_A}}},
    {.id = "cluster", .rights = TOKEN_CLUSTER},
    {.id = "global-reader", .prefixes_count = 1, .prefixes = {{TOKEN_READ}}},
    {.id = "kube", .prefixes_count = 2, .prefixes = {{TOKEN_READ}, {TOKEN_WRITE}}},
    {.id = "nothing"},
    {.id = "reader", .prefixes_count = 1, .prefixes = {{TOKEN_READ, IN_A}}},
    {.id = "tokens", .rights = TOKEN_TOKENS},
    {.id = "writer", .prefixes_count = 1, .prefixes = {{TOKEN_WRITE, IN_A}}},
};
#define ANY_TOKEN "bcgknrtw"
#define EVERYONE ANY_TOKEN "x-" /* x: an invalid token; -: none */

/* In base64: the keys a/x and b/x, and the ranges from a/ to a0, to a1, and to the last key. */
#define A "'YS94'"
#define B "'Yi94'"
#define KEY_A "'key':" A
#define KEY_B "'key':" B
#define PREFIX "'key':'YS8=','range_end':'YTA='"
#define WIDER "'key':'YS8=','range_end':'YTE='"
#define OPEN "'key':'YS8=','range_end':'AA=='"

static const struct row {
    const char *method;  /* the end of the path of its route */
    const char *message; /* its name without "Request"; NULL: the request has no body */
    const char *members; /* JSON with single quotes */
    const char *allowed; /* first letters of ids */
} rows[] = {
    {"KV/Range", "Range", KEY_A, "bgkr"},
    {"KV/Range", "Range", KEY_B, "gk"},
    {"KV/Range", "Range", KEY_B ",'serializable':true", "gk"},
    {"KV/Range", "Range", KEY_B ",'revision':1", "gk"},
    {"KV/Range", "Range", PREFIX, "bgkr"},
    {"KV/Range", "Range", WIDER ",'count_only':true", "gk"},
    {"KV/Range", "Range", OPEN ",'limit':1", "gk"},
    {"KV/RangeStream", "Range", KEY_B, "gk"},
    {"KV/RangeStream", "Range", PREFIX, "bgkr"},
    {"KV/RangeStream", "Range", OPEN, "gk"},
    {"KV/Put", "Put", KEY_A, "bkw"},
    {"KV/Put", "Put", KEY_B, "k"},
    {"KV/Put", "Put", KEY_B ",'lease':5", "k"},
    {"KV/Put", "Put", KEY_A ",'prev_kv':true", "bk"},
    {"KV/Put", "Put", KEY_A ",'ignore_value':true", "bkw"},
    {"KV/Put", "Put", KEY_A ",'ignore_lease':true", "bkw"},
    {"KV/Put", "Put", KEY_A ",'ignore_value':true,'prev_kv':true", "bk"},
    {"KV/DeleteRange", "DeleteRange", PREFIX, "bkw"},
    {"KV/DeleteRange", "DeleteRange", PREFIX ",'prev_kv':true", "bk"},
    {"KV/DeleteRange", "DeleteRange", KEY_B, "k"},
    {"KV/DeleteRange", "DeleteRange", WIDER, "k"},
    {"KV/DeleteRange", "DeleteRange", OPEN, "k"},
    {"KV/Txn", "Txn", "'compare':[{" KEY_A "}]", "bgkr"},
    {"KV/Txn", "Txn", "'compare':[{" KEY_B "}]", "gk"},
    {"KV/Txn", "Txn", "'success':[{'request_put':{" KEY_A "}}]", "bkw"},
    {"KV/Txn", "Txn", "'success':[{'request_range':{" WIDER "}}]", "gk"},
    {"KV/Txn", "Txn", "'failure':[{'request_delete_range':{" KEY_B "}}]", "k"},
    {"KV/Txn", "Txn", "'success':[{'request_txn':{'failure':[{'request_put':{" KEY_B "}}]}}]", "k"},
    {"KV/Compact", "Compaction", "'revision':1", "k"},
    {"Watch/Watch", "Watch", "'create_request':{" PREFIX "}", "bgkr"},
    {"Watch/Watch", "Watch", "'create_request':{" KEY_B "}", "gk"},
    {"Watch/Watch", "Watch", "'create_request':{" OPEN "}", "gk"},
    {"Lease/LeaseGrant", "LeaseGrant", "'TTL':9", "bkw"},
    {"Lease/LeaseGrant", "LeaseGrant", "'TTL':9,'ID':5", "bkw"},
    {"Lease/LeaseRevoke", "LeaseRevoke", "'ID':5", "bkw"},
    {"Lease/LeaseKeepAlive", "LeaseKeepAlive", "'ID':5", ANY_TOKEN},
    {"Lease/LeaseTimeToLive", "LeaseTimeToLive", "'ID':5", ANY_TOKEN},
    {"Lease/LeaseLeases", "LeaseLeases", "", "gk"},
    {"kv/lease/revoke", "LeaseRevoke", "'ID':5", "bkw"},
    {"kv/lease/timetolive", "LeaseTimeToLive", "'ID':5", ANY_TOKEN},
    {"kv/lease/leases", "LeaseLeases", "", "gk"},
    {"Cluster/MemberList", "MemberList", "", EVERYONE},
    {"Cluster/MemberAdd", "MemberAdd", "", "c"},
    {"Cluster/MemberRemove", "MemberRemove", "'ID':5", "c"},
    {"Cluster/MemberUpdate", "MemberUpdate", "'ID':5", "c"},
    {"Cluster/MemberPromote", "MemberPromote", "'ID':5", "c"},
    {"Maintenance/Status", "Status", "", ANY_TOKEN},
    {"Maintenance/Alarm", "Alarm", "", ANY_TOKEN},
    {"Maintenance/Alarm", "Alarm", "'action':'ACTIVATE'", "ck"},
    {"Maintenance/Alarm", "Alarm", "'action':'DEACTIVATE'", "ck"},
    {"Maintenance/Defragment", "Defragment", "", "ck"},
    {"Maintenance/Hash", "Hash", "", ANY_TOKEN},
    {"Maintenance/HashKV", "HashKV", "", ANY_TOKEN},
    {"maintenance/hashkv", "HashKV", "", ANY_TOKEN},
    {"Maintenance/Snapshot", "Snapshot", "", ""}, /* needs the rights of both c and g */
    {"Maintenance/MoveLeader", "MoveLeader", "'targetID':5", "c"},
    {"Auth/Authenticate", "Authenticate",
     "'name':'kube','password':'kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk'", EVERYONE},
    {"Auth/AuthStatus", "AuthStatus", "", ANY_TOKEN "-"},
    {"Auth/AuthEnable", "AuthEnable", "", "t"},
    {"Auth/AuthDisable", "AuthDisable", "", "t"},
    {"Auth/UserAdd", "AuthUserAdd", "'options':{'no_password':true}", "t"},
    {"Auth/UserGet", "AuthUserGet", "", ANY_TOKEN}, /* checked after a read: etcd_auth.py */
    {"Auth/UserList", "AuthUserList", "", "t"},
    {"Auth/UserDelete", "AuthUserDelete", "", "t"},
    {"Auth/UserChangePassword", "AuthUserChangePassword", "", "t"},
    {"Auth/UserGrantRole", "AuthUserGrantRole", "", "t"},
    {"Auth/UserRevokeRole", "AuthUserRevokeRole", "", "t"},
    {"Auth/RoleAdd", "AuthRoleAdd", "", "t"},
    {"Auth/RoleGet", "AuthRoleGet", "", ANY_TOKEN}, /* checked after a read: etcd_auth.py */
    {"Auth/RoleList", "AuthRoleList", "", "t"},
    {"Auth/RoleDelete", "AuthRoleDelete", "", "t"},
    {"Auth/RoleGrantPermission", "AuthRoleGrantPermission", "", "t"},
    {"Auth/RoleRevokePermission", "AuthRoleRevokePermission", "", "t"},
    {"Lock/Lock", "Lock", "'name':" A, "bk"},
    {"Lock/Lock", "Lock", "'name':" A ",'lease':5", "bk"},
    {"Lock/Lock", "Lock", "'name':'YQ=='", "bk"}, /* the keys of "a" begin with a/ */
    {"Lock/Lock", "Lock", "'name':" B, "k"},
    {"Lock/Unlock", "Unlock", KEY_A, "bkw"},
    {"Lock/Unlock", "Unlock", KEY_B, "k"},
    {"Election/Campaign", "Campaign", "'name':" A, "bk"},
    {"Election/Campaign", "Campaign", "'name':" B ",'lease':5", "k"},
    {"Election/Proclaim", "Proclaim", "'leader':{" KEY_A "}", "bk"},
    {"Election/Proclaim", "Proclaim", "'leader':{'name':" A "," KEY_B "}", "k"},
    {"Election/Resign", "Resign", "'leader':{" KEY_A "}", "bk"},
    {"Election/Resign", "Resign", "'leader':{'name':" A "," KEY_B "}", "k"},
    {"Election/Leader", "Leader", "'name':" A, "bgkr"},
    {"Election/Leader", "Leader", "'name':" B, "gk"},
    {"Election/Observe", "Leader", "'name':" A, "bgkr"},
    {"Election/Observe", "Leader", "'name':" B, "gk"},
    {"Health/Check", "HealthCheck", "", EVERYONE},
    {"Health/Watch", "HealthCheck", "", EVERYONE},
    {"/version", NULL, NULL, EVERYONE},
    {"/health", NULL, NULL, EVERYONE},
    {"/livez", NULL, NULL, EVERYONE},
    {"/livez/", NULL, NULL, EVERYONE},
    {"/readyz", NULL, NULL, EVERYONE},
    {"/readyz/", NULL, NULL, EVERYONE},
    {"/metrics", NULL, NULL, EVERYONE},
};

static struct fixture fixture;
static unsigned storaged_calls;

/* ---- requests ---- */

static const struct route *route_of(const struct row *row)
{
    for (const struct route *route = etcd_routes; route->path; route++) {
        size_t length = strlen(route->path), end = strlen(row->method);
        if (length >= end && !strcmp(route->path + length - end, row->method))
            return route;
    }
    ck_abort_msg("%s has no route", row->method);
    return NULL;
}

static const struct schema *schema_of(const struct row *row)
{
    char name[64];
    snprintf(name, sizeof(name), "%sRequest", row->message);
    for (size_t i = 0; i < COUNT(etcd_schemas); i++)
        if (!strcmp(etcd_schemas[i].name, name))
            return etcd_schemas[i].schema;
    ck_abort_msg("%s has no schema", name);
    return NULL;
}

static void encode_body(const struct row *row, bool is_grpc, struct buffer *into)
{
    char json[256];
    max_align_t message[64];
    struct arena arena = {0};
    struct error error = {""};
    snprintf(json, sizeof(json), "{%s}", row->members);
    for (char *quote = strchr(json, '\''); quote; quote = strchr(quote, '\''))
        *quote = '"';
    ck_assert_msg(!message_decode(schema_of(row), ENCODING_JSON, (uint8_t *)json, strlen(json),
                                  &arena, message, &error),
                  "%s: %s", row->members, error.text);
    if (is_grpc)
        buffer_append(into, (uint8_t[5]){0}, 5);
    message_encode(schema_of(row), is_grpc ? ENCODING_PROTOBUF : ENCODING_JSON, message, into);
    if (is_grpc)
        into->bytes[4] = (uint8_t)(into->length - 5);
    arena_free(&arena);
}

static void begin_call(struct http2_call *call, struct http2_client *client, const struct row *row,
                       const char *path, char who)
{
    char fields[256], secret[TOKEN_SECRET_BYTES + 1] = "";
    const char *id = "kube"; /* with a wrong secret */
    bool is_grpc = strchr(path, '.') != NULL;
    struct buffer body = {0};
    for (size_t i = 0; i < COUNT(tokens); i++)
        id = tokens[i].id[0] == who ? tokens[i].id : id;
    memset(secret, who, TOKEN_SECRET_BYTES);
    size_t length = (size_t)snprintf(fields, sizeof(fields), "content-type: application/%s\n",
                                     is_grpc ? "grpc" : "json");
    if (who != '-')
        snprintf(fields + length, sizeof(fields) - length, "%s: conure_%s_%s\n",
                 is_grpc ? "token" : "authorization", id, secret);
    if (!row->message) {
        http2_call_begin(call, client, "GET", path, fields, NULL);
        return;
    }
    encode_body(row, is_grpc, &body);
    http2_call_open(call, client, path, fields);
    http2_call_send(call, body.bytes, body.length, true);
    buffer_free(&body);
}

/* ---- responses ---- */

static bool says(const struct http2_call *call, const char *text)
{
    const struct buffer parts[] = {call->head, call->answer, call->trailers};
    for (size_t i = 0; i < COUNT(parts); i++)
        if (parts[i].length && memmem(parts[i].bytes, parts[i].length, text, strlen(text)))
            return true;
    return false;
}

static bool is_refused(const struct http2_call *call, char who)
{
    if (who == 'x')
        return says(call, "invalid auth token") || says(call, "too many wrong tokens");
    return says(call, who == '-' ? "user name is empty" : "permission denied");
}

/* A stream of watches asks for the current revision before it reads any request. */
static void on_storaged(struct fixture *opened, struct bus_request *request)
{
    struct watch watch;
    if (request->type == PROTO_WATCH && !watch_decode(&request->body, &watch) && !watch.from &&
        watch.filter == WATCH_NOTHING) {
        watch_ok_begin(&opened->reply, &(struct watch_head){.oldest = 1, .applied = 1, .next = 2});
        bus_reply(&request->route, PROTO_WATCH_OK, &opened->reply);
        return;
    }
    storaged_calls++;
    bus_refuse(&request->route, PROTO_STATUS_DAMAGED, "no");
}

static void round_trip(struct http2_client *client)
{
    struct http2_call call;
    http2_call_begin(&call, client, "GET", "/version", NULL, NULL);
    HTTP2_WAIT_FOR(client, call.has_ended);
    http2_call_free(&call);
}

static void try_call(const struct row *row, const char *path, char who, bool is_allowed)
{
    struct http2_client client;
    struct http2_call call;
    http2_client_open(&client, &fixture, 0);
    fixture.calls = storaged_calls = 0;
    if (!is_allowed)
        clock_advance_us(1000ULL * HTTPD_REFRESH_PACE_MS);
    begin_call(&call, &client, row, path, who);
    HTTP2_WAIT_FOR(&client,
                   call.has_ended || call.answer.length || fixture.calls || storaged_calls);
    round_trip(&client); /* an earlier watch may have called storaged before this call arrived */
    ck_assert_msg(is_allowed || !(fixture.calls || storaged_calls),
                  "%s {%s} by %c has reached the backend", path, row->members, who);
    ck_assert_msg(is_refused(&call, who) != is_allowed, "%s {%s} by %c was %s", path, row->members,
                  who, is_allowed ? "refused" : "not refused");
    http2_client_close(&client);
    http2_call_free(&call);
}

static void try_row(const struct row *row, bool is_allowed)
{
    const struct route *route = route_of(row);
    for (const char *who = EVERYONE; *who; who++) {
        if ((strchr(row->allowed, *who) != NULL) != is_allowed)
            continue;
        try_call(row, route->path, *who, is_allowed);
        if (route->path_3) {
            char path[64];
            snprintf(path, sizeof(path), "/v3/%s", route->path_3);
            try_call(row, path, *who, is_allowed);
        }
    }
}

static void try_rows(bool is_allowed)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture_set_tokens(&fixture, tokens, COUNT(tokens));
    fixture.status = PROTO_STATUS_DAMAGED;
    fixture.on_storaged = on_storaged;
    clock_stop_after_ms(0); /* periodic probes would count as calls */
    for (size_t i = 0; i < COUNT(rows); i++)
        try_row(&rows[i], is_allowed);
    clock_resume();
    fixture_close(&fixture);
}

START_TEST(test_etcd_rights_refused_calls_reach_no_backend)
{
    try_rows(false);
}
END_TEST

START_TEST(test_etcd_rights_allowed_calls_are_not_refused)
{
    try_rows(true);
}
END_TEST

#define SECRET_OF_BOTH "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

/* A token needs no scheme. What is no token of ours may be one of another cluster, and counts as a wrong
 * one as long as there are tokens. */
START_TEST(test_etcd_rights_forms_of_credentials)
{
    static const struct {
        const char *header;
        int status;
    } cases[] = {
        {"Authorization: conure_both_" SECRET_OF_BOTH "\r\n", 200},
        {"Authorization: Bearer conure_both_" SECRET_OF_BOTH "\r\n", 200},
        {"Authorization: both_" SECRET_OF_BOTH "\r\n", 401},
        {"Authorization: other12_both_" SECRET_OF_BOTH "\r\n", 401},
        {"Authorization: Basic YTpi\r\n", 401},
        {"", 200}, /* as in etcd 3.7, a client may ask whether it needs a login */
    };
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned count = 0; count < 2; count++) {
        fixture_set_tokens(&fixture, tokens, count);
        for (size_t i = 0; i < COUNT(cases); i++) {
            struct fixture_answer answer =
                fixture_do(&fixture, "POST /v3/auth/status", cases[i].header, "{}");
            ck_assert_msg(answer.status == (count ? cases[i].status : 200), "%s: %s",
                          cases[i].header, answer.text);
            fixture_answer_free(&answer);
        }
    }
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_etcd_rights_every_route_has_a_row)
{
    for (const struct route *route = etcd_routes; route->path; route++) {
        size_t i = 0;
        while (i < COUNT(rows) && route_of(&rows[i]) != route)
            i++;
        ck_assert_msg(i < COUNT(rows), "%s is not in the table", route->path);
    }
}
END_TEST

UNIT_MAIN("etcd_rights", test_etcd_rights_refused_calls_reach_no_backend,
          test_etcd_rights_allowed_calls_are_not_refused, test_etcd_rights_forms_of_credentials,
          test_etcd_rights_every_route_has_a_row)
