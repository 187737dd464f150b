/* A node behind nginx, which caches and compresses answers: clients see each write at once, events arrive
 * without delay, and conditions work. Skipped if nginx is not installed. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/node.h"
#include "tests/support/harness/raw.h"

#include "tests/support/lib/ports.h"

#include <arpa/inet.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static struct node node, proxy; /* of `proxy`, only the port and the URL are used */
static pid_t nginx;

/* With the defaults of nginx, except for what a cache needs. */
static const char configuration[] =
    "daemon off;\n%4$spid %1$s/nginx.pid;\nerror_log %1$s/nginx.log;\nevents {}\n"
    "http {\n"
    "  access_log off;\n"
    "  client_body_temp_path %1$s/body;\n"
    "  proxy_temp_path %1$s/proxy;\n"
    "  fastcgi_temp_path cgi;\n  uwsgi_temp_path cgi;\n  scgi_temp_path cgi;\n"
    "  proxy_cache_path %1$s/cache keys_zone=cache:1m;\n"
    "  gzip on;\n  gzip_types application/octet-stream;\n  gzip_min_length 1;\n  gzip_proxied "
    "any;\n"
    "  server {\n"
    "    listen 127.0.0.1:%2$u;\n"
    "    location / {\n"
    "      proxy_pass http://127.0.0.1:%3$u;\n"
    "      proxy_cache cache;\n"
    "      proxy_cache_valid any 10m;\n"
    "    }\n"
    "    location /kv/passed/ {\n"
    "      proxy_pass http://127.0.0.1:%3$u;\n"
    "    }\n  }\n}\n";

static void write_configuration(const char *path)
{
    FILE *file = fopen(path, "we");
    ck_assert_ptr_nonnull(file);
    fprintf(file, configuration, node.folder, (unsigned)proxy.http_port, (unsigned)node.http_port,
            geteuid() ? "" : "user root;\n"); /* another user cannot open the folder */
    ck_assert_int_eq(fclose(file), 0);
}

static bool is_listening(void)
{
    struct client *client = client_new(proxy.url, 1000);
    int status = client_do(client, "GET", "/livez", NULL, 0, NULL).status;
    client_free(client);
    return status == 200;
}

static bool begin(void)
{
    char path[128], output[256];
    if (run_command(output, sizeof(output), "nginx -v")) {
        printf("skipped: nginx is not installed\n");
        return false;
    }
    node_new(&node, NULL);
    node_start(&node);
    proxy.http_port = free_port();
    snprintf(proxy.url, sizeof(proxy.url), "http://127.0.0.1:%u", (unsigned)proxy.http_port);
    snprintf(path, sizeof(path), "%s/nginx.conf", node.folder);
    write_configuration(path);
    nginx = fork();
    if (nginx == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
        (void)execlp("nginx", "nginx", "-p", node.folder, "-c", path, "-e", "stderr", (char *)NULL);
        _exit(127);
    }
    NODE_WAIT(&node, is_listening(), 10000);
    return true;
}

static void end(void)
{
    ck_assert_int_eq(kill(nginx, SIGTERM), 0);
    ck_assert_int_eq(waitpid(nginx, NULL, 0), nginx);
    node_free(&node);
}

START_TEST(test_proxy_never_returns_an_old_value)
{
    if (!begin())
        return;
    struct client *direct = client_new(node.url, 10000), *via = client_new(proxy.url, 10000);
    ck_assert_int_eq(client_do(via, "GET", "/kv/a", NULL, 0, NULL).status, 404);
    for (unsigned i = 0; i < 3; i++) {
        char value[8];
        snprintf(value, sizeof(value), "v%u", i);
        ck_assert_int_eq(client_do(direct, "PUT", "/kv/a", value, 2, NULL).status, 200);
        ck_assert_str_eq(client_do(via, "GET", "/kv/a", NULL, 0, NULL).body, value);
        ck_assert_ptr_nonnull(
            strstr(client_do(via, "GET", "/kv?prefix=a", NULL, 0, NULL).body, value));
    }
    client_free(direct);
    client_free(via);
    end();
}
END_TEST

/* nginx makes the tag weak when it compresses the value. A cache of nginx keeps If-None-Match for itself. */
START_TEST(test_proxy_tags_work_in_conditions)
{
    if (!begin())
        return;
    char condition[64];
    struct client *via = client_new(proxy.url, 10000);
    ck_assert_int_eq(client_do(via, "PUT", "/kv/passed/a", "value", 5, NULL).status, 200);
    struct answer answer = client_do(via, "GET", "/kv/passed/a", NULL, 0, "Accept-Encoding: gzip");
    ck_assert_msg(!strncmp(answer.etag, "W/\"", 3), "%s", answer.etag);
    snprintf(condition, sizeof(condition), "If-None-Match: %s", answer.etag);
    ck_assert_int_eq(client_do(via, "GET", "/kv/passed/a", NULL, 0, condition).status, 304);
    snprintf(condition, sizeof(condition), "If-Match: %s", answer.etag);
    ck_assert_int_eq(client_do(via, "PUT", "/kv/passed/a", "next", 4, condition).status, 200);
    ck_assert_int_eq(client_do(via, "PUT", "/kv/passed/a", "late", 4, condition).status, 412);
    client_free(via);
    end();
}
END_TEST

START_TEST(test_proxy_passes_events_on_at_once)
{
    if (!begin())
        return;
    char text[4096] = "";
    size_t length = 0;
    struct client *direct = client_new(node.url, 10000);
    int watch = raw_connect(&proxy, 0);
    raw_send(watch, "GET /watch?key=a HTTP/1.1\r\nHost: localhost\r\n\r\n");
    for (unsigned i = 0; i < 3; i++) {
        char value[8], expected[32];
        snprintf(value, sizeof(value), "v%u", i);
        snprintf(expected, sizeof(expected), "\"value\":\"%s\"", value);
        while (i == 0 && !strstr(text, "\n\n")) { /* it has begun */
            ssize_t got = recv(watch, text + length, sizeof(text) - 1 - length, 0);
            ck_assert_msg(got > 0, "no headers: %s", text);
            length += (size_t)got;
        }
        ck_assert_int_eq(client_do(direct, "PUT", "/kv/a", value, 2, NULL).status, 200);
        while (!strstr(text, expected)) {
            ssize_t got = recv(watch, text + length, sizeof(text) - 1 - length, 0);
            ck_assert_msg(got > 0, "no event for %s: %s", value, text);
            length += (size_t)got;
        }
    }
    close(watch);
    client_free(direct);
    end();
}
END_TEST

UNIT_MAIN("proxy", test_proxy_never_returns_an_old_value, test_proxy_tags_work_in_conditions,
          test_proxy_passes_events_on_at_once)
