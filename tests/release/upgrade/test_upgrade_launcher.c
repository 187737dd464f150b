/* The programs on disk are replaced by those of another release while a node runs. Their commands
 * control the launcher, and it starts their daemons.
 *
 * previous_release.sh builds the previous release and sets $CONURE_PREVIOUS to its folder. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct node node;
static char output[4096];

/* Like a package: a process that is running keeps the old file. */
static void install(const char *variable)
{
    ck_assert_msg(getenv(variable) != NULL, "run this test with previous_release.sh");
    int code = run_command(output, sizeof(output),
                           "mkdir -p %s && for p in launch admin storaged raftd httpd etcdd; do "
                           "cp --remove-destination \"$%s/conure-$p\" %s || exit; done",
                           node.programs, variable, node.programs);
    ck_assert_msg(code == 0, "%s", output);
}

static void expect(const char *words, int exit_code, const char *text)
{
    int code = run_command(output, sizeof(output), "%s/conure-launch --config %s %s", node.programs,
                           node.config, words);
    ck_assert_msg(code == exit_code && strstr(output, text), "%s: exit %d: %s", words, code,
                  output);
}

static int status_of(const char *method, const char *body)
{
    struct client *client = client_new(node.url, TIMING_PATIENCE_MS);
    int status = client_do(client, method, "/kv/a", body, body ? strlen(body) : 0, NULL).status;
    client_free(client);
    return status;
}

static void replace_programs(const char *running, const char *installed)
{
    static const char *const daemons[] = {"storaged", "raftd", "httpd", "etcdd"};
    char words[64];
    node_new_with(&node, &(struct node_options){.has_etcd = true});
    snprintf(node.programs, sizeof(node.programs), "%s/programs", node.folder);
    install("CONURE_PREVIOUS"); /* it cannot run a cluster that this release has created */
    node_start(&node);
    node_stop(&node);
    install(running);
    node_start(&node);
    NODE_WAIT(&node,
              !node_launch_command(&node, "status --json", output, sizeof(output)) &&
                  strstr(output, "\"launch\":{\"state\":\"ready\""),
              20000);
    ck_assert_int_eq(status_of("PUT", "kept"), 200);
    install(installed);
    expect("status", 0, "node node1, http 127.0.0.1:");
    expect("status --json", 0, "\"launch\":{\"state\":\"ready\",\"pid\":");
    for (unsigned i = 0; i < sizeof(daemons) / sizeof(*daemons); i++) {
        snprintf(words, sizeof(words), "restart %s", daemons[i]);
        expect(words, 0, " is ready");
        ck_assert_int_eq(run_command(output, sizeof(output), "cmp /proc/%d/exe \"$%s/conure-%s\"",
                                     node_daemon_pid(&node, daemons[i]), installed, daemons[i]),
                         0);
        NODE_WAIT(&node, status_of("GET", NULL) == 200, 5000);
    }
    expect("stop raftd", 0, "raftd is stopped");
    expect("start conure-raftd", 0, "raftd is ready");
    node_kill_daemon(&node, "storaged");
    NODE_WAIT(&node, status_of("GET", NULL) == 200, 5000);
    node_configure(&node, "value_bytes_max: 5\n");
    node_expect_limits(&node, "request_size");
}

START_TEST(test_upgrade_launcher_of_the_previous_release)
{
    replace_programs("CONURE_PREVIOUS", "CONURE_BIN");
    expect("reload", 0, "value_bytes_max: applied");
    NODE_WAIT(&node, status_of("PUT", "123456") == 413, 5000);
    expect("stop httpd", 0, "httpd is stopped");
    ck_assert_int_eq(status_of("GET", NULL), 503);
    node_stop(&node);
    node_free(&node);
}
END_TEST

START_TEST(test_upgrade_launcher_after_a_downgrade)
{
    replace_programs("CONURE_BIN", "CONURE_PREVIOUS");
    expect("reload", 0, "value_bytes_max: applied");
    NODE_WAIT(&node, status_of("PUT", "123456") == 413, 5000);
    node_stop(&node);
    node_free(&node);
}
END_TEST

UNIT_MAIN_WITHIN(300, "upgrade_launcher", test_upgrade_launcher_of_the_previous_release,
                 test_upgrade_launcher_after_a_downgrade)
