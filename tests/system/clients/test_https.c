/* HTTPS: clients can connect only with TLS 1.2 or later, certificates are replaced while clients
 * connect, and clients may need certificates, too. */
#include "tests/unit/unit.h"

#include "httpd/http/limits.h"
#include "tests/support/harness/certificates.h"
#include "tests/support/harness/disk.h"
#include "tests/support/harness/node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static struct node node;
static char output[16384];

#define TYPES(expected_code, ...)                                                                  \
    do {                                                                                           \
        int code_ = run_command(output, sizeof(output), __VA_ARGS__);                              \
        ck_assert_msg(code_ == (expected_code), "exit %d: %s", code_, output);                     \
    } while (0)

static void start(const char *more)
{
    char lines[512], folder[128];
    node_new(&node, NULL);
    snprintf(lines, sizeof(lines), "tls_cert: %s/tls/cert.pem\ntls_key: %s/tls/key.pem\n%s%s%s",
             node.folder, node.folder, more ? more : "", more ? node.folder : "",
             more ? "/tls/ca.pem\n" : "");
    snprintf(folder, sizeof(folder), "%s/tls", node.folder);
    certificates_make(folder);
    TYPES(0, "cd %s; cp first.pem cert.pem; cp first.key key.pem", folder);
    node_configure(&node, lines);
    node_launch(&node);
    NODE_WAIT(&node, node_log_count(&node, "daemon=launch event=ready", NULL, NULL) == 1, 20000);
}

static const char *curl(const char *more)
{
    static char command[512];
    snprintf(command, sizeof(command),
             "curl -sS --max-time 20 --retry 20 --retry-delay 1 --retry-all-errors --cacert "
             "%s/tls/ca.pem %s https://localhost:%u",
             node.folder, more, node.http_port);
    return command;
}

START_TEST(test_https_serves_curl_and_the_shell)
{
    start(NULL);
    TYPES(0, "%s/kv/a", curl("-f -X PUT -d value"));
    TYPES(0, "%s/kv/a", curl("-f"));
    ck_assert_str_eq(output, "value");
    TYPES(0, "%s --server https://localhost:%u --cacert %s/tls/ca.pem get a", binary("conure-repl"),
          node.http_port, node.folder);
    ck_assert_ptr_nonnull(strstr(output, "value"));
    TYPES(0, "%s/status", curl("-f"));
    ck_assert_ptr_nonnull(strstr(output, "\"leader_url\":\"https://"));
    node_free(&node);
}
END_TEST

/* The head must not wait for a body. test_channel checks that without measuring a time. */
START_TEST(test_https_answers_without_a_body_at_once)
{
    double total_s = 0;
    start(NULL);
    TYPES(0, "%s/kv/empty", curl("-f -X PUT -d ''"));
    TYPES(0, "%s/kv/empty#[1-20]", curl("-f -w '%{time_total}\\n'"));
    for (char *at = output, *line; (line = strsep(&at, "\n"));)
        total_s += strtod(line, NULL);
    TIMING_BOUND(total_s, <, 2);
    node_free(&node);
}
END_TEST

/* The server answers while the body still arrives. */
START_TEST(test_https_refuses_readably)
{
    start(NULL);
    node_expect_limits(&node, "request_size");
    TYPES(0, "head -c 3000000 /dev/zero | %s/kv/a",
          curl("-X PUT -H 'Transfer-Encoding: chunked' --data-binary @-"));
    ck_assert_ptr_nonnull(strstr(output, "the value is larger than the limit"));
    TYPES(35, "curl -sS --tls-max 1.1 --cacert %s/tls/ca.pem https://localhost:%u/livez",
          node.folder, node.http_port);
    ck_assert_int_ne(
        run_command(output, sizeof(output), "curl -sSf http://localhost:%u/livez", node.http_port),
        0);
    node_free(&node);
}
END_TEST

static void expect_name(const char *name)
{
    char expected[64];
    snprintf(expected, sizeof(expected), "CN=%s", name);
    TYPES(0,
          "openssl s_client -connect 127.0.0.1:%u < /dev/null 2>/dev/null | openssl x509 -noout "
          "-subject -nameopt RFC2253",
          node.http_port);
    ck_assert_msg(strstr(output, expected) != NULL, "%s instead of %s", output, expected);
}

/* The certificate is replaced first. Until the key follows, the node uses the previous pair. */
START_TEST(test_https_replaces_the_certificate_under_load)
{
    start(NULL);
    TYPES(0, "%s/readyz", curl("-f"));
    expect_name("first");
    TYPES(0,
          "cd %s/tls; (for i in $(seq 60); do curl -sSf -o /dev/null --cacert ca.pem "
          "https://localhost:%u/livez || echo failed; done > load 2>&1; touch done) & cd %s/tls; "
          "cp second.pem new; mv new cert.pem",
          node.folder, node.http_port, node.folder);
    expect_name("first");
    NODE_WAIT(&node, node_log_count(&node, "certificate_refused", "does not belong", NULL) >= 1,
              TIMING_PATIENCE_MS);
    TYPES(0, "cd %s/tls; cp second.key new; mv new key.pem", node.folder);
    expect_name("second");
    NODE_WAIT(&node, !run_command(output, sizeof(output), "test -e %s/tls/done", node.folder),
              20000);
    TYPES(0, "cat %s/tls/load", node.folder);
    ck_assert_str_eq(output, "");
    node_free(&node);
}
END_TEST

START_TEST(test_https_refuses_a_key_that_others_can_read)
{
    start(NULL);
    TYPES(0, "chmod 644 %s/tls/key.pem", node.folder);
    TYPES(0, "%s/readyz", curl("-f"));
    NODE_WAIT(&node, node_log_count(&node, "certificate_refused", "use chmod 600", NULL) == 1,
              TIMING_PATIENCE_MS);
    node_stop(&node);
    node_launch(&node);
    NODE_WAIT(&node, node_log_count(&node, "start_failed", "use chmod 600", NULL) > 0, 20000);
    node_free(&node);
}
END_TEST

/* The launcher has no certificate, so it can only end the handshake. */
START_TEST(test_https_without_a_certificate_refuses_at_once)
{
    start(NULL);
    TYPES(0, "%s/readyz", curl("-f"));
    TYPES(0, "echo damaged > %s/tls/cert.pem", node.folder);
    ck_assert_int_eq(node_launch_command(&node, "restart httpd", output, sizeof(output)), 1);
    TYPES(35, "curl -sS --max-time 20 --cacert %s/tls/ca.pem https://localhost:%u/livez",
          node.folder, node.http_port);
    TYPES(0, "curl -sS --max-time 20 http://localhost:%u/livez", node.http_port);
    ck_assert_ptr_nonnull(strstr(output, "httpd of this node cannot run"));
    TYPES(0, "cp %s/tls/first.pem %s/tls/cert.pem", node.folder, node.folder);
    TYPES(0, "%s/readyz", curl("-f")); /* httpd was started again */
    node_free(&node);
}
END_TEST

START_TEST(test_https_asks_clients_for_certificates)
{
    char more[256];
    start("tls_client_ca: ");
    snprintf(more, sizeof(more), "-f --cert %s/tls/client.pem --key %s/tls/client.key", node.folder,
             node.folder);
    TYPES(0, "%s/readyz", curl(more));
    TYPES(0, "curl -sS --cacert %s/tls/ca.pem https://localhost:%u/status", node.folder,
          node.http_port);
    ck_assert_ptr_nonnull(strstr(output, "only clients with a certificate of its authority"));
    ck_assert_ptr_nonnull(strstr(output, "no certificate; see deploy/docs/security.md#mtls"));
    /* Like a kubelet. The probes do not make the connection trusted. */
    TYPES(0,
          "curl -sSk --path-as-is -H 'Host: 10.1.2.3:8081' -o /dev/null "
          "-w '%%{http_code}/%%{num_connects} ' "
          "'https://localhost:%u/{livez,readyz?verbose,status,metrics,console/,livez/../status}'",
          node.http_port);
    ck_assert_str_eq(output, "200/1 200/0 403/0 403/0 403/0 403/0 ");
    node_free(&node);
}
END_TEST

/* Creates NAME.pem, with the chain of its signer, and NAME.key in tls/. */
static void make_certificate(const char *name, const char *signer, const char *purposes)
{
    TYPES(0,
          "cd %s/tls; n=%s s=%s p=%s; openssl req -x509 -newkey ec -pkeyopt "
          "ec_paramgen_curve:P-256 -nodes -keyout $n.key -out $n.pem -subj /CN=$n "
          "${s:+-CA $s.pem -CAkey $s.key} ${p:+-addext extendedKeyUsage=$p} && "
          "cat /dev/null ${s:+$s.pem} >> $n.pem",
          node.folder, name, signer, purposes);
}

/* At both addresses. An empty name stands for a client without a certificate. */
static void expect_client(const char *name, bool is_accepted)
{
    TYPES(0,
          "cd %s/tls; n=%s; curl -sS --max-time 20 -o response -o response -w '%%{http_code} ' "
          "--cacert ca.pem ${n:+--cert $n.pem --key $n.key} https://localhost:%u/status "
          "https://localhost:%u/version",
          node.folder, name, node.http_port, node.etcd_port);
    ck_assert_msg(!strcmp(output, is_accepted ? "200 200 " : "403 403 "), "%s: %s", name, output);
}

/* tls_client_ca is in a folder of its own, which the sandbox must allow. */
static void start_with_client_ca(void)
{
    char lines[1024], folder[128];
    node_new_with(&node, &(struct node_options){.has_etcd = true});
    snprintf(folder, sizeof(folder), "%s/tls", node.folder);
    certificates_make(folder);
    TYPES(0, "cd %s; mkdir clients; cp tls/ca.pem clients", node.folder);
    snprintf(lines, sizeof(lines),
             "tls_cert: %s/first.pem\ntls_key: %s/first.key\ntls_client_ca: %s/clients/ca.pem\n",
             folder, folder, node.folder);
    node_configure(&node, lines);
    node_launch(&node);
    NODE_WAIT(&node, node_log_count(&node, "daemon=launch event=ready", NULL, NULL) == 1, 20000);
}

static void set_client_ca(const char *files)
{
    TYPES(0, "cd %s/tls; cat %s > new && mv new ../clients/ca.pem", node.folder, files);
}

START_TEST(test_https_checks_the_purpose_of_client_certificates)
{
    static const struct {
        const char *name, *signer, *purposes;
        bool is_accepted;
    } rows[] = {
        {"unlimited", "ca", "", true},
        {"user", "ca", "clientAuth", true},
        {"both", "ca", "serverAuth,clientAuth", true},
        {"server", "ca", "serverAuth", false},
        {"mail", "ca", "emailProtection", false},
        {"below_both", "both", "clientAuth", true},
        {"below_server", "server", "clientAuth", false},
    };
    start_with_client_ca();
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        make_certificate(rows[i].name, rows[i].signer, rows[i].purposes);
        expect_client(rows[i].name, rows[i].is_accepted);
    }
    make_certificate("self_signed", "", "serverAuth");
    set_client_ca("self_signed.pem");
    expect_client("self_signed", false);
    node_free(&node);
}
END_TEST

START_TEST(test_https_replaces_the_client_ca)
{
    start_with_client_ca();
    make_certificate("ca2", "", "");
    make_certificate("client2", "ca2", "");
    expect_client("client2", false);
    set_client_ca("ca.pem ca2.pem");
    expect_client("client", true);
    expect_client("client2", true);
    /* An invalid pair does not keep an authority trusted. */
    TYPES(0, "cd %s/tls; cp second.pem first.pem", node.folder);
    set_client_ca("ca2.pem");
    expect_client("client", false);
    expect_client("client2", true);
    /* A file without a certificate changes nothing, and does not hold back a new pair. */
    for (unsigned i = 0; i < 2; i++) {
        set_client_ca(i ? "/dev/null" : "names");
        expect_client("", false);
        expect_client("client2", true);
    }
    NODE_WAIT(&node, node_log_count(&node, "certificate_refused", "clients/ca.pem", NULL) >= 1,
              TIMING_PATIENCE_MS);
    TYPES(0, "cd %s/tls; cp second.key first.key", node.folder);
    expect_name("second");
    node_stop(&node);
    node_launch(&node);
    NODE_WAIT(&node, node_log_count(&node, "start_failed", "clients/ca.pem", NULL) > 0, 20000);
    node_free(&node);
}
END_TEST

/* Creates NAME.key and NAME.pem in tls/, which ca.pem has signed and which may sign others. */
static void make_expiring(const char *name, unsigned days)
{
    TYPES(0,
          "cd %s/tls; n=%s; cp client.key $n.key; openssl req -new -key $n.key -subj /CN=$n "
          "-addext basicConstraints=critical,CA:TRUE | openssl x509 -req -copy_extensions copy "
          "-CA ca.pem -CAkey ca.key -days %u -out $n.pem",
          node.folder, name, days);
}

START_TEST(test_https_logs_why_a_client_is_refused)
{
    static const char *const causes[] = {"missing", "unknown_ca", "wrong_purpose", "expired"};
    start_with_client_ca();
    make_certificate("unknown_ca", "", "");
    make_certificate("wrong_purpose", "ca", "serverAuth");
    make_expiring("expired", 0);
    time_t signed_s = time(NULL);
    NODE_WAIT(&node, time(NULL) > signed_s, 20000);
    expect_client("client", true);
    ck_assert_uint_eq(node_log_count(&node, "client_certificate_refused", NULL, NULL), 0);
    for (unsigned i = 0; i < sizeof(causes) / sizeof(*causes); i++) {
        const char *name = i ? causes[i] : "";
        uint64_t began_ms = now_ms();
        char fields[128];
        snprintf(fields, sizeof(fields),
                 "client_certificate_refused cause=%s address=127.0.0.1 name=\"%s\"", causes[i],
                 name);
        for (unsigned k = 0; k < 3; k++)
            expect_client(name, false);
        NODE_WAIT(&node, node_log_count(&node, "daemon=httpd", fields, NULL), 20000);
        NODE_WAIT(&node, node_log_count(&node, "daemon=etcdd", fields, NULL), 20000);
        ck_assert_uint_le(node_log_count(&node, fields, NULL, NULL),
                          2 * (1 + (now_ms() - began_ms) / HTTPD_OVERRUN_LOG_MS));
    }
    node_free(&node);
}
END_TEST

/* The metric, /readyz, the log and the doctor report NAME.pem, which is a part of `file`. */
static void expect_expiry(const char *name, const char *file)
{
    char more[256], text[256];
    snprintf(more, sizeof(more), "--cert %s/tls/client.pem --key %s/tls/client.key", node.folder,
             node.folder);
    TYPES(0,
          "%s/metrics | grep -x \"conure_certificate_expires_timestamp_seconds $(date +%%s -d "
          "\"$(openssl x509 -in %s/tls/%s.pem -noout -enddate | cut -d= -f2)\")\"",
          curl(more), node.folder, name);
    TYPES(0, "%s/readyz?verbose | grep 'certificate: it expires in'", curl(more));
    snprintf(text, sizeof(text), "%s subject=\"CN=%s\"", file, name);
    NODE_WAIT(&node, node_log_count(&node, "certificate_expires", text, NULL), 20000);
    ck_assert_int_eq(node_launch_command(&node, "doctor", output, sizeof(output)), 1);
    snprintf(text, sizeof(text), "\"CN=%s\" in %s/%s expires", name, node.folder, file);
    ck_assert_msg(strstr(output, text) != NULL, "%s", output);
}

START_TEST(test_https_warns_of_every_certificate_that_expires)
{
    start_with_client_ca();
    ck_assert_uint_eq(node_log_count(&node, "certificate_expires", NULL, NULL), 0);
    make_expiring("middle", 5);
    TYPES(0,
          "cd %s/tls; openssl x509 -req -in first.csr -CA middle.pem -CAkey middle.key -extfile "
          "names "
          "-out new && cat middle.pem >> new && mv new first.pem",
          node.folder);
    expect_expiry("middle", "tls/first.pem");
    make_expiring("ca2", 2);
    set_client_ca("ca.pem ca2.pem");
    expect_expiry("ca2", "clients/ca.pem");
    set_client_ca("ca.pem");
    expect_expiry("middle", "tls/first.pem");
    node_free(&node);
}
END_TEST

/* A node with the first one as its seed. */
struct second {
    const char *certificate, *authority; /* files in tls/, without .pem */
    bool needs_certificates;
    const char *refusal;
};

static void start_second(struct node *other, const struct second *second)
{
    char more[1024], client_ca[256] = "";
    node_new_with(other, &(struct node_options){.id = "node2"});
    if (second->needs_certificates)
        snprintf(client_ca, sizeof(client_ca), "tls_client_ca: %s/tls/ca.pem\n", node.folder);
    snprintf(more, sizeof(more),
             "tls_cert: %s/tls/%s.pem\ntls_key: %s/tls/%s.key\ntls_ca: %s/tls/%s.pem\n%s"
             "seeds: [\"https://localhost:%u\"]\n",
             node.folder, second->certificate, node.folder, second->certificate, node.folder,
             second->authority, client_ca, node.http_port);
    node_configure(other, more);
    node_launch(other);
}

START_TEST(test_https_seeds_get_the_certificate_of_the_node)
{
    static const struct second
        good = {"second", "ca", true, NULL},
        refused[] = {
            {"second", "ca", false, "set tls_client_ca, tls_cert and tls_key on all nodes"},
            {"stranger", "ca", true, "have not signed the tls_cert of this node"},
            {"server", "ca", true, "lacks the extended key usage clientAuth"},
            {"second", "stranger", true, "cannot be asked: SSL peer certificate"},
        };
    struct node other;
    char more[256];
    start("tls_client_ca: ");
    snprintf(more, sizeof(more), "-f --cert %s/tls/client.pem --key %s/tls/client.key", node.folder,
             node.folder);
    TYPES(0, "%s/readyz", curl(more));
    TYPES(0,
          "cd %s/tls && openssl req -x509 -newkey rsa:2048 -nodes -keyout stranger.key -out "
          "stranger.pem -subj /CN=stranger",
          node.folder);
    make_certificate("server", "ca", "serverAuth");
    for (unsigned i = 0; i < sizeof(refused) / sizeof(*refused); i++) {
        start_second(&other, &refused[i]);
        NODE_WAIT(&other,
                  node_log_count(&other, "event=seeds_wrong", refused[i].refusal, NULL) == 1,
                  20000);
        node_free(&other);
    }
    start_second(&other, &good);
    NODE_WAIT(&other,
              !run_command(output, sizeof(output), "%s/raft/config | grep node2", curl(more)),
              20000);
    node_free(&other);
    node_free(&node);
}
END_TEST

START_TEST(test_https_replaces_the_ca_of_seeds)
{
    struct node other;
    start(NULL);
    make_certificate("seeds", "", "");
    start_second(&other, &(struct second){"second", "seeds", false, NULL});
    NODE_WAIT(&other, node_log_count(&other, "event=seeds_wrong", "SSL peer", NULL) == 1, 20000);
    TYPES(0, "cd %s/tls; cp ca.pem new; mv new seeds.pem", node.folder);
    NODE_WAIT(&other,
              !run_command(output, sizeof(output), "%s/raft/config | grep node2", curl("-f")),
              20000);
    node_free(&other);
    node_free(&node);
}
END_TEST

/* In a mount namespace of this test, the CA of the node is the only one of the system. */
START_TEST(test_https_given_ca_replaces_those_of_the_system)
{
    struct node other;
    if (!disk_mount("/etc/ssl/certs", "tmpfs", 1))
        return;
    start(NULL);
    make_certificate("stranger", "", "");
    TYPES(0, "cd /etc/ssl/certs && cp %s/tls/ca.pem ca-certificates.crt && openssl rehash .",
          node.folder);
    TYPES(0, "%s/kv/a", curl("-f -X PUT -d value"));
    TYPES(0, "%s --server https://localhost:%u get a", binary("conure-repl"), node.http_port);
    TYPES(0, "! %s --server https://localhost:%u --cacert %s/tls/stranger.pem get a",
          binary("conure-repl"), node.http_port, node.folder);
    ck_assert_msg(strstr(output, "certificate") != NULL, "%s", output);
    start_second(&other, &(struct second){"second", "stranger", false, NULL});
    NODE_WAIT(&other, node_log_count(&other, "event=seeds_wrong", "SSL peer", NULL) == 1, 20000);
    node_free(&other);
    node_free(&node);
    disk_unmount("/etc/ssl/certs");
}
END_TEST

UNIT_MAIN("https", test_https_serves_curl_and_the_shell, test_https_refuses_readably,
          test_https_answers_without_a_body_at_once, test_https_replaces_the_certificate_under_load,
          test_https_refuses_a_key_that_others_can_read,
          test_https_without_a_certificate_refuses_at_once,
          test_https_seeds_get_the_certificate_of_the_node,
          test_https_asks_clients_for_certificates, test_https_logs_why_a_client_is_refused,
          test_https_warns_of_every_certificate_that_expires,
          test_https_checks_the_purpose_of_client_certificates, test_https_replaces_the_client_ca,
          test_https_replaces_the_ca_of_seeds, test_https_given_ca_replaces_those_of_the_system)
