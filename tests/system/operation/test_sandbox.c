/* Each daemon is in a sandbox, and an attacker who controls httpd gets nothing that httpd does not
 * have. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/node.h"

#include <linux/landlock.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static const char *const daemons[] = {"storaged", "raftd", "httpd"};

/* On a kernel without Landlock, the daemons run with what there is, and say so. */
static bool has_landlock(void)
{
    return syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION) > 0;
}

START_TEST(test_sandbox_refuses_everything_in_the_self_test)
{
    char output[8192];
    int code = run_command(output, sizeof(output), "%s self-test", binary("conure-launch"));
    if (!has_landlock()) {
        ck_assert_msg(code == 1 && strstr(output, "missing=landlock"), "exit %d: %s", code, output);
        printf("skipped: this kernel has no Landlock\n");
        return;
    }
    ck_assert_msg(code == 0, "exit %d: %s", code, output);
    ck_assert_ptr_nonnull(strstr(output, "refused"));
    ck_assert_ptr_null(strstr(output, "POSSIBLE"));
}
END_TEST

START_TEST(test_sandbox_contains_every_daemon_from_its_start)
{
    struct node node;
    char output[256];
    node_new(&node, NULL);
    node_start(&node);
    for (unsigned i = 0; i < 3; i++) {
        pid_t pid = node_daemon_pid(&node, daemons[i]);
        /* of every thread: a thread that started earlier would be outside */
        int code = run_command(output, sizeof(output),
                               "cat /proc/%d/task/*/status | grep -P '^(Seccomp|NoNewPrivs):' | "
                               "sort | uniq | tr -d '\\n\\t '",
                               pid);
        ck_assert_int_eq(code, 0);
        ck_assert_msg(!strcmp(output, "NoNewPrivs:1Seccomp:2"), "%s: %s", daemons[i], output);
    }
    node_free(&node);
}
END_TEST

/* The launcher starts the daemons that are in its own folder. */
START_TEST(test_sandbox_attacker_in_httpd_cannot_change_the_store)
{
    struct node node;
    char output[4096];
    node_new(&node, NULL);
    int code = run_command(output, sizeof(output),
                           "mkdir %s/bin && cp %s %s %s/bin/ && ln -s $(realpath %s %s) %s/bin/ && "
                           "ln -s $(realpath %s) %s/bin/conure-httpd",
                           node.folder, binary("conure-launch"), binary("conure-admin"),
                           node.folder, binary("conure-storaged"), binary("conure-raftd"),
                           node.folder, binary("tests/system/integration_intruder"), node.folder);
    ck_assert_msg(code == 0, "%s", output);
    snprintf(node.programs, sizeof(node.programs), "%s/bin", node.folder);
    node_launch(&node);
    static const char *const lines[] = {
        "name=as_raftd result=\"process ",
        "claims to be raftd, but has not locked run/raftd.lock",
        "name=as_httpd result=\"refused the message\"",
        "daemons may not send commands",
    };
    for (unsigned i = 0; i < sizeof(lines) / sizeof(*lines); i++)
        NODE_WAIT(&node, node_log_count(&node, lines[i], NULL, NULL), TIMING_PATIENCE_MS);
    node_free(&node);
}
END_TEST

/* Before there was store/, conure.db was in the data directory itself. */
START_TEST(test_sandbox_moves_the_file_of_an_earlier_version)
{
    struct node node;
    char output[1024];
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    ck_assert_int_eq(client_do(client, "PUT", "/kv/a", "kept", 4, NULL).status, 200);
    node_stop(&node);
    int code = run_command(output, sizeof(output),
                           "cd %s && mv store/conure.db conure.db && rmdir store", node.data);
    ck_assert_msg(code == 0, "%s", output);
    node_start(&node);
    ck_assert_str_eq(client_do(client, "GET", "/kv/a", NULL, 0, NULL).body, "kept");
    code = run_command(output, sizeof(output), "cd %s && find . -name conure.db", node.data);
    ck_assert_str_eq(output, "./store/conure.db\n");
    client_free(client);
    node_free(&node);
}
END_TEST

UNIT_MAIN("sandbox", test_sandbox_refuses_everything_in_the_self_test,
          test_sandbox_contains_every_daemon_from_its_start,
          test_sandbox_attacker_in_httpd_cannot_change_the_store,
          test_sandbox_moves_the_file_of_an_earlier_version)
