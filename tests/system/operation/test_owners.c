/* A node says what to do about files that belong to another user. Only root can run these tests. */
#include "tests/unit/unit.h"

#include "tests/support/harness/node.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define AS_USER "setpriv --reuid 4242 --regid 4242 --clear-groups --pdeathsig TERM "

static struct node node;
static char output[16384];

static void shell(const char *command)
{
    int code = run_command(output, sizeof(output), "cd %s && { %s; }", node.folder, command);
    ck_assert_msg(!code, "%s: exit %d: %s", command, code, output);
}

/* Runs the node as the user until its log matches the pattern. The log becomes the output. */
static void run_until(const char *pattern)
{
    char command[512];
    snprintf(command, sizeof(command),
             ": > log; " AS_USER "./conure-launch --config node.yaml >> log 2>&1 & "
             "timeout 20 sh -c 'until grep -qE \"%s\" log; do sleep 0.02; done'; "
             "code=$?; kill $!; wait; cat log; exit $code",
             pattern);
    shell(command);
}

static void expect_remedy(const char *path, const char *folder)
{
    char text[256];
    snprintf(text, sizeof(text), "%s belongs to user id 0", path);
    ck_assert_msg(strstr(output, text), "%s: %.3000s", text, output);
    snprintf(text, sizeof(text), "chown -R 4242 %s/%s/", node.folder, folder);
    ck_assert_msg(strstr(output, text), "%s: %.3000s", text, output);
}

/* The user gets copies of the programs, because it may be unable to reach the build folder. */
static void run_as_root(void)
{
    char more[128];
    node_new(&node, NULL);
    snprintf(more, sizeof(more), "backup_dir: %s/backup\n", node.folder);
    node_configure(&node, more);
    ck_assert(!run_command(output, sizeof(output), "cp %s*d %s %s", binary("conure-"),
                           "\"$CONURE_BIN\"/conure-launch \"$CONURE_BIN\"/conure-admin",
                           node.folder));
    shell("mkdir backup; chmod a+rX . node.yaml conure-*");
    node_start(&node);
    NODE_WAIT(&node, !run_command(output, sizeof(output), "ls %s/backup/*/*", node.folder), 20000);
    node_stop(&node);
}

START_TEST(test_owners_of_unusable_files_are_named)
{
    static const struct {
        const char *mistake, *path, *folder;
    } rows[] = {
        {"chown -R 0 data", "/data", "data"},
        {"chown 0 data/run/launch.lock", "/data/run/launch.lock", "data"},
        {"chown 0 data/store", "/data/store", "data"},
        {"chown 0 data/store/conure.db", "/data/store/conure.db", "data"},
        {"chown 0 data/raft/hard_state", "/data/raft/hard_state", "data"},
        {"chown 0 backup; chmod 700 backup", "/backup", "backup"},
        {"chown 0 backup/*", "", "backup"},
        {"chown 0 backup/*/*", "", "backup"},
        {"chown -R 0:4242 data; chmod -R g+rwX data", "/data/run", "data"}, /* fsGroup */
    };
    if (geteuid() != 0) {
        printf("skipped: only root can change the owner of a file\n");
        return;
    }
    run_as_root();
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        shell("chown -R 4242 data backup");
        shell(rows[i].mistake);
        run_until("event=(wrong_owner|start_failed|ready)");
        expect_remedy(rows[i].path, rows[i].folder);
    }
    shell(
        "chown -R 4242 data backup; chown 0 data/raft/hard_state; chmod 600 data/raft/hard_state");
    ck_assert_int_eq(node_launch_command(&node, "doctor", output, sizeof(output)), 1);
    expect_remedy("/data/raft/hard_state", "data");
    /* None of these is in the way. */
    shell("chown -R 4242 data backup; chown 0 data data/store/conure.db; "
          "mkdir -m 700 data/lost+found backup/node2-20261201-140320");
    run_until("daemon=launch event=ready");
    ck_assert_msg(!strstr(output, "chown"), "%.3000s", output);
    node_free(&node);
}
END_TEST

UNIT_MAIN("owners", test_owners_of_unusable_files_are_named)
