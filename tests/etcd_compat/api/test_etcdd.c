/* conure-etcdd, the daemon for programs written for etcd, in nodes with etcd_addr. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/cluster.h"
#include "tests/support/harness/node.h"

#include <curl/curl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define REQUEST_MS_MAX 15000

static struct node node;
static char output[8192];

/* Each request has a connection of its own. */
static struct answer ask(const struct node *whom, const char *target, const char *body)
{
    static char text[4096];
    struct client *client = client_new(whom->etcd_url, REQUEST_MS_MAX);
    struct answer answer = client_do(client, "GET", target, body, body ? strlen(body) : 0, NULL);
    snprintf(text, sizeof(text), "%s", answer.status ? answer.body : "");
    answer.body = text;
    client_free(client);
    return answer;
}

static void open_node(const char *more)
{
    node_new_with(&node, &(struct node_options){.has_etcd = true, .more = more});
    node_start(&node);
}

static void launch(const char *words)
{
    int code = node_launch_command(&node, words, output, sizeof(output));
    ck_assert_msg(code == 0, "%s: %s", words, output);
}

/* ---- clients that connect all the time ---- */

struct visitor {
    const char *method, *target, *body;
    pthread_t thread;
    volatile bool has_to_stop;
    volatile unsigned answered, failed;
    int failure; /* the last one, as curl_code */
};

static void *visit(void *context)
{
    struct visitor *visitor = context;
    while (!visitor->has_to_stop) {
        struct client *client = client_new(node.etcd_url, REQUEST_MS_MAX);
        struct answer answer = client_do(client, visitor->method, visitor->target, visitor->body,
                                         strlen(visitor->body), NULL);
        if (answer.status == 200) {
            visitor->answered++;
        } else {
            visitor->failed++;
            visitor->failure = answer.status ? answer.status : answer.curl_code;
        }
        client_free(client);
    }
    return NULL;
}

static void visitor_begin(struct visitor *visitor, const char *method, const char *target,
                          const char *body)
{
    *visitor = (struct visitor){.method = method, .target = target, .body = body};
    ck_assert_int_eq(pthread_create(&visitor->thread, NULL, visit, visitor), 0);
    NODE_WAIT(&node, visitor->answered > 0, REQUEST_MS_MAX);
}

/* Waits until the visitor was answered again. */
static void visitor_wait(const struct visitor *visitor)
{
    unsigned before = visitor->answered;
    NODE_WAIT(&node, visitor->answered > before + 1, REQUEST_MS_MAX);
}

static void visitor_end(struct visitor *visitor)
{
    visitor_wait(visitor);
    visitor->has_to_stop = true;
    ck_assert_int_eq(pthread_join(visitor->thread, NULL), 0);
}

/* ---- tests ---- */

START_TEST(test_etcdd_says_its_version_and_health)
{
    static const char version[] = "{\"etcdserver\":\"3.7.0\",\"etcdcluster\":\"3.7.0\"}";
    open_node(NULL);
    struct answer answer = ask(&node, "/version", NULL);
    ck_assert_int_eq(answer.status, 200);
    ck_assert_str_eq(answer.body, version);
    ck_assert_str_eq(answer.content_type, "application/json");
    answer = ask(&node, "/version", "{}"); /* as Patroni does */
    ck_assert_int_eq(answer.status, 200);
    ck_assert_str_eq(answer.body, version);
    NODE_WAIT(&node, ask(&node, "/health", NULL).status == 200, REQUEST_MS_MAX);
    ck_assert_str_eq(ask(&node, "/health", NULL).body, "{\"health\":\"true\"}");
    ck_assert_int_eq(ask(&node, "/kv/a", NULL).status, 404); /* that is the API of httpd */
    node_free(&node);
}
END_TEST

static size_t take(char *bytes, size_t size, size_t count, void *context)
{
    snprintf(context, sizeof(output), "%.*s", (int)(size * count), bytes);
    return size * count;
}

/* Clients of gRPC begin with HTTP/2, on the same port. */
START_TEST(test_etcdd_also_serves_http2)
{
    char url[128];
    long version = 0, status = 0;
    CURL *curl = curl_easy_init();
    open_node(NULL);
    snprintf(url, sizeof(url), "%s/version", node.etcd_url);
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, output);
    ck_assert_int_eq(curl_easy_perform(curl), CURLE_OK);
    curl_easy_getinfo(curl, CURLINFO_HTTP_VERSION, &version);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    ck_assert_int_eq(version, CURL_HTTP_VERSION_2_0);
    ck_assert_int_eq(status, 200);
    ck_assert_ptr_nonnull(strstr(output, "\"etcdserver\":\"3.7.0\""));
    curl_easy_cleanup(curl);
    node_free(&node);
}
END_TEST

/* It waits for a cluster that adds it. */
START_TEST(test_etcdd_without_a_leader_is_not_healthy)
{
    node_new_with(&node, &(struct node_options){.has_etcd = true, .more = "bootstrap: false\n"});
    node_launch(&node);
    NODE_WAIT(&node, ask(&node, "/version", NULL).status == 200, REQUEST_MS_MAX);
    struct answer answer = ask(&node, "/health", NULL);
    ck_assert_int_eq(answer.status, 503);
    ck_assert_str_eq(answer.body, "{\"health\":\"false\"}");
    ck_assert_int_eq(ask(&node, "/health?serializable=true", NULL).status, 200);
    node_free(&node);
}
END_TEST

START_TEST(test_etcdd_restart_and_reload_fail_no_request)
{
    struct visitor visitor;
    open_node("etcd_processes: 2\n");
    visitor_begin(&visitor, "GET", "/version", "");
    pid_t first = node_daemon_pid(&node, "etcdd"), second = node_daemon_pid(&node, "etcdd2");
    launch("restart etcdd");
    ck_assert_int_ne(node_daemon_pid(&node, "etcdd"), first);
    ck_assert_int_ne(node_daemon_pid(&node, "etcdd2"), second);
    pid_t httpd = node_daemon_pid(&node, "httpd");
    first = node_daemon_pid(&node, "etcdd");
    node_configure(&node, "etcd_processes: 2\nbarrier_timeout: 4s\n");
    launch("reload");
    ck_assert_ptr_nonnull(strstr(output, "barrier_timeout: applied"));
    ck_assert_int_ne(node_daemon_pid(&node, "etcdd"), first);
    ck_assert_int_ne(node_daemon_pid(&node, "httpd"), httpd);
    visitor_end(&visitor);
    ck_assert_msg(!visitor.failed, "%u failures, the last one %d", visitor.failed, visitor.failure);
    node_free(&node);
}
END_TEST

/* A request that the killed process was handling is lost, but no connection is refused. */
START_TEST(test_etcdd_returns_after_it_was_killed)
{
    struct visitor visitor;
    open_node(NULL);
    visitor_begin(&visitor, "GET", "/version", "");
    pid_t httpd = node_daemon_pid(&node, "httpd");
    node_kill_daemon(&node, "etcdd");
    visitor_end(&visitor);
    ck_assert_uint_le(visitor.failed, 1);
    ck_assert_int_ne(visitor.failure, CURLE_COULDNT_CONNECT);
    ck_assert_int_eq(node_daemon_pid(&node, "httpd"), httpd);
    node_free(&node);
}
END_TEST

/* The daemon itself needs the other two for its answers about keys, but not for these. */
START_TEST(test_etcdd_outlives_the_other_daemons)
{
    open_node(NULL);
    pid_t etcdd = node_daemon_pid(&node, "etcdd");
    node_kill_daemon(&node, "raftd");
    node_kill_daemon(&node, "storaged");
    node_kill_daemon(&node, "httpd");
    ck_assert_int_eq(ask(&node, "/version", NULL).status, 200);
    NODE_WAIT(&node, ask(&node, "/health", NULL).status == 200, REQUEST_MS_MAX);
    ck_assert_int_eq(node_daemon_pid(&node, "etcdd"), etcdd);
    node_free(&node);
}
END_TEST

/* They wait until the daemon is back. */
START_TEST(test_etcdd_reads_while_the_other_daemons_restart)
{
    struct visitor visitor;
    open_node(NULL);
    visitor_begin(&visitor, "POST", "/v3/kv/range", "{\"key\":\"YQ==\"}");
    node_kill_daemon(&node, "raftd");
    visitor_wait(&visitor);
    node_kill_daemon(&node, "storaged");
    visitor_end(&visitor);
    ck_assert_msg(!visitor.failed, "%u failures, the last one %d", visitor.failed, visitor.failure);
    node_free(&node);
}
END_TEST

static double figure(const char *name)
{
    struct client *client = client_new(node.url, REQUEST_MS_MAX);
    struct answer answer = client_do(client, "GET", "/metrics", NULL, 0, NULL);
    const char *line = answer.status == 200 ? strstr(answer.body, name) : NULL;
    double value = line ? strtod(line + strlen(name), NULL) : -1;
    client_free(client);
    return value;
}

START_TEST(test_etcdd_is_in_the_metrics_of_the_node)
{
    static const char up[] = "\nconure_daemon_up{daemon=\"etcdd\"} ";
    open_node(NULL);
    for (unsigned i = 0; i < 3; i++)
        ck_assert_int_eq(ask(&node, "/version", NULL).status, 200);
    ck_assert_double_eq(figure("\nconure_http_requests_total{daemon=\"etcdd\",path=\"/version\","
                               "method=\"GET\",code=\"200\"} "),
                        3);
    ck_assert_double_eq(figure(up), 1);
    ck_assert_double_gt(figure("\nconure_daemon_memory_bytes{daemon=\"etcdd\"} "), 1 << 20);
    launch("stop etcdd");
    ck_assert_double_eq(figure(up), 0);
    launch("start etcdd");
    NODE_WAIT(&node, figure(up) == 1, REQUEST_MS_MAX);
    node_free(&node);
}
END_TEST

START_TEST(test_etcdd_is_checked_by_the_doctor)
{
    open_node(NULL);
    launch("doctor");
    ck_assert_ptr_nonnull(strstr(output, "it serves clients"));
    launch("stop etcdd");
    ck_assert_int_eq(node_launch_command(&node, "doctor", output, sizeof(output)), 1);
    ck_assert_ptr_nonnull(strstr(output, "[-] clients      programs written for etcd cannot use"));
    ck_assert_ptr_nonnull(strstr(output, "etcdd of this node was stopped"));
    node_stop(&node);
    (void)node_launch_command(&node, "doctor", output, sizeof(output));
    ck_assert_ptr_nonnull(strstr(output, "[+] ports        etcd_addr 127.0.0.1:"));
    node_free(&node);
}
END_TEST

/* etcdd's own requests are forwarded to the leader. Those of httpd still depend on follower_mode. */
START_TEST(test_etcdd_does_not_change_the_redirects_of_httpd)
{
    static struct cluster cluster;
    cluster_make(&cluster,
                 &(struct cluster_options){.count = 2, .has_etcd = true, .more = CLUSTER_PATIENT});
    const struct node *follower = &cluster.nodes[cluster_follower(&cluster)];
    ck_assert_int_eq(ask(follower, "/health", NULL).status, 200);
    struct client *client = client_new(follower->url, REQUEST_MS_MAX);
    ck_assert_int_eq(client_do(client, "GET", "/kv?key=a", NULL, 0, NULL).status, 307);
    client_free(client);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_etcdd_does_not_exist_without_etcd_addr)
{
    node_new(&node, NULL);
    node_start(&node);
    ck_assert_int_eq(node_daemon_pid(&node, "etcdd"), 0);
    ck_assert_int_eq(node_launch_command(&node, "start etcdd", output, sizeof(output)), 1);
    ck_assert_ptr_nonnull(strstr(output, "etcd_addr is not set"));
    ck_assert_double_eq(figure("\nconure_daemon_up{daemon=\"etcdd\"} "), -1);
    ck_assert_int_eq(
        run_command(output, sizeof(output), "%s --config %s", binary("conure-etcdd"), node.config),
        2);
    ck_assert_str_eq(output, "conure-etcdd: etcd_addr is not set\n");
    node_free(&node);
}
END_TEST

UNIT_MAIN("etcdd", test_etcdd_says_its_version_and_health, test_etcdd_also_serves_http2,
          test_etcdd_without_a_leader_is_not_healthy, test_etcdd_restart_and_reload_fail_no_request,
          test_etcdd_returns_after_it_was_killed, test_etcdd_outlives_the_other_daemons,
          test_etcdd_reads_while_the_other_daemons_restart,
          test_etcdd_is_in_the_metrics_of_the_node, test_etcdd_is_checked_by_the_doctor,
          test_etcdd_does_not_change_the_redirects_of_httpd,
          test_etcdd_does_not_exist_without_etcd_addr)
