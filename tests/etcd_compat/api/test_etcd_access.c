/* What etcdctl may do with a password, with a certificate, and without either. */
#include "tests/unit/unit.h"

#include "tests/support/harness/certificates.h"
#include "tests/support/harness/node.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static struct node node;
static char output[16384];
static char flags[512]; /* of etcdctl: where the node is */

/* Returns the token, "conure_ID_SECRET". */
static const char *create_token(const char *id, const char *rights)
{
    static char token[256];
    int code = run_command(output, sizeof(output), "%s --data-dir %s token create %s %s",
                           binary("conure-repl"), node.data, id, rights);
    ck_assert_msg(code == 0, "%s", output);
    output[strcspn(output, "\n")] = '\0';
    snprintf(token, sizeof(token), "%.200s", output);
    return token;
}

/* The flag with which its owner logs in. */
static void read_login(const char *id, const char *token, char login[256])
{
    snprintf(login, 256, "--user '%s:%.43s'", id, token + strlen("conure__") + strlen(id));
}

/* One command of etcdctl, and a part of what it says. */
struct row {
    const char *words, *expected;
};

static void try_rows(const char *login, const struct row *rows, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        int code = run_command(output, sizeof(output), "ETCDCTL_API=3 timeout 30 etcdctl %s %s %s",
                               flags, login, rows[i].words);
        ck_assert_msg(code != 124 && strstr(output, rows[i].expected), "%s: exit %d: %s",
                      rows[i].words, code, output);
    }
}
#define TRY(login, ...)                                                                            \
    try_rows(login, (const struct row[]){__VA_ARGS__},                                             \
             sizeof((const struct row[]){__VA_ARGS__}) / sizeof(struct row))

/* A transaction with one comparison that writes app/c, or else does something else. */
#define TXN(comparison, otherwise)                                                                 \
    "txn 2>&1 <<END\n" comparison "\n\nput app/c 3\n\n" otherwise "\n\nEND\n"

static void start(const char *more)
{
    node_new_with(&node, &(struct node_options){.has_etcd = true, .more = more});
    node_start(&node);
    snprintf(flags, sizeof(flags), "--endpoints %s", node.etcd_url);
}

START_TEST(test_etcd_access_with_a_password)
{
    char login[256];
    start(NULL);
    TRY("--user nobody:needed", {"put app/a 1", "OK"}); /* as etcd without users */
    TRY("", {"role add x", "Role x created"}, {"auth enable", "root user does not exist"});
    read_login("ci", create_token("ci", "--read app/ --write app/"), login);
    TRY("", {"get app/a", "etcdserver: user name is empty"});
    TRY("--user ci:wrong",
        {"get app/a", "etcdserver: authentication failed, invalid user ID or password"});
    TRY(login, {"put app/b 2", "OK"}, {"get --prefix app/", "app/a\n1\napp/b\n2\n"},
        {"put b 2", "etcdserver: permission denied"},
        {"get --prefix app", "etcdserver: permission denied"},
        {"del --prefix app", "etcdserver: permission denied"},
        {"get --from-key app/", "etcdserver: permission denied"},
        {"watch b", "etcdserver: permission denied"},
        {"move-leader 1", "etcdserver: permission denied"},
        {TXN("mod(\"app/a\") > \"0\"", ""), "SUCCESS\n\nOK"},
        {TXN("mod(\"app/a\") > \"0\"", "get b"), "etcdserver: permission denied"},
        {TXN("mod(\"b\") > \"0\"", ""), "etcdserver: permission denied"},
        {"user list", "etcdserver: permission denied"});
    node_free(&node);
}
END_TEST

/* The status of a request with this token on a new connection, which any process may accept. */
static int status_with(const char *token)
{
    ck_assert_int_eq(run_command(output, sizeof(output),
                                 "curl -s -o %s/answer -w '%%{http_code}' %s/v3/kv/range "
                                 "-H 'Authorization: %s' -d '{\"key\":\"YQ==\"}'",
                                 node.folder, node.etcd_url, token),
                     0);
    return atoi(output);
}

START_TEST(test_etcd_access_ends_with_the_token)
{
    char login[256], token[256];
    start("etcd_processes: 3\n");
    (void)create_token("admin", "--all");
    snprintf(token, sizeof(token), "%s", create_token("ci", "--read '' --write ''"));
    read_login("ci", token, login);
    ck_assert_int_eq(run_command(output, sizeof(output),
                                 "(ETCDCTL_API=3 timeout 60 etcdctl %s %s watch a > %s/watch 2>&1; "
                                 "echo ended >> %s/watch) > /dev/null 2>&1 &",
                                 flags, login, node.folder, node.folder),
                     0);
    for (bool is_watched = false; !is_watched;) {
        TRY(login, {"put a 1", "OK"});
        is_watched = !run_command(output, sizeof(output), "grep -q PUT %s/watch", node.folder);
    }
    ck_assert_int_eq(status_with(token), 200);
    ck_assert_int_eq(run_command(output, sizeof(output), "%s --data-dir %s token delete ci",
                                 binary("conure-repl"), node.data),
                     0);
    for (unsigned i = 0; i < 12; i++)
        ck_assert_int_eq(status_with(token), 401);
    NODE_WAIT(&node, !run_command(output, sizeof(output), "grep ended %s/watch", node.folder),
              20000);
    TRY(login, {"get a", "invalid user ID or password"});
    node_free(&node);
}
END_TEST

START_TEST(test_etcd_access_with_a_certificate)
{
    char lines[1024], folder[128], login[256];
    node_new_with(&node, &(struct node_options){.has_etcd = true});
    snprintf(folder, sizeof(folder), "%s/tls", node.folder);
    certificates_make(folder);
    snprintf(lines, sizeof(lines),
             "tls_cert: %s/first.pem\ntls_key: %s/first.key\ntls_client_ca: %s/ca.pem\n", folder,
             folder, folder);
    node_configure(&node, lines);
    node_launch(&node);
    NODE_WAIT(&node, node_log_count(&node, "daemon=launch event=ready", NULL, NULL) == 1, 20000);
    read_login("other", create_token("other", "--read b"), login);
    snprintf(flags, sizeof(flags),
             "--endpoints https://localhost:%u --cacert %s/ca.pem --cert %s/client.pem --key "
             "%s/client.key",
             node.etcd_port, folder, folder, folder);
    TRY("", {"put app/a 1", "etcdserver: user name is empty"});
    (void)create_token("client", "--read app/ --write app/");
    TRY("", {"put app/a 1", "OK"}, {"get app/a", "app/a\n1\n"},
        {"put b 1", "etcdserver: permission denied"});
    TRY(login, {"get app/a", "etcdserver: permission denied"}); /* a password counts more */
    /* A browser would also send the certificate for a hostile page, with either protocol. */
    for (unsigned version = 1; version <= 2; version++) {
        ck_assert_int_eq(run_command(output, sizeof(output),
                                     "cd %s; for origin in https://evil.example "
                                     "https://localhost:%u; do curl -s -o answer -w "
                                     "'%%{http_version} %%{http_code},' --http%s --cacert ca.pem "
                                     "--cert client.pem --key client.key -H \"Origin: $origin\" "
                                     "https://localhost:%u/v3/kv/put -d '{\"key\":\"YXBwL2E=\"}'; "
                                     "done",
                                     folder, node.etcd_port, version == 1 ? "1.1" : "2",
                                     node.etcd_port),
                         0);
        ck_assert_str_eq(output, version == 1 ? "1.1 403,1.1 200," : "2 403,2 200,");
    }
    /* It says nothing to httpd. */
    ck_assert_int_eq(run_command(output, sizeof(output),
                                 "cd %s; curl -s -o answer -w '%%{http_code}' --cacert ca.pem "
                                 "--cert client.pem --key client.key https://localhost:%u/kv/app/a",
                                 folder, node.http_port),
                     0);
    ck_assert_str_eq(output, "401");
    node_free(&node);
}
END_TEST

UNIT_MAIN("etcd_access", test_etcd_access_with_a_password, test_etcd_access_ends_with_the_token,
          test_etcd_access_with_a_certificate)
