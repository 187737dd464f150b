/* A new cluster is created from a backup, or from the file of a stopped node. */
#include "tests/unit/unit.h"

#include "tests/support/harness/clients.h"
#include "tests/support/harness/cluster.h"
#include "tests/support/harness/fill.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define KEYS 300u

static bool is_nightly(void)
{
    return getenv("CONURE_NIGHTLY") != NULL;
}

static void put_keys(struct cluster *cluster, const char *prefix)
{
    char key[32];
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key, sizeof(key), "%s-%u", prefix, i);
        CLUSTER_CHECK(cluster, cluster_put(cluster, 0, key, "value").status == 200);
    }
}

/* Runs conure-launch restore on a node that does not run, and returns its output. */
static int restore(const struct node *node, const char *file, char output[1024])
{
    char words[256];
    snprintf(words, sizeof(words), "restore %s", file);
    return node_launch_command(node, words, output, 1024);
}

static void check_command(struct cluster *cluster, int code, const char *output)
{
    if (code)
        fprintf(stderr, "exit code %d: %s\n", code, output);
    CLUSTER_CHECK(cluster, code == 0);
}

/* Stores a backup of this node. */
static int back_up(const struct node *node, const char *file, char output[1024])
{
    return run_command(output, 1024, "%s --server %s backup '%s'", binary("conure-repl"), node->url,
                       file);
}

/* All nodes start, and become members of the cluster of the first one. */
static void start_all(struct cluster *cluster)
{
    cluster_launch(cluster);
    for (unsigned i = 1; i < cluster->count; i++)
        cluster_join(cluster, i);
    cluster_wait_same(cluster, CLUSTER_SETTLE_MS);
}

/* ---- what clients remember ---- */

static int status_at(struct cluster *cluster, const char *method, const char *target,
                     unsigned long long revision)
{
    char path[128];
    snprintf(path, sizeof(path), "%s%llu", target, revision);
    return session_do(&cluster->session, 0, method, path, NULL, 0, NULL).status;
}

/* The changes after the backup were undone, so clients that have seen them must read again. All others
 * can continue. */
START_TEST(test_backup_clients_notice_that_changes_were_undone)
{
    static struct cluster cluster;
    char file[128], output[1024], etag[64];
    cluster_new(&cluster, &(struct cluster_options){.count = 1});
    struct node *node = &cluster.nodes[0];
    node_start(node);
    put_keys(&cluster, "old");
    unsigned long long last = strtoull(cluster_put(&cluster, 0, "last", "1").revision, NULL, 10);
    snprintf(file, sizeof(file), "%s/backup", node->folder);
    check_command(&cluster, back_up(node, file, output), output);
    put_keys(&cluster, "undone");
    unsigned long long undone = strtoull(cluster_put(&cluster, 0, "last", "2").revision, NULL, 10);
    ck_assert_uint_gt(undone, last + KEYS);
    node_stop(node);
    node_wipe(node);
    check_command(&cluster, restore(node, file, output), output);
    node_start(node);

    for (unsigned round = 0; round < 2; round++) { /* without and with new changes */
        CLUSTER_CHECK(&cluster, status_at(&cluster, "HEAD", "/watch?from=", last - 5) == 200);
        CLUSTER_CHECK(&cluster, status_at(&cluster, "HEAD", "/watch?from=", last + 1) == 200);
        CLUSTER_CHECK(&cluster, status_at(&cluster, "HEAD", "/watch?from=", last + 3) == 410);
        CLUSTER_CHECK(&cluster, status_at(&cluster, "HEAD", "/watch?from=", undone + 1) == 410);
        CLUSTER_CHECK(&cluster, status_at(&cluster, "GET", "/kv/last?at=", last) == 200);
        CLUSTER_CHECK(&cluster, status_at(&cluster, "GET", "/kv/last?at=", undone) == 410);
        CLUSTER_CHECK(&cluster, status_at(&cluster, "GET", "/kv?prefix=old&at=", undone) == 410);
        snprintf(etag, sizeof(etag), "If-Match: \"%llu\"", undone);
        CLUSTER_CHECK(&cluster,
                      session_do(&cluster.session, 0, "PUT", "/kv/last", "3", 1, etag).status ==
                          412);
        unsigned long long now = strtoull(cluster_put(&cluster, 0, "new", "1").revision, NULL, 10);
        CLUSTER_CHECK(&cluster, now > undone);
        CLUSTER_CHECK(&cluster, status_at(&cluster, "HEAD", "/watch?from=", now) == 200);
        CLUSTER_CHECK(&cluster, status_at(&cluster, "GET", "/kv/last?at=", now) == 200);
    }

    /* The same backup again: the value has another revision than the one that clients remember. */
    snprintf(etag, sizeof(etag), "If-Match: \"%s\"",
             cluster_put(&cluster, 0, "last", "first").revision);
    node_stop(node);
    node_wipe(node);
    check_command(&cluster, restore(node, file, output), output);
    node_start(node);
    for (unsigned i = 0; i < 20; i++) {
        (void)cluster_put(&cluster, 0, "last", "second");
        CLUSTER_CHECK(&cluster,
                      session_do(&cluster.session, 0, "PUT", "/kv/last", "3", 1, etag).status ==
                          412);
    }
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_backup_file_of_a_stopped_node_becomes_a_cluster)
{
    static struct cluster cluster;
    char copy[128], output[1024];
    cluster_new(&cluster, &(struct cluster_options){.count = 3});
    struct node *node = &cluster.nodes[0];
    node_start(node);
    put_keys(&cluster, "old");
    struct node_status before = status_of(&cluster.pages, 0);

    /* The file must not change while it is read. */
    int code = run_command(output, sizeof(output),
                           "cd '%s' && %s restore data/store/conure.db --data-dir other",
                           node->folder, binary("conure-launch"));
    CLUSTER_CHECK(&cluster, code == 1 && strstr(output, "data directory is in use") != NULL);

    node_stop(node);
    snprintf(copy, sizeof(copy), "%s/copy.db", node->folder);
    check_command(
        &cluster,
        run_command(output, sizeof(output), "cp '%s/store/conure.db' '%s'", node->data, copy),
        output);

    /* Existing data is never replaced. */
    CLUSTER_CHECK(&cluster, restore(node, copy, output) == 1);
    CLUSTER_CHECK(&cluster, strstr(output, "already contains the data of a node") != NULL);

    /* Its keys as text, as an editor on Windows saves them, without the members and the time. */
    node_wipe(node);
    check_command(
        &cluster,
        run_command(output, sizeof(output),
                    "cd '%s' && (printf '\\357\\273\\277'; %s --dump copy.db | sed 's/$/\\r/') "
                    "> windows.txt && %s restore windows.txt --data-dir other",
                    node->folder, binary("conure-storaged"), binary("conure-launch")),
        output);

    check_command(&cluster, restore(node, copy, output), output);
    /* As if the restore had been killed when only one directory was in its place. */
    check_command(&cluster,
                  run_command(output, sizeof(output),
                              "cd '%s' && mkdir restored restoring && mv raft restored",
                              node->data),
                  output);
    node_start(node);
    struct node_status after = status_of(&cluster.pages, 0);
    CLUSTER_CHECK(&cluster, !strcmp(before.state_hash, after.state_hash));
    CLUSTER_CHECK(&cluster, strcmp(before.cluster_id, after.cluster_id) != 0);
    CLUSTER_CHECK(&cluster, after.applied_index >= 100000000000ull);
    node_stop(node);
    start_all(&cluster);
    put_keys(&cluster, "new");
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, status_of(&cluster.pages, 2).keys == 2 * KEYS);
    cluster_free(&cluster);
}
END_TEST

static bool restores_nothing(const struct node *node, const char *words, const char *reason)
{
    char output[1024];
    return restore(node, words, output) == 0 && strstr(output, "Nothing was restored") &&
           strstr(output, reason);
}

/* As in an init container, the command runs before every start of every node. */
START_TEST(test_backup_if_new_restores_only_a_new_cluster)
{
    static struct cluster cluster;
    char file[128], words[160], seeds[256], output[1024];
    cluster_new(&cluster, &(struct cluster_options){.count = 3});
    struct node *nodes = cluster.nodes;
    node_start(&nodes[0]);
    put_keys(&cluster, "old");
    snprintf(file, sizeof(file), "%s/backup", nodes[0].folder);
    snprintf(words, sizeof(words), "%s --if-new", file);
    check_command(&cluster, back_up(&nodes[0], file, output), output);
    node_stop(&nodes[0]);
    CLUSTER_CHECK(&cluster, restores_nothing(&nodes[0], "missing --if-new", "contains the data"));
    node_wipe(&nodes[0]);
    CLUSTER_CHECK(&cluster, restore(&nodes[0], "missing --if-new", output) == 1);

    snprintf(seeds, sizeof(seeds), "seeds: [\"%s\", \"%s\", \"%s\"]\n", nodes[0].url, nodes[1].url,
             nodes[2].url);
    for (unsigned i = 0; i < 3; i++)
        node_configure(&nodes[i], seeds);
    CLUSTER_CHECK(&cluster, restores_nothing(&nodes[1], words, "the first seed"));
    /* The silent seeds may have a cluster, so the command waits until it is ended. */
    (void)run_command(output, sizeof(output),
                      "f='%s/waits'; %s restore %s --config '%s' > $f 2>&1 & "
                      "until [ -s $f ]; do sleep 0.05; done; kill $!; cat $f",
                      nodes[0].folder, binary("conure-launch"), words, nodes[0].config);
    CLUSTER_CHECK(&cluster, strstr(output, "waiting for all of the seeds") != NULL);
    node_launch(&nodes[1]);
    node_launch(&nodes[2]);
    check_command(&cluster, restore(&nodes[0], words, output), output);
    node_start(&nodes[0]);
    CLUSTER_WAIT(&cluster, cluster_has_voters(&cluster, 3), CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, status_of(&cluster.pages, 0).keys == KEYS);

    node_stop(&nodes[0]);
    node_wipe(&nodes[0]);
    CLUSTER_CHECK(&cluster, restores_nothing(&nodes[0], words, "belongs to a cluster"));
    cluster_free(&cluster);
}
END_TEST

/* After a crash, the last changes are only in the log. A restore must not silently lose them. */
START_TEST(test_backup_file_of_a_crashed_node_needs_its_log)
{
    static struct cluster cluster;
    char output[1024];
    cluster_new(&cluster, &(struct cluster_options){.count = 1});
    struct node *node = &cluster.nodes[0];
    node_start(node);
    put_keys(&cluster, "old");
    node_kill_all(node);
    int code = run_command(output, sizeof(output),
                           "cd '%s' && %s restore data/store/conure.db --data-dir other",
                           node->folder, binary("conure-launch"));
    CLUSTER_CHECK(&cluster, code == 1 && strstr(output, "conure-launch recover") != NULL);

    /* Both ways that the message names. */
    check_command(&cluster,
                  run_command(output, sizeof(output),
                              "cd '%s' && cp data/store/conure.db copy.db && "
                              "%s restore copy.db --data-dir other",
                              node->folder, binary("conure-launch")),
                  output);
    check_command(&cluster, node_launch_command(node, "recover --yes", output, sizeof(output)),
                  output);
    node_start(node);
    CLUSTER_CHECK(&cluster, status_of(&cluster.pages, 0).keys == KEYS);
    cluster_free(&cluster);
}
END_TEST

/* ---- under load ---- */

/* The keys of the restored node are those that the old cluster had at the revision of the backup. */
static void compare_with_revision(struct cluster *cluster, const struct node *restored,
                                  unsigned long long revision)
{
    char output[1024];
    unsigned leader = cluster_wait_leader(cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    int code = run_command(output, sizeof(output),
                           "cd '%s' && curl -sSf '%s/kv?prefix=&at=%llu' | head -n -1 > old && "
                           "%s --dump data/store/conure.db | head -n -1 > new && "
                           "wc -l < new && cmp old new",
                           restored->folder, cluster->nodes[leader].url, revision,
                           binary("conure-storaged"));
    check_command(cluster, code, output);
    CLUSTER_CHECK(cluster, atoi(output) >= 1000);
}

START_TEST(test_backup_of_a_follower_under_load_is_one_state)
{
    static struct cluster cluster;
    char file[128], output[1024];
    struct node restored;
    unsigned long long keys, revision = 0;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    fill_put(
        &cluster,
        &(struct fill){.count = is_nightly() ? 1000000 : 30000, .value_bytes = 300, .batch = 100});
    node_new(&restored, NULL);
    snprintf(file, sizeof(file), "%s/backup", restored.folder);
    struct clients *clients =
        clients_start(&cluster, &(struct clients_options){.count = 16, .pace_us = 500});
    unsigned follower = cluster_follower(&cluster);
    int code = back_up(&cluster.nodes[follower], file, output);
    uint64_t backed_up_ns = clients_now_ns();
    check_command(&cluster, code, output);
    CLUSTER_CHECK(&cluster, sscanf(strchr(output, ':'), ": %llu keys as of revision %llu", &keys,
                                   &revision) == 2);
    CLUSTER_WAIT(&cluster, clients_writes_since(clients, backed_up_ns) > 20, CLUSTER_SETTLE_MS);
    clients_stop(clients);

    check_command(&cluster, restore(&restored, file, output), output);
    compare_with_revision(&cluster, &restored, revision);
    clients_read_all(clients);
    clients_check(clients);
    clients_free(clients);
    node_free(&restored);
    cluster_free(&cluster);
}
END_TEST

/* A client receives the old state although every key is overwritten twice before it has read half of
 * it. It reads slowly in the meantime, because the node disconnects it after a minute without progress. */
START_TEST(test_backup_is_complete_although_all_keys_change)
{
    static struct cluster cluster;
    const struct fill fill = {.count = 60000, .value_bytes = 1000, .batch = 200};
    char file[128], output[1024];
    cluster_new(&cluster, &(struct cluster_options){.count = 1});
    struct node *node = &cluster.nodes[0];
    node_start(node);
    fill_put(&cluster, &fill);
    snprintf(file, sizeof(file), "%s/backup", node->folder);
    pid_t pid = fork();
    if (pid == 0)
        _exit(run_command(output, sizeof(output),
                          "curl -sSf %s/backup | { head -c 1000000; touch '%s.begun'; while [ ! -e "
                          "'%s.continues' ]; do head -c 8192; sleep 0.1; done; cat; } > '%s'",
                          node->url, file, file, file));
    NODE_WAIT(node, !run_command(output, sizeof(output), "test -e '%s.begun'", file), 10000);
    fill_put(&cluster, &fill);
    fill_put(&cluster, &fill);
    int status = 0;
    struct stat part, whole;
    ck_assert_int_eq(waitpid(pid, &status, WNOHANG), 0);
    ck_assert_int_eq(stat(file, &part), 0);
    ck_assert_int_eq(run_command(output, sizeof(output), "touch '%s.continues'", file), 0);
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    CLUSTER_CHECK(&cluster, WIFEXITED(status) && WEXITSTATUS(status) == 0);
    CLUSTER_CHECK(&cluster, !stat(file, &whole) && part.st_size < whole.st_size / 2);
    check_command(
        &cluster,
        run_command(output, sizeof(output), "%s --check '%s'", binary("conure-storaged"), file),
        output);
    cluster_free(&cluster);
}
END_TEST

/* ---- killed processes ---- */

/* Runs a shell command, and kills it and all its children after some time. */
static void run_and_kill(const char *command, unsigned after_us)
{
    pid_t pid = fork();
    if (pid == 0) {
        (void)setpgid(0, 0);
        (void)execl("/bin/sh", "sh", "-c", command, NULL);
        _exit(1);
    }
    ck_assert_int_gt(pid, 0);
    (void)setpgid(pid, pid);
    usleep(after_us);
    (void)kill(-pid, SIGKILL);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
}

/* The node must not create an empty cluster instead of the one that was being restored. */
static void check_start_after_kill(struct cluster *cluster, const struct node *node)
{
    char output[1024], path[160];
    snprintf(path, sizeof(path), "%s/restoring", node->data);
    if (access(path, F_OK) < 0)
        return;
    int code = run_command(output, sizeof(output), "cd '%s' && timeout 120 %s --config %s",
                           node->folder, binary("conure-launch"), node->config);
    CLUSTER_CHECK(cluster, code == 125 && strstr(output, "was interrupted") != NULL);
}

/* Each round kills the restore a little later, until one is complete. The steps grow with the delay:
 * on a slow machine, each round takes longer, so there must not also be many more of them. */
START_TEST(test_backup_killed_restore_leaves_nothing_or_everything)
{
    static struct cluster cluster;
    char file[128], output[1024], command[512];
    cluster_new(&cluster, &(struct cluster_options){.count = 1});
    struct node *node = &cluster.nodes[0];
    node_start(node);
    fill_put(&cluster, &(struct fill){.count = 5000, .value_bytes = 1000, .batch = 100});
    struct node_status before = status_of(&cluster.pages, 0);
    snprintf(file, sizeof(file), "%s/backup", node->folder);
    check_command(&cluster, back_up(node, file, output), output);
    node_stop(node);
    snprintf(command, sizeof(command), "exec %s --config %s restore %s > /dev/null 2>&1",
             binary("conure-launch"), node->config, file);
    unsigned step_us = is_nightly() ? 1000 : 14000, unfinished = 0;
    for (unsigned after_us = 0;; after_us += step_us + after_us / 32) {
        node_wipe(node);
        run_and_kill(command, after_us);
        check_start_after_kill(&cluster, node);
        int code = restore(node, file, output); /* possible if the first one has left nothing */
        if (code)
            fprintf(stderr, "after %u us: %s", after_us, output);
        node_start(node);
        struct node_status after = status_of(&cluster.pages, 0);
        CLUSTER_CHECK(&cluster, after.keys == 5000);
        CLUSTER_CHECK(&cluster, !strcmp(before.state_hash, after.state_hash));
        node_stop(node);
        if (code)
            break;
        unfinished++;
    }
    CLUSTER_CHECK(&cluster, strstr(output, "already contains") != NULL);
    CLUSTER_CHECK(&cluster, unfinished > 1);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_backup_killed_backup_keeps_the_earlier_file)
{
    static struct cluster cluster;
    char file[128], output[1024], command[512];
    static const char *const victims[] = {"httpd", "storaged"};
    cluster_new(&cluster, &(struct cluster_options){.count = 1});
    struct node *node = &cluster.nodes[0];
    node_start(node);
    fill_put(&cluster, &(struct fill){.count = 10000, .value_bytes = 2000, .batch = 100});
    snprintf(file, sizeof(file), "%s/backup", node->folder);
    check_command(&cluster, back_up(node, file, output), output);
    snprintf(command, sizeof(command), "exec %s --server %s backup '%s' > /dev/null 2>&1",
             binary("conure-repl"), node->url, file);
    for (unsigned after_us = 0; after_us < 60000; after_us += 6000) {
        run_and_kill(command, after_us);
        check_command(
            &cluster,
            run_command(output, sizeof(output), "%s --check '%s'", binary("conure-storaged"), file),
            output);
    }
    for (unsigned i = 0; i < 2; i++) {
        char slow[600];
        snprintf(slow, sizeof(slow),
                 "curl -s --limit-rate 2M -o '%s.cut' %s/backup; echo $? > '%s.code'", file,
                 node->url, file);
        pid_t pid = fork();
        if (pid == 0)
            _exit(run_command(output, sizeof(output), "%s", slow));
        usleep(500000);
        cluster_kill_daemon(&cluster, 0, victims[i]);
        ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
        CLUSTER_CHECK(&cluster, run_command(output, sizeof(output), "%s --check '%s.cut'",
                                            binary("conure-storaged"), file) != 0);
        CLUSTER_CHECK(&cluster, strstr(output, "truncated") || strstr(output, "incomplete"));
        CLUSTER_WAIT(&cluster, node_is_ready(node), CLUSTER_SETTLE_MS);
    }
    check_command(&cluster, back_up(node, file, output), output);
    cluster_free(&cluster);
}
END_TEST

/* ---- names ---- */

/* Root could otherwise replace /dev/stdout. Only the owner may read the file, whatever was left. */
START_TEST(test_backup_replaces_only_regular_files)
{
    static struct cluster cluster;
    char file[128], output[1024];
    cluster_new(&cluster, &(struct cluster_options){.count = 1});
    struct node *node = &cluster.nodes[0];
    node_start(node);
    snprintf(file, sizeof(file), "%s/file", node->folder);
    static const char *const others[] = {"mkfifo", "mkdir", "ln -s /dev/null"};
    for (unsigned i = 0; i < sizeof(others) / sizeof(*others); i++) {
        check_command(&cluster, run_command(output, sizeof(output), "%s '%s'", others[i], file),
                      output);
        CLUSTER_CHECK(&cluster, back_up(node, file, output) == 1);
        CLUSTER_CHECK(&cluster, strstr(output, "is not a regular file") != NULL);
        check_command(
            &cluster,
            run_command(output, sizeof(output), "test ! -f '%s' && rm -r '%s'", file, file),
            output);
    }
    check_command(
        &cluster,
        run_command(output, sizeof(output), "install -m 666 /dev/null '%s.partial'", file), output);
    check_command(&cluster, back_up(node, file, output), output);
    check_command(&cluster, run_command(output, sizeof(output), "stat -c %%a '%s'", file), output);
    CLUSTER_CHECK(&cluster, !strcmp(output, "600\n"));
    cluster_free(&cluster);
}
END_TEST

/* ---- damaged files ---- */

/* --check notices each damaged byte. */
static void flip_bytes(struct cluster *cluster, const char *file)
{
    char path[160], output[1024];
    snprintf(path, sizeof(path), "%s.bad", file);
    ck_assert_int_eq(run_command(output, sizeof(output), "cp '%s' '%s'", file, path), 0);
    FILE *bad = fopen(path, "r+e");
    ck_assert_ptr_nonnull(bad);
    ck_assert_int_eq(fseek(bad, 0, SEEK_END), 0);
    long length = ftell(bad);
    struct chance chance = chance_new();
    for (int i = 0; i < (is_nightly() ? 1000 : 60); i++) {
        long at = i < 30 ? i : (long)chance_below(&chance, (uint64_t)length);
        for (int is_back = 0; is_back < 2; is_back++) {
            ck_assert_int_eq(fseek(bad, at, SEEK_SET), 0);
            int changed = getc(bad) ^ (1 << i % 8);
            ck_assert_int_eq(fseek(bad, at, SEEK_SET), 0);
            ck_assert_int_eq(putc(changed, bad), changed);
            ck_assert_int_eq(fflush(bad), 0);
            int code = run_command(output, sizeof(output), "%s --check '%s'",
                                   binary("conure-storaged"), path);
            if ((code == 0) != is_back)
                fprintf(stderr, "byte %ld: exit code %d, %s", at, code, output);
            CLUSTER_CHECK(cluster, (code == 0) == is_back);
        }
    }
    ck_assert_int_eq(fclose(bad), 0);
}

START_TEST(test_backup_damaged_or_truncated_is_refused_with_one_line)
{
    static struct cluster cluster;
    char file[128], output[1024];
    static const char *const damage[] = {
        "head -c 1000 %s > %s.bad",
        "head -c -1 %s > %s.bad",
        "head -c 70000 %s > %s.bad",
        "cp %s %s.bad && printf xxxx | dd of=%s.bad bs=1 seek=50000 conv=notrunc",
        "cp %s %s.bad && printf x | dd of=%s.bad bs=1 seek=8 conv=notrunc",
        "echo hello > %s.bad",
        ": > %s.bad",
    };
    cluster_new(&cluster, &(struct cluster_options){.count = 1});
    struct node *node = &cluster.nodes[0];
    node_start(node);
    fill_put(&cluster, &(struct fill){.count = 500, .value_bytes = 1000, .batch = 100});
    snprintf(file, sizeof(file), "%s/backup", node->folder);
    check_command(&cluster, back_up(node, file, output), output);
    node_stop(node);
    node_wipe(node);
    for (unsigned i = 0; i < sizeof(damage) / sizeof(*damage); i++) {
        char command[600], bad[160];
        snprintf(bad, sizeof(bad), "%s.bad", file);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
        snprintf(command, sizeof(command), damage[i], file, file, file);
#pragma GCC diagnostic pop
        ck_assert_int_eq(run_command(output, sizeof(output), "%s", command), 0);
        CLUSTER_CHECK(&cluster, restore(node, bad, output) == 1);
        fprintf(stderr, "%s", output);
        CLUSTER_CHECK(&cluster, strchr(output, '\n') == output + strlen(output) - 1);
        CLUSTER_CHECK(&cluster, strstr(output, bad) != NULL);
    }
    flip_bytes(&cluster, file);
    check_command(&cluster, restore(node, file, output), output);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("backup", test_backup_clients_notice_that_changes_were_undone,
          test_backup_file_of_a_stopped_node_becomes_a_cluster,
          test_backup_if_new_restores_only_a_new_cluster,
          test_backup_file_of_a_crashed_node_needs_its_log,
          test_backup_of_a_follower_under_load_is_one_state,
          test_backup_is_complete_although_all_keys_change,
          test_backup_killed_restore_leaves_nothing_or_everything,
          test_backup_killed_backup_keeps_the_earlier_file, test_backup_replaces_only_regular_files,
          test_backup_damaged_or_truncated_is_refused_with_one_line)
