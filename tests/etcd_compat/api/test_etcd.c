/* etcd's API on a real node, with JSON and with etcdctl, which uses gRPC. The answers in the tables are
 * those of etcd.
 *
 * In the tables, ' stands for ", <text> for a text in base64, and $name for the revision of the row with
 * this name. Headers are checked and omitted. */
#include "tests/unit/unit.h"

#include "common/base64.h"
#include "tests/support/harness/client.h"
#include "tests/support/harness/node.h"

#include <curl/curl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REQUEST_MS_MAX 20000
#define TEXT_BYTES 65536u
#define NAMES_MAX 64u

static struct node node;
static struct client *client;
static char output[TEXT_BYTES];

/* ---- revisions with names ---- */

static struct {
    const char *name;
    long long revision;
} names[NAMES_MAX];
static unsigned names_count;

static long long revision_of(const char *name, size_t length)
{
    for (unsigned i = names_count; i-- > 0;)
        if (strlen(names[i].name) == length && !memcmp(names[i].name, name, length))
            return names[i].revision;
    ck_abort_msg("there is no row %.*s", (int)length, name);
    return 0;
}

static void keep_revision(const char *name, const char *answer)
{
    static const char part[] = "\"revision\":\"";
    const char *at = strstr(answer, part);
    if (!name)
        return;
    ck_assert_msg(at && names_count < NAMES_MAX, "%s", answer);
    names[names_count].name = name;
    names[names_count++].revision = strtoll(at + strlen(part), NULL, 10);
}

/* ---- the short notation ---- */

static size_t put_base64(char *into, const char *text, size_t length)
{
    struct buffer encoded = {0};
    base64_append(&encoded, (const uint8_t *)text, length);
    int written = sprintf(into, "\"%.*s\"", (int)encoded.length, (const char *)encoded.bytes);
    buffer_free(&encoded);
    return (size_t)written;
}

/* The JSON text that the notation stands for. */
static const char *expand(const char *text)
{
    static char into[TEXT_BYTES];
    size_t length = 0, name;
    for (; *text; text++) {
        if (*text == '<') {
            name = strcspn(text + 1, ">");
            length += put_base64(into + length, text + 1, name);
            text += name + 1;
        } else if (*text == '$') {
            name = strspn(text + 1, "abcdefghijklmnopqrstuvwxyz0123456789");
            length += (size_t)sprintf(into + length, "%lld", revision_of(text + 1, name));
            text += name;
        } else {
            into[length++] = *text == '\'' ? '"' : *text;
        }
    }
    into[length] = '\0';
    return into;
}

/* Removes the headers from an answer, the outermost of which must be complete. */
static const char *without_headers(const char *answer)
{
    static char text[TEXT_BYTES];
    static const char part[] = "\"header\":{";
    char *at;
    ck_assert_uint_lt(strlen(answer), sizeof(text));
    strcpy(text, answer);
    at = strstr(text, part);
    ck_assert_msg(!at || (strstr(at, "\"cluster_id\":\"") && strstr(at, "\"member_id\":\"") &&
                          strstr(at, "\"raft_term\":\"")),
                  "%s", answer);
    for (; at; at = strstr(at, part)) {
        char *end = strchr(at, '}') + 1;
        end += *end == ',';
        memmove(at, end, strlen(end) + 1);
    }
    return text;
}

/* ---- requests ---- */

static struct answer post(const char *path, const char *body)
{
    char target[64];
    snprintf(target, sizeof(target), "/v3/%s", path);
    return client_do(client, "POST", target, body, strlen(body), NULL);
}

struct row {
    const char *name; /* for later rows; NULL: none needs it */
    const char *path, *request;
    int status;
    const char *answer;
};

static void check_row(const struct row *row)
{
    struct answer answer = post(row->path, expand(row->request));
    ck_assert_msg(answer.status == row->status, "%s %s: %d %s", row->path, row->request,
                  answer.status, answer.body);
    keep_revision(row->name, answer.body);
    const char *got = without_headers(answer.body), *expected = expand(row->answer);
    ck_assert_msg(!strcmp(got, expected), "%s %s:\n%s, not\n%s", row->path, row->request, got,
                  expected);
}

#define CHECK_ROWS(rows)                                                                           \
    for (unsigned row_ = 0; row_ < sizeof(rows) / sizeof(*(rows)); row_++)                         \
    check_row(&(rows)[row_])

#define ERROR(status, code, text)                                                                  \
    status, "{'error':'" text "','message':'" text "','code':" #code "}"

static void open_node(void)
{
    node_new_with(&node, &(struct node_options){.has_etcd = true});
    node_start(&node);
    client = client_new(node.etcd_url, REQUEST_MS_MAX);
    NODE_WAIT(&node, post("maintenance/status", "{}").status == 200, REQUEST_MS_MAX);
    names_count = 0;
}

static void close_node(void)
{
    client_free(client);
    node_free(&node);
}

/* ---- keys and ranges ---- */

#define A2 "{'key':<a>,'create_revision':'$a','mod_revision':'$a2','version':'2','value':<9>}"
#define B "{'key':<b>,'create_revision':'$b','mod_revision':'$b','version':'1','value':<3>}"
#define C "{'key':<c>,'create_revision':'$c','mod_revision':'$c','version':'1','value':<2>}"
#define D "{'key':<d>,'create_revision':'$d','mod_revision':'$d','version':'1','value':<0>}"
#define ALL "'key':<a>,'range_end':<z>"

static const struct row range_rows[] = {
    {"a", "kv/put", "{'key':<a>,'value':<1>}", 200, "{}"},
    {"b", "kv/put", "{'key':<b>,'value':<3>}", 200, "{}"},
    {"c", "kv/put", "{'key':<c>,'value':<2>}", 200, "{}"},
    {"a2", "kv/put", "{'key':<a>,'value':<9>,'prev_kv':true}", 200,
     "{'prev_kv':{'key':<a>,'create_revision':'$a','mod_revision':'$a','version':'1','value':<1>}"
     "}"},
    {"d", "kv/put", "{'key':<d>,'value':<0>,'prev_kv':true}", 200, "{}"},
    {NULL, "kv/range", "{'key':<a>}", 200, "{'kvs':[" A2 "],'count':'1'}"},
    {NULL, "kv/range", "{'key':<x>}", 200, "{}"},
    /* the notations of JSON: names, numbers and unknown fields */
    {NULL, "kv/range", "{'key':<a>,'rangeEnd':<z>,'limit':1,'countOnly':true,'new':[{}]}", 200,
     "{'count':'4'}"},
    {NULL, "kv/range", "{" ALL "}", 200, "{'kvs':[" A2 "," B "," C "," D "],'count':'4'}"},
    {NULL, "kv/range", "{'key':<c>,'range_end':'AA=='}", 200, "{'kvs':[" C "," D "],'count':'2'}"},
    {NULL, "kv/range", "{'key':<c>,'range_end':<b>}", 200, "{}"},
    {NULL, "kv/range", "{'key':<c>,'range_end':''}", 200, "{'kvs':[" C "],'count':'1'}"},
    {NULL, "kv/range", "{" ALL ",'limit':'2'}", 200,
     "{'kvs':[" A2 "," B "],'more':true,'count':'4'}"},
    {NULL, "kv/range", "{" ALL ",'limit':'-1','keys_only':true}", 200,
     "{'kvs':[{'key':<a>,'create_revision':'$a','mod_revision':'$a2','version':'2'},{'key':<b>,'"
     "create_"
     "revision':'$b','mod_revision':'$b','version':'1'},{'key':<c>,'create_revision':'$c','mod_"
     "revision':'$c','version':'1'},{'key':<d>,'create_revision':'$d','mod_revision':'$d','version'"
     ":'1'}"
     "],'count':'4'}"},
    /* sorted; equal ones stay in the order of their keys */
    {NULL, "kv/range", "{" ALL ",'sort_order':'DESCEND'}", 200,
     "{'kvs':[" D "," C "," B "," A2 "],'count':'4'}"},
    {NULL, "kv/range", "{" ALL ",'sort_target':'VERSION','sort_order':'DESCEND','limit':3}", 200,
     "{'kvs':[" A2 "," B "," C "],'more':true,'count':'4'}"},
    {NULL, "kv/range", "{" ALL ",'sort_target':'CREATE','sort_order':'DESCEND'}", 200,
     "{'kvs':[" D "," C "," B "," A2 "],'count':'4'}"},
    {NULL, "kv/range", "{" ALL ",'sort_target':'MOD','limit':1}", 200,
     "{'kvs':[" B "],'more':true,'count':'4'}"},
    {NULL, "kv/range", "{" ALL ",'sort_target':'VALUE','sort_order':'ASCEND'}", 200,
     "{'kvs':[" D "," C "," B "," A2 "],'count':'4'}"},
    {NULL, "kv/range", "{" ALL ",'sort_target':9}",
     ERROR(400, 3, "etcdserver: invalid sort option")},
    /* filters do not change the number of all keys */
    {NULL, "kv/range", "{" ALL ",'min_mod_revision':'$c'}", 200,
     "{'kvs':[" A2 "," C "," D "],'count':'4'}"},
    {NULL, "kv/range", "{" ALL ",'max_mod_revision':'$c','limit':1}", 200,
     "{'kvs':[" B "],'more':true,'count':'4'}"},
    {NULL, "kv/range", "{" ALL ",'min_create_revision':'$c'}", 200,
     "{'kvs':[" C "," D "],'count':'4'}"},
    {NULL, "kv/range", "{" ALL ",'max_create_revision':'$a'}", 200, "{'kvs':[" A2 "],'count':'4'}"},
    /* earlier and later revisions */
    {NULL, "kv/range", "{'key':<a>,'revision':'$b'}", 200,
     "{'kvs':[{'key':<a>,'create_revision':'$a','mod_revision':'$a','version':'1','value':<1>}],'"
     "count'"
     ":'1'}"},
    {NULL, "kv/range", "{" ALL ",'revision':'$b','limit':1,'serializable':true}", 200,
     "{'kvs':[{'key':<a>,'create_revision':'$a','mod_revision':'$a','version':'1','value':<1>}],'"
     "more'"
     ":true,'count':'2'}"},
    {NULL, "kv/range", "{'key':<a>,'revision':'999999'}",
     ERROR(400, 11, "etcdserver: mvcc: required revision is a future revision")},
    /* deletes */
    {"e", "kv/deleterange", "{'key':<a>,'range_end':<c>,'prev_kv':true}", 200,
     "{'deleted':'2','prev_kvs':[" A2 "," B "]}"},
    {NULL, "kv/deleterange", "{'key':<a>,'prev_kv':true}", 200, "{}"},
    {NULL, "kv/deleterange", "{'key':<c>}", 200, "{'deleted':'1'}"},
    /* compaction */
    {NULL, "kv/compaction", "{'revision':'$e'}", 200, "{}"},
    {NULL, "kv/compaction", "{'revision':'$e'}",
     ERROR(400, 11, "etcdserver: mvcc: required revision has been compacted")},
    {NULL, "kv/compaction", "{'revision':'999999'}",
     ERROR(400, 11, "etcdserver: mvcc: required revision is a future revision")},
    {NULL, "kv/range", "{'key':<c>,'revision':'$e'}", 200, "{'kvs':[" C "],'count':'1'}"},
    {NULL, "kv/range", "{'key':<c>,'revision':'$d'}",
     ERROR(400, 11, "etcdserver: mvcc: required revision has been compacted")},
    {NULL, "kv/txn", "{'success':[{'request_range':{'key':<c>,'revision':'$d'}}]}",
     ERROR(400, 11, "etcdserver: mvcc: required revision has been compacted")},
    /* errors */
    {NULL, "kv/range", "{}", ERROR(400, 3, "etcdserver: key is not provided")},
    {NULL, "kv/put", "{'value':<v>}", ERROR(400, 3, "etcdserver: key is not provided")},
    {NULL, "kv/deleterange", "{}", ERROR(400, 3, "etcdserver: key is not provided")},
    {NULL, "kv/put", "{'key':<n>,'lease':'9'}",
     ERROR(404, 5, "etcdserver: requested lease not found")},
    {NULL, "kv/put", "{'key':<n>,'ignore_value':true}", ERROR(400, 3, "etcdserver: key not found")},
    {NULL, "kv/put", "{'key':<d>,'value':<x>,'ignore_value':true}",
     ERROR(400, 3, "etcdserver: value is provided")},
    {NULL, "kv/put", "{'key':<d>,'lease':'9','ignore_lease':true}",
     ERROR(400, 3, "etcdserver: lease is provided")},
    {NULL, "auth/authenticate", "{'name':'a','password':'b'}",
     ERROR(400, 9, "etcdserver: authentication is not enabled")},
};

START_TEST(test_etcd_ranges_answer_as_etcd)
{
    open_node();
    CHECK_ROWS(range_rows);
    close_node();
}
END_TEST

/* ---- transactions ---- */

#define PUT(key, value) "{'request_put':{'key':<" key ">,'value':<" value ">}}"
#define PUTS "{'response_put':{}}"
#define DUPLICATE ERROR(400, 3, "etcdserver: duplicate key given in txn request")

static const struct row txn_rows[] = {
    {"a", "kv/put", "{'key':<a>,'value':<1>}", 200, "{}"},
    {"b", "kv/put", "{'key':<b>,'value':<2>}", 200, "{}"},
    {NULL, "lease/grant", "{'TTL':3600,'ID':55}", 200, "{'ID':'55','TTL':'3600'}"},
    {NULL, "kv/txn", "{}", 200, "{'succeeded':true}"},
    /* ranges see what the operations before them have written */
    {"t", "kv/txn",
     "{'success':[{'request_range':{'key':<b>}}," PUT("b",
                                                      "new") ",{'request_range':{'key':<b>}}]}",
     200,
     "{'succeeded':true,'responses':[{'response_range':{'kvs':[{'key':<b>,'create_revision':'$b','"
     "mod_"
     "revision':'$b','version':'1','value':<2>}],'count':'1'}}," PUTS
     ",{'response_range':{'kvs':[{'key'"
     ":<b>,'create_revision':'$b','mod_revision':'$t','version':'2','value':<new>}],'count':'1'}}]"
     "}"},
    {"u", "kv/txn",
     "{'success':[{'request_put':{'key':<a>,'ignore_value':true,'lease':55,'prev_kv':true}},"
     "{'request_delete_range':{'key':<b>,'prev_kv':true}},{'request_delete_range':{'key':<x>}}]}",
     200,
     "{'succeeded':true,'responses':[{'response_put':{'prev_kv':{'key':<a>,'create_revision':'$a','"
     "mod_"
     "revision':'$a','version':'1','value':<1>}}},{'response_delete_range':{'deleted':'1','prev_"
     "kvs':[{"
     "'key':<b>,'create_revision':'$b','mod_revision':'$t','version':'2','value':<new>}]}},{'"
     "response_"
     "delete_range':{}}]}"},
    {"v", "kv/put", "{'key':<a>,'value':<5>,'ignore_lease':true}", 200, "{}"},
    {NULL, "kv/range", "{'key':<a>}", 200,
     "{'kvs':[{'key':<a>,'create_revision':'$a','mod_revision':'$v','version':'3','value':<5>,'"
     "lease':"
     "'55'}],'count':'1'}"},
    /* inner transactions compare what was there before the outer one */
    {NULL, "kv/txn",
     "{'success':[" PUT("n", "1") ",{'request_txn':{'compare':[{'key':<n>,'version':0}],'success':"
                                  "[" PUT("m", "1") "],'failure':[" PUT(
                                      "o",
                                      "1") "]}},{'request_range':{'key':<m>,'count_only':true}}]}",
     200,
     "{'succeeded':true,'responses':[" PUTS ",{'response_txn':{'succeeded':true,'responses':[" PUTS
     "]}},{'response_range':{'count':'1'}}]}"},
    /* nothing is written if something is wrong */
    {NULL, "kv/txn", "{'success':[" PUT("k", "1") "," PUT("k", "2") "]}", DUPLICATE},
    {NULL, "kv/txn",
     "{'failure':[" PUT("k", "1") ",{'request_delete_range':{'key':<a>,'range_end':<z>}}]}",
     DUPLICATE},
    {NULL, "kv/txn",
     "{'success':[" PUT("k", "1") ",{'request_txn':{'failure':[" PUT("k", "2") "]}}]}", DUPLICATE},
    {NULL, "kv/txn",
     "{'compare':[{'key':<a>,'version':9}],'success':[{'request_txn':{'success':[" PUT(
         "k", "1") "],'failure':[" PUT("k", "2") "]}}]}",
     200, "{}"},
    {NULL, "kv/txn", "{'success':[" PUT("k", "1") ",{'request_put':{'key':<l>,'lease':99}}]}",
     ERROR(404, 5, "etcdserver: requested lease not found")},
    {NULL, "kv/txn",
     "{'success':[" PUT("k", "1") ",{'request_range':{'key':<a>,'revision':999999}}]}",
     ERROR(400, 11, "etcdserver: mvcc: required revision is a future revision")},
    {NULL, "kv/txn",
     "{'success':[" PUT("k", "1") ",{'request_put':{'key':<x>,'ignore_value':true}}]}",
     ERROR(400, 3, "etcdserver: key not found")},
    {NULL, "kv/txn", "{'success':[" PUT("k", "1") ",{}]}",
     ERROR(400, 3, "etcdserver: key not found")},
    {NULL, "kv/txn", "{'success':[{'request_put':{}}]}",
     ERROR(400, 3, "etcdserver: key is not provided")},
    {NULL, "kv/txn", "{'compare':[{'version':1}]}",
     ERROR(400, 3, "etcdserver: key is not provided")},
    {NULL, "kv/range", "{'key':<k>}", 200, "{}"},
};

START_TEST(test_etcd_transactions_answer_as_etcd)
{
    open_node();
    CHECK_ROWS(txn_rows);
    close_node();
}
END_TEST

/* What a comparison can be about. */
static const struct {
    const char *name, *member;
} targets[] = {{"VERSION", "version"},
               {"CREATE", "create_revision"},
               {"MOD", "mod_revision"},
               {"LEASE", "lease"},
               {"VALUE", "value"}};
enum { TARGETS = 5, VALUE = 4 };

/* The key has `number` as this target; -1: a value of a key that does not exist. */
static void compare(const char *key, unsigned target, long long number, bool writes)
{
    static const char *const results[] = {"EQUAL", "NOT_EQUAL", "LESS", "GREATER"};
    char request[512], wanted[64];
    for (unsigned result = 0; result < 4; result++)
        for (int more = -1; more <= 1; more++) {
            const bool holds[] = {more == 0, more != 0, more > 0, more < 0};
            const char *quote = target == VALUE ? "<%lld>" : "'%lld'";
            snprintf(wanted, sizeof(wanted), quote, (number < 0 ? 5 : number) + more);
            snprintf(
                request, sizeof(request),
                "{'compare':[{'key':<%s>,'target':'%s','result':'%s','%s':%s}],'success':[%s]}",
                key, targets[target].name, results[result], targets[target].member, wanted,
                writes ? PUT("other", "1") : "{'request_range':{'key':<a>,'count_only':true}}");
            struct answer answer = post("kv/txn", expand(request));
            bool has_succeeded = strstr(answer.body, "\"succeeded\":true") != NULL;
            ck_assert_msg(answer.status == 200 && has_succeeded == (number >= 0 && holds[result]),
                          "%s: %s", request, answer.body);
        }
}

START_TEST(test_etcd_transactions_compare_everything)
{
    static const struct row rows[] = {
        {NULL, "lease/grant", "{'TTL':3600,'ID':55}", 200, "{'ID':'55','TTL':'3600'}"},
        {"a", "kv/put", "{'key':<a>,'value':<1>,'lease':55}", 200, "{}"},
        {"b", "kv/put", "{'key':<a>,'value':<5>,'lease':55}", 200, "{}"}};
    open_node();
    CHECK_ROWS(rows);
    const long long of_key[TARGETS] = {2, revision_of("a", 1), revision_of("b", 1), 55, 5};
    const long long of_none[TARGETS] = {0, 0, 0, 0, -1};
    for (unsigned target = 0; target < TARGETS; target++)
        for (unsigned writes = 0; writes < 2; writes++) {
            compare("a", target, of_key[target], writes);
            compare("none", target, of_none[target], writes);
        }
    close_node();
}
END_TEST

/* ---- limits ---- */

/* A transaction with so many puts. Each value has `units` times three zero bytes. */
static struct answer put_many_with(unsigned first, unsigned count, size_t units, long long lease)
{
    size_t capacity = 64 + count * (64 + 4 * units), length = 0;
    char *body = malloc(capacity);
    length += (size_t)sprintf(body, "{\"success\":[");
    for (unsigned i = 0; i < count; i++) {
        length +=
            (size_t)sprintf(body + length, "%s{\"request_put\":{\"key\":\"%08u\",\"value\":\"",
                            i ? "," : "", first + i);
        memset(body + length, 'A', 4 * units);
        length += 4 * units;
        length += (size_t)sprintf(body + length, "\",\"lease\":%lld}}", lease);
    }
    (void)sprintf(body + length, "]}");
    struct answer answer = post("kv/txn", body);
    free(body);
    return answer;
}

static struct answer put_many(unsigned count, size_t units)
{
    return put_many_with(0, count, units, 0);
}

static void expect_error(struct answer answer, const char *text)
{
    ck_assert_msg(answer.status == 400 && strstr(answer.body, text), "%d %.200s", answer.status,
                  answer.body);
}

START_TEST(test_etcd_limits_answer_as_etcd)
{
    char key[1600] = "{\"key\":\"";
    open_node();
    node_expect_limits(&node, "request_size");
    ck_assert_int_eq(put_many(1024, 1).status, 200);
    expect_error(put_many(1025, 1), "\"etcdserver: too many operations in txn request\"");
    expect_error(put_many(1, 1 << 20), "\"etcdserver: request is too large\"");
    expect_error(put_many(1000, 5700), "\"etcdserver: request is too large\""); /* 17 MB */
    memset(key + 8, 'A', 1368);                                                 /* 1,026 bytes */
    strcpy(key + 8 + 1368, "\"}");
    expect_error(post("kv/put", key), ": a key has at most 1024 bytes\"");
    ck_assert_int_eq(post("kv/range", key).status, 200); /* as for any missing key */
    ck_assert_int_eq(post("kv/deleterange", key).status, 200);
    close_node();
}
END_TEST

/* ---- leases ---- */

static const struct row lease_rows[] = {
    {NULL, "lease/grant", "{'TTL':'100','ID':'777'}", 200, "{'ID':'777','TTL':'100'}"},
    {NULL, "lease/grant", "{'TTL':'100','ID':'777'}",
     ERROR(400, 9, "etcdserver: lease already exists")},
    {NULL, "lease/grant", "{'TTL':'99999999999'}",
     ERROR(400, 11, "etcdserver: too large lease TTL")},
    {NULL, "lease/grant", "{'ID':-7,'TTL':-5}", 200, "{'ID':'-7','TTL':'1'}"},
    {NULL, "lease/revoke", "{'ID':-7}", 200, "{}"},
    {"l", "kv/put", "{'key':<l>,'value':<v>,'lease':'777'}", 200, "{}"},
    {NULL, "lease/leases", "{}", 200, "{'leases':[{'ID':'777'}]}"},
    {NULL, "lease/keepalive", "{'ID':'777'}{'ID':'9'}", 200,
     "{'result':{'ID':'777','TTL':'100'}}\n{'result':{'ID':'9'}}\n"},
    {NULL, "lease/timetolive", "{'ID':'777','keys':true}", 200,
     "{'ID':'777','TTL':'100','grantedTTL':'100','keys':[<l>]}"},
    {NULL, "lease/timetolive", "{'ID':'9'}", 200, "{'ID':'9','TTL':'-1'}"},
    {NULL, "kv/lease/revoke", "{'ID':'9'}", ERROR(404, 5, "etcdserver: requested lease not found")},
    {NULL, "kv/lease/revoke", "{'ID':'777'}", 200, "{}"},
    {NULL, "kv/range", "{'key':<l>}", 200, "{}"},
    {NULL, "kv/lease/leases", "{}", 200, "{}"},
};

START_TEST(test_etcd_leases_answer_as_etcd)
{
    open_node();
    CHECK_ROWS(lease_rows);
    close_node();
}
END_TEST

#define TOO_MANY ERROR(429, 8, "etcdserver: too many requests: a lease holds at most 262144 keys")
#define NO_LEASE ERROR(404, 5, "etcdserver: requested lease not found")
#define PUT_WITH(key, lease) "{'request_put':{'key':<" key ">,'value':<1>,'lease':" lease "}}"

/* storaged has one status for a lease that is full and for one that does not exist. Lease 1 is full when
 * this begins, and lease 2 is empty. */
static const struct row full_lease_rows[] = {
    {NULL, "kv/put", "{'key':'00000000','value':<1>,'lease':1}", 200, "{}"}, /* it has this key */
    {NULL, "kv/put", "{'key':<a>,'value':<1>,'lease':1}", TOO_MANY},
    {NULL, "kv/put", "{'key':<a>,'value':<1>,'lease':1,'prev_kv':true}", TOO_MANY},
    {NULL, "kv/put", "{'key':<a>,'value':<1>,'lease':3}", NO_LEASE},
    {NULL, "kv/txn", "{'success':[" PUT_WITH("a", "2") "," PUT_WITH("b", "1") "]}", TOO_MANY},
    {NULL, "kv/txn", "{'success':[" PUT_WITH("a", "2") "," PUT_WITH("b", "3") "]}", NO_LEASE},
    /* only the chosen operations count */
    {NULL, "kv/txn",
     "{'compare':[{'key':<a>,'target':'VERSION','version':7}],'success':[" PUT_WITH(
         "a", "3") "],'failure':[" PUT_WITH("b", "1") "]}",
     TOO_MANY},
    {NULL, "kv/txn",
     "{'compare':[{'key':<a>,'target':'VERSION','version':0}],'success':[" PUT_WITH(
         "a", "3") "],'failure':[" PUT_WITH("b", "1") "]}",
     NO_LEASE},
    {NULL, "kv/range", "{'key':<a>,'range_end':<z>}", 200, "{}"},
    {NULL, "kv/deleterange", "{'key':'00000000'}", 200, "{'deleted':'1'}"},
    {NULL, "kv/put", "{'key':<a>,'value':<1>,'lease':1}", 200, "{}"},
};

START_TEST(test_etcd_full_lease_is_no_missing_lease)
{
    open_node();
    node_expect_limits(&node, "lease_keys");
    ck_assert_int_eq(post("lease/grant", "{\"TTL\":3600,\"ID\":1}").status, 200);
    ck_assert_int_eq(post("lease/grant", "{\"TTL\":3600,\"ID\":2}").status, 200);
    for (unsigned first = 0; first < 262144; first += 1024)
        ck_assert_int_eq(put_many_with(first, 1024, 1, 1).status, 200);
    CHECK_ROWS(full_lease_rows);
    close_node();
}
END_TEST

/* ---- watches ---- */

struct stream {
    char text[TEXT_BYTES];
    size_t length;
    unsigned messages, messages_max;
    const char *put; /* a request that is sent after the first message */
};

/* Ends the stream after the last expected message. */
static size_t take_messages(char *bytes, size_t size, size_t count, void *context)
{
    struct stream *stream = context;
    ck_assert_uint_lt(stream->length + size * count, sizeof(stream->text));
    memcpy(stream->text + stream->length, bytes, size * count);
    stream->length += size * count;
    for (size_t i = 0; i < size * count; i++)
        stream->messages += bytes[i] == '\n';
    if (stream->put && stream->messages)
        ck_assert_int_eq(post("kv/put", expand(stream->put)).status, 200);
    stream->put = stream->messages ? NULL : stream->put;
    return stream->messages < stream->messages_max ? size * count : 0;
}

/* `messages`: 0 if the server ends the stream. */
static const char *watch(const char *request, unsigned messages, const char *put)
{
    static struct stream stream;
    char url[128];
    CURL *curl = curl_easy_init();
    stream = (struct stream){.messages_max = messages ? messages : 1000, .put = put};
    snprintf(url, sizeof(url), "%s/v3/watch", node.etcd_url);
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)REQUEST_MS_MAX);
    curl_easy_setopt(curl, CURLOPT_COPYPOSTFIELDS, expand(request));
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_messages);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &stream);
    CURLcode code = curl_easy_perform(curl);
    curl_easy_cleanup(curl);
    ck_assert_msg(code == (messages ? CURLE_WRITE_ERROR : CURLE_OK), "%d: %s", code, stream.text);
    return without_headers(stream.text);
}

#define CREATED "{'result':{'created':true}}\n"
#define EVENT_A                                                                                    \
    "{'kv':{'key':<a>,'create_revision':'$a','mod_revision':'$a','version':'1','value':<1>}}"
#define EVENT_T                                                                                    \
    "{'kv':{'key':<a>,'create_revision':'$a','mod_revision':'$t','version':'2','value':<2>"

static const struct {
    const char *request;
    unsigned messages;
    const char *answer;
} watch_rows[] = {
    {"{'create_request':{'key':<a>,'start_revision':'$a'}}", 2,
     CREATED "{'result':{'events':[" EVENT_A "," EVENT_T "}}]}}\n"},
    {"{'create_request':{'key':<a>,'range_end':<c>,'start_revision':'$t','prev_kv':true,'watch_id':"
     "5}}",
     2,
     "{'result':{'watch_id':'5','created':true}}\n{'result':{'watch_id':'5','events':[" EVENT_T
     "},'prev_kv':{'key':<a>,'create_revision':'$a','mod_revision':'$a','version':'1','value':<1>}}"
     ","
     "{'type':'DELETE','kv':{'key':<b>,'mod_revision':'$t'},'prev_kv':{'key':<b>,'create_revision':"
     "'$b'"
     ",'mod_revision':'$b','version':'1','value':<1>}}]}}\n"},
    {"{'create_request':{'key':<a>,'range_end':'AA==','start_revision':'$a','filters':['NOPUT']}}",
     2, CREATED "{'result':{'events':[{'type':'DELETE','kv':{'key':<b>,'mod_revision':'$t'}}]}}\n"},
    {"{'create_request':{'key':<b>,'start_revision':'$a','filters':['NODELETE']}}", 2,
     CREATED
     "{'result':{'events':[{'kv':{'key':<b>,'create_revision':'$b','mod_revision':'$b','version':"
     "'1','value':<1>}}]}}\n"},
    /* the answer to a progress request follows all earlier changes */
    {"{'create_request':{'key':<a>,'start_revision':'$t'}}{'progress_request':{}}", 3,
     CREATED "{'result':{'events':[" EVENT_T "}}]}}\n{'result':{'watch_id':'-1'}}\n"},
};

START_TEST(test_etcd_watches_answer_as_etcd)
{
    static const struct row rows[] = {
        {"a", "kv/put", "{'key':<a>,'value':<1>}", 200, "{}"},
        {"b", "kv/put", "{'key':<b>,'value':<1>}", 200, "{}"},
        {"t", "kv/txn", "{'success':[" PUT("a", "2") ",{'request_delete_range':{'key':<b>}}]}", 200,
         "{'succeeded':true,'responses':[" PUTS ",{'response_delete_range':{'deleted':'1'}}]}"},
        {"c", "kv/put", "{'key':<c>,'value':<1>}", 200, "{}"},
        {NULL, "kv/compaction", "{'revision':'$c'}", 200, "{}"}};
    open_node();
    for (unsigned i = 0; i < 4; i++)
        check_row(&rows[i]);
    for (unsigned i = 0; i < sizeof(watch_rows) / sizeof(*watch_rows); i++) {
        const char *got = watch(watch_rows[i].request, watch_rows[i].messages, NULL);
        ck_assert_str_eq(got, expand(watch_rows[i].answer));
    }
    const char *live = watch("{'create_request':{'key':<live>}}", 2, "{'key':<live>,'value':<v>}");
    ck_assert_ptr_nonnull(strstr(live, expand("'events':[{'kv':{'key':<live>")));
    check_row(&rows[4]);
    ck_assert_str_eq(watch("{'create_request':{'key':<a>,'start_revision':'$a'}}", 0, NULL),
                     expand(CREATED "{'result':{'canceled':true,'compact_revision':'$c'}}\n"));
    close_node();
}
END_TEST

/* ---- etcdctl, and the API of httpd ---- */

static const struct {
    const char *words, *output;
} commands[] = {
    {"put a 1", "OK\n"},
    {"put b 2 --prev-kv", "OK\n"},
    {"put b 3 --prev-kv", "OK\nb\n2\n"},
    {"get a z", "a\n1\nb\n3\n"},
    {"get --prefix '' --order=DESCEND --limit=1", "b\n3\n"},
    {"get a --print-value-only", "1\n"},
    {"get b --from-key --keys-only", "b\n\n"},
    {"put b --ignore-value", "OK\n"},
    {"txn <<'end'\nver(\"b\") > \"2\"\nval(\"a\") = \"1\"\n\nput c 4\nget c\n\nget a\n\nend",
     "SUCCESS\n\nOK\n\nc\n4\n"},
    {"txn <<'end'\nmod(\"b\") = \"0\"\n\nput c 5\n\nget a\ndel b\n\nend", "FAILURE\n\na\n1\n\n1\n"},
    {"del a z --prev-kv", "2\na\n1\nc\n4\n"},
    {"lease grant 100 | sed 's/lease .* granted/lease granted/'", "lease granted with TTL(100s)\n"},
    {"lease list | sed -n 1p", "found 1 leases\n"},
    {"lease revoke $(CTL lease list | tail -1) | sed 's/lease .* revoked/lease revoked/'",
     "lease revoked\n"},
    {"lease keep-alive --once 99 2>&1", "Error: etcdserver: requested lease not found\n"},
    {"watch --rev=1 a -- sh -c 'kill $PPID' 2>&1 | head -3", "PUT\na\n1\n"},
    {"compact 999999 2>&1 | tail -1",
     "Error: etcdserver: mvcc: required revision is a future revision\n"},
    {"get a --rev=999999 2>&1 | tail -1",
     "Error: etcdserver: mvcc: required revision is a future revision\n"},
    {"put x y --lease=99 2>&1 | tail -1", "Error: etcdserver: requested lease not found\n"},
    {"lock name echo locked", "locked\n"},
    {"member list -w simple | wc -l", "1\n"},
    {"endpoint health 2>&1 | grep -c 'is healthy'", "1\n"},
    {"endpoint status | grep -c 'true, false'", "1\n"},
};

START_TEST(test_etcd_serves_etcdctl)
{
    open_node();
    for (unsigned i = 0; i < sizeof(commands) / sizeof(*commands); i++) {
        (void)run_command(output, sizeof(output),
                          "CTL() { ETCDCTL_API=3 etcdctl --endpoints=%s \"$@\"; }; CTL %s",
                          node.etcd_url, commands[i].words);
        ck_assert_msg(!strcmp(output, commands[i].output), "etcdctl %s:\n%s, not\n%s",
                      commands[i].words, output, commands[i].output);
    }
    close_node();
}
END_TEST

START_TEST(test_etcd_has_the_keys_of_the_other_api)
{
    static const struct row rows[] = {
        {NULL, "kv/range", "{'key':<a>,'keys_only':true,'count_only':true}", 200, "{'count':'1'}"},
        {NULL, "kv/put", "{'key':<b>,'value':<2>}", 200, "{}"},
        {NULL, "kv/range", "{'key':<b>}", 200, "{}"}};
    open_node();
    struct client *http = client_new(node.url, REQUEST_MS_MAX);
    ck_assert_int_eq(client_do(http, "PUT", "/kv/a", "1", 1, NULL).status, 200);
    check_row(&rows[0]);
    check_row(&rows[1]);
    ck_assert_str_eq(client_do(http, "GET", "/kv/b", NULL, 0, NULL).body, "2");
    ck_assert_int_eq(client_do(http, "DELETE", "/kv/b", NULL, 0, NULL).status, 200);
    check_row(&rows[2]);
    client_free(http);
    close_node();
}
END_TEST

UNIT_MAIN("etcd", test_etcd_ranges_answer_as_etcd, test_etcd_transactions_answer_as_etcd,
          test_etcd_transactions_compare_everything, test_etcd_limits_answer_as_etcd,
          test_etcd_leases_answer_as_etcd, test_etcd_full_lease_is_no_missing_lease,
          test_etcd_watches_answer_as_etcd, test_etcd_serves_etcdctl,
          test_etcd_has_the_keys_of_the_other_api)
