/* The commands of conure-launch find the installed node if no other one is named. Its configuration is
 * in a tmpfs, in a mount namespace of the test. (Without the right to create one, the tests print this
 * and pass.) */
#include "tests/unit/unit.h"

#include "common/config/config.h"
#include "tests/support/harness/node.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

static struct node node;
static char output[8192], place[256]; /* the folder that contains conuredb/conuredb.yaml */

#define TYPES(expected_code, text, ...)                                                            \
    do {                                                                                           \
        int code_ = run_command(output, sizeof(output), __VA_ARGS__);                              \
        ck_assert_msg(code_ == (expected_code) && strstr(output, text),                            \
                      "exit %d, expected %s: %s", code_, text, output);                            \
    } while (0)

/* Afterwards, the working directory is empty. */
static bool install(void)
{
    node_new(&node, NULL);
    snprintf(place, sizeof(place), "%s", config_installed_path);
    *strstr(place, "/conuredb/") = '\0';
    if (!strcmp(place, "/etc") || unshare(CLONE_NEWNS) ||
        mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
        mount("tmpfs", place, "tmpfs", 0, "mode=0755")) {
        printf("skipped: cannot mount a tmpfs on %s: %s\n", place, strerror(errno));
        node_free(&node);
        return false;
    }
    TYPES(0, "", "mkdir %s/conuredb %s/bin %s/empty && mount --bind %s %s/bin && cp %s %s", place,
          place, node.folder, binary(""), place, node.config, config_installed_path);
    TYPES(0, "", "chmod 1777 %s && chmod 644 %s", node.folder, config_installed_path);
    snprintf(output, sizeof(output), "%s/empty", node.folder);
    ck_assert_int_eq(chdir(output), 0);
    return true;
}

START_TEST(test_installed_node_is_found)
{
    const char *launch = binary("conure-launch");
    if (!install())
        return;
    TYPES(0, "it contains no data yet", "%s doctor", launch);
    node_start(&node);
    TYPES(0, "this is the installed node", "%s status", launch);
    ck_assert_ptr_nonnull(strstr(output, "node node1, http "));
    TYPES(0, "httpd is ready", "%s restart httpd", launch);
    TYPES(0, "has not changed", "%s reload", launch);
    TYPES(0, "it serves clients", "%s doctor", launch);
    ck_assert_ptr_nonnull(strstr(output, node.data));
    TYPES(1, "data directory is in use", "%s recover", launch);
    /* This user may read the configuration, but not the data. */
    static const char *const commands[] = {"status", "doctor", "recover"};
    for (unsigned i = 0; i < 3; i++)
        TYPES(i == 2 ? 125 : 1, "belongs to the user root: run this command as that user",
              "setpriv --reuid 65534 --regid 65534 --clear-groups %s/bin/conure-launch %s", place,
              commands[i]);
    TYPES(5, "run/admin.sock: only the user of the node and root may use it",
          "setpriv --reuid 65534 --regid 65534 --clear-groups %s/bin/conure-repl --data-dir %s "
          "status",
          place, node.data);
    TYPES(5, "run/admin.sock: no node is running there", "%s --data-dir . status",
          binary("conure-repl"));
    TYPES(0, "", "mkdir other && touch other/file");
    TYPES(1, "other does not contain the data of a node", "%s recover --data-dir other", launch);
    ck_assert_int_ne(access("other/run", F_OK), 0);
    /* A node that is named, or that is here, comes first. */
    TYPES(1, "no launcher is running", "%s status --data-dir .", launch);
    TYPES(0, "", "mkdir -p data/run");
    TYPES(1, "no launcher is running in ./data", "%s status", launch);
    node_free(&node);
}
END_TEST

/* Commands that create a node use ./data, whether another one is installed or not. */
START_TEST(test_installed_node_is_not_started_or_replaced)
{
    struct node other;
    const char *launch = binary("conure-launch");
    if (!install())
        return;
    node_new(&other, NULL); /* for its ports */
    TYPES(0, "event=ready",
          "timeout 20 sh -c '%s --http-addr %s --raft-addr %s 2> log & "
          "until grep -q daemon=launch.event=ready log; do sleep 0.1; done; "
          "%s status; kill $!; wait $!'; cat log",
          launch, other.http_address, other.raft_address, launch);
    ck_assert_ptr_nonnull(strstr(output, other.http_address));
    TYPES(0, "", "mv data/store/conure.db . && rm -r data");
    TYPES(1, "nothing was changed. Add --config",
          "cp %s saved && echo 'seeds: [%s]' >> %s && %s restore conure.db", config_installed_path,
          node.url, config_installed_path, launch);
    TYPES(0, "", "cp saved %s", config_installed_path);
    TYPES(0, "this restores into ./data, not into the installed node", "%s restore conure.db",
          launch);
    ck_assert_int_eq(access("data/store/conure.db", F_OK), 0);
    ck_assert_int_ne(access(node.data, F_OK), 0);
    node_free(&other);
    node_free(&node);
}
END_TEST

START_TEST(test_installed_commands_accept_flags_on_both_sides)
{
    const char *launch = binary("conure-launch");
    static const char *const commands[][2] = {
        {"status --json", "\"node_id\":\"node1\""},
        {"status", "node node1"},
        {"stop httpd", "httpd is stopped"},
        {"start httpd", "httpd is ready"},
        {"restart -- httpd", "httpd is ready"},
        {"reload", "has not changed"},
        {"doctor", "it serves clients"},
        {"self-test", "storaged"},
        {"new-key", "="},
    };
    node_new(&node, NULL);
    node_start(&node);
    for (unsigned i = 0; i < sizeof(commands) / sizeof(*commands); i++) {
        (void)run_command(output, sizeof(output), "%s --config %s %s", launch, node.config,
                          commands[i][0]);
        ck_assert_msg(strstr(output, commands[i][1]) != NULL, "%s: %s", commands[i][0], output);
        if (strstr(commands[i][0], "--"))
            continue;
        (void)run_command(output, sizeof(output), "%s %s --config %s", launch, commands[i][0],
                          node.config);
        ck_assert_msg(strstr(output, commands[i][1]) != NULL, "%s: %s", commands[i][0], output);
    }
    TYPES(0, "\"node_id\"", "%s --json status --config %s", launch, node.config);
    TYPES(2, "--json: only the command status", "%s stop httpd --json --config %s", launch,
          node.config);
    TYPES(2, "did you mean status?", "%s stauts --config %s", launch, node.config);
    TYPES(2, "unexpected argument \"now\"", "%s doctor now --config %s", launch, node.config);
    /* The value of a flag is not a command. */
    TYPES(2, "unknown flag --nothing", "%s --node-id doctor --nothing", launch);
    node_free(&node);
}
END_TEST

UNIT_MAIN("installed", test_installed_node_is_found, test_installed_node_is_not_started_or_replaced,
          test_installed_commands_accept_flags_on_both_sides)
