/* `conure-launch doctor` finds each problem and says what to do. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/cluster.h"
#include "tests/support/harness/raw.h"
#include "tests/support/harness/wall_clock.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

static char output[8192];

static void expect(const struct node *node, int code, const char *text)
{
    int exit_code = node_launch_command(node, "doctor", output, sizeof(output));
    ck_assert_msg(exit_code == code && strstr(output, text), "exit %d, expected %s: %s", exit_code,
                  text, output);
}

START_TEST(test_doctor_checks_a_stopped_node)
{
    struct node node, other;
    char more[256];
    node_new(&node, NULL);
    expect(&node, 0, "it contains no data yet");
    snprintf(more, sizeof(more), "cd '%s' && mkdir -p data/run data/restoring", node.folder);
    ck_assert_int_eq(run_command(output, sizeof(output), "%s", more), 0);
    expect(&node, 1, "was interrupted: run it again");
    ck_assert_int_eq(run_command(output, sizeof(output), "rm -r '%s'", node.data), 0);
    snprintf(more, sizeof(more), "seeds: [\"%s\"]\n", node.url);
    node_configure(&node, more);
    node_start(&node);
    expect(&node, 0, "it serves clients");
    expect(&node, 0, "this node is the only member");
    node_new_with(&other, &(struct node_options){.http_port = node.http_port});
    expect(&other, 1, "another program uses http_addr");
    node_free(&other);
    node_stop(&node);
    expect(&node, 1, "clean (0 findings)");
    expect(&node, 1, "[-] node         it does not run");
    expect(&node, 1, "[+] members      not known"); /* the only seed is this node */
    snprintf(more, sizeof(more), "cluster_key_file: %s\n", node.config);
    node_configure(&node, more);
    expect(&node, 1, "[-] key");
    ck_assert_ptr_nonnull(strstr(output, "See deploy/docs/security.md#peer-encryption"));
    node_configure(&node, "tls_cert: /none\ntls_key: /none\n");
    expect(&node, 1, "[-] certificate  tls_cert /none does not exist");
    node_configure(&node, "http_addr_: x\n");
    expect(&node, 2, "did you mean \"http_addr\"?");
    node_configure(&node, NULL);
    snprintf(more, sizeof(more), "%s/store/conure.db", node.data);
    int fd = open(more, O_WRONLY | O_CLOEXEC);
    ck_assert(fd >= 0 && pwrite(fd, "damaged", 7, 5 * 4096) == 7 &&
              pwrite(fd, "damaged", 7, 100) == 7 && pwrite(fd, "damaged", 7, 4096 + 100) == 7);
    close(fd);
    expect(&node, 1, "[-] store");
    node_free(&node);
}
END_TEST

START_TEST(test_doctor_checks_the_members)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 2});
    expect(&cluster.nodes[0], 0, "node2 answers");
    node_kill_all(&cluster.nodes[1]);
    CLUSTER_WAIT(&cluster, !cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    expect(&cluster.nodes[0], 1,
           "[-] node         leader: this node reaches no leader: 1 of 2 members");
    ck_assert_ptr_null(
        strstr(output, "start the other members")); /* the node has said it already */
    expect(&cluster.nodes[0], 1, "node2 does not run at ");
    wall_clock_prepare();
    node_start(&cluster.nodes[1]);
    wall_clock_spare_others(); /* otherwise, the doctor could have the same wrong time */
    wall_clock_change();
    expect(&cluster.nodes[0], 1, "the clock of this machine is ");
    cluster_free(&cluster);
}
END_TEST

/* The history, from which clients also watch, contains only the change that this function makes. */
static void expect_no_change(const struct node *node)
{
    (void)run_command(output, sizeof(output),
                      "curl -s -X PUT '%s/kv/last?value=1'; curl -s '%s/kv?prefix='; "
                      "curl -sN --max-time 1 '%s/watch?prefix=&from=1' | grep -E 'event|data'",
                      node->url, node->url, node->url);
    ck_assert_msg(strstr(output, "{\"count\":1,") != NULL, "%s", output);
    const char *event = strstr(output, "event: put\ndata: {\"key\":\"last\"");
    ck_assert_msg(event && event == strstr(output, "event: ") && !strstr(event + 1, "event: "),
                  "%s", output);
}

START_TEST(test_doctor_stores_and_reads_without_traces)
{
    struct node node;
    node_new(&node, "key_bytes_max: 5\n");
    node_start(&node);
    expect(&node, 0, "it serves clients: a write took");
    expect_no_change(&node);
    node_configure(&node, "key_bytes_max: 5\nhttp_hosts: [kv.example.com]\n");
    expect(&node, 1, "clients cannot use the name kv.example.com of http_hosts");
    ck_assert_int_eq(node_launch_command(&node, "reload", output, sizeof(output)), 0);
    expect(&node, 0, "it serves clients: a write took");
    /* With tokens, it uses the socket in the data directory, so the node does not log a refusal. */
    ck_assert_int_eq(run_command(output, sizeof(output), "%s --data-dir %s token create a --all",
                                 binary("conure-repl"), node.data),
                     0);
    unsigned refusals = node_log_count(&node, "event=audit", "status=4", NULL);
    expect(&node, 0, "it serves clients that have a token: a write took");
    ck_assert_uint_eq(node_log_count(&node, "event=audit", "status=4", NULL), refusals);
    node_free(&node);
}
END_TEST

START_TEST(test_doctor_uses_https)
{
    struct node node;
    char lines[512];
    node_new(&node, NULL);
    int code = run_command(output, sizeof(output),
                           "cd %s && mkdir tls && openssl req -x509 -newkey ec -pkeyopt "
                           "ec_paramgen_curve:P-256 -nodes -keyout tls/key.pem -out tls/cert.pem "
                           "-days 30 -subj /CN=kv.example.com",
                           node.folder);
    ck_assert_msg(code == 0, "%s", output);
    int length =
        snprintf(lines, sizeof(lines), "tls_cert: %s/tls/cert.pem\ntls_key: %s/tls/key.pem\n",
                 node.folder, node.folder);
    node_configure(&node, lines);
    node_launch(&node);
    NODE_WAIT(&node, node_log_count(&node, "daemon=launch event=ready", NULL, NULL) == 1, 20000);
    expect(&node, 0, "it serves clients: a write took");
    node_stop(&node);
    snprintf(lines + length, sizeof(lines) - (size_t)length, "tls_client_ca: %s/tls/cert.pem\n",
             node.folder);
    node_configure(&node, lines);
    node_launch(&node);
    NODE_WAIT(&node, node_log_count(&node, "daemon=launch event=ready", NULL, NULL) == 2, 20000);
    expect(&node, 0, "it serves clients: a write took"); /* with the certificate of the node */
    node_stop(&node);
    code = run_command(output, sizeof(output),
                       "cd %s/tls && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 "
                       "-nodes -keyout other.key -out other.pem -days 30 -subj /CN=clients",
                       node.folder);
    ck_assert_msg(code == 0, "%s", output);
    snprintf(lines + length, sizeof(lines) - (size_t)length, "tls_client_ca: %s/tls/other.pem\n",
             node.folder);
    node_configure(&node, lines);
    node_launch(&node);
    NODE_WAIT(&node, node_log_count(&node, "daemon=launch event=ready", NULL, NULL) == 3, 20000);
    expect(&node, 0, "it serves clients that have a certificate: a write took");
    node_free(&node);
}
END_TEST

START_TEST(test_doctor_reports_a_full_disk)
{
    struct node node;
    node_new(&node, NULL);
    node_expect_limits(&node, "disk_space");
    (void)mkdir(node.data, 0700);
    if (unshare(CLONE_NEWNS) || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
        mount("tmpfs", node.data, "tmpfs", 0, "mode=0700,size=192m")) {
        printf("skipped: cannot mount a tmpfs: %s\n", strerror(errno));
        node_free(&node);
        return;
    }
    node_start(&node);
    (void)run_command(output, sizeof(output), "cat /dev/zero > %s/filler", node.data);
    NODE_WAIT(&node, node_log_count(&node, "event=disk_full", NULL, NULL) > 0, 20000);
    expect(&node, 1, "clients cannot store: 503, ");
    ck_assert_ptr_null(strstr(output, "clients cannot read"));
    node_stop(&node);
    ck_assert_int_eq(umount(node.data), 0);
    node_free(&node);
}
END_TEST

/* The launcher starts the daemons that are in its own folder. */
START_TEST(test_doctor_reports_an_httpd_that_refuses_everything)
{
    struct node node;
    node_new(&node, NULL);
    snprintf(node.programs, sizeof(node.programs), "%s/bin", node.folder);
    int code = run_command(output, sizeof(output),
                           "mkdir %s && cp %s %s %s && ln -s $(realpath %s %s) %s && "
                           "install -m 755 %s %s/conure-httpd",
                           node.programs, binary("conure-launch"), binary("conure-admin"),
                           node.programs, binary("conure-storaged"), binary("conure-raftd"),
                           node.programs, getenv("CONURE_REFUSING_HTTPD"), node.programs);
    ck_assert_msg(code == 0, "%s", output);
    setenv("CONURE_TEST_DATA", node.data, 1);
    node_launch(&node);
    NODE_WAIT(&node, node_log_count(&node, "daemon=launch event=ready", NULL, NULL) == 1, 20000);
    expect(&node, 1, ": 400, bad header");
    ck_assert_ptr_null(strstr(output, "it serves clients"));
    ck_assert_ptr_null(strstr(output, "it is ready"));
    node_free(&node);
}
END_TEST

START_TEST(test_doctor_follows_the_node_to_the_leader)
{
    static struct cluster cluster;
    cluster_new(&cluster, &(struct cluster_options){.count = 2, .more = CLUSTER_PATIENT});
    cluster_start(&cluster);
    ck_assert_int_eq(cluster_leader(&cluster), 0);
    expect(&cluster.nodes[1], 0, "it serves clients: a write took");
    /* Nobody listens at the address to which the leader lets other nodes send its clients. */
    node_stop(&cluster.nodes[1]);
    node_stop(&cluster.nodes[0]);
    node_configure(&cluster.nodes[0], "http_advertise_addr: 127.0.0.1:1\n");
    node_launch(&cluster.nodes[0]);
    node_configure(&cluster.nodes[1], "follower_mode: conflict\nelection_timeout: 30s\n");
    node_launch(&cluster.nodes[1]);
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    ck_assert_int_eq(cluster_leader(&cluster), 0);
    expect(&cluster.nodes[1], 1, "[-] clients      clients cannot store");
    ck_assert_ptr_nonnull(strstr(output, ". This node sends them to http://127.0.0.1:1: Failed"));
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_doctor_refuses_a_mistyped_directory)
{
    struct node node, other;
    const char *launch = binary("conure-launch");
    node_new(&node, NULL);
    ck_assert_int_eq(
        run_command(output, sizeof(output), "%s doctor --data-dir %s/dat", launch, node.folder), 1);
    ck_assert_msg(strstr(output, "/dat: No such file or directory") != NULL, "%s", output);
    ck_assert_int_eq(
        run_command(output, sizeof(output), "%s doctor --data-dir %s", launch, node.folder), 1);
    ck_assert_msg(strstr(output, "is not the data directory of a node") != NULL, "%s", output);
    node_start(&node);
    node_new_with(&other, &(struct node_options){.http_port = node.http_port});
    expect(&other, 1, "probably a node with another data directory");
    node_free(&other);
    node_free(&node);
}
END_TEST

UNIT_MAIN("doctor", test_doctor_checks_a_stopped_node, test_doctor_checks_the_members,
          test_doctor_stores_and_reads_without_traces, test_doctor_uses_https,
          test_doctor_reports_a_full_disk, test_doctor_reports_an_httpd_that_refuses_everything,
          test_doctor_follows_the_node_to_the_leader, test_doctor_refuses_a_mistyped_directory)
