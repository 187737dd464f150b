/* A continuous backup, from which any moment can be restored: a client writes one value after the
 * other while daemons are killed and the clocks of leaders change, and remembers when it was told what.
 * Each restored state must fit that. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/cluster.h"
#include "tests/support/harness/wall_clock.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define KEYS 20u /* write N stores the value N in key N % KEYS */
#define WRITES_MAX 200000u
/* The leader writes its time to the log so often (CONSENSUS_CLOCK_MS), and a bit for the request. */
#define PRECISION_MS 150u

struct told {
    uint64_t sent_ms, acknowledged_ms; /* since 1970; 0: the outcome is unknown */
    uint64_t revision;
};

static struct told told[WRITES_MAX];
static unsigned writes;
static char backup[64];

static uint64_t wall_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* ---- writing ---- */

static bool write_next(struct client *client)
{
    char target[32], value[32];
    struct told *write = &told[++writes];
    ck_assert_uint_lt(writes, WRITES_MAX - 1);
    snprintf(target, sizeof(target), "/kv/key%u", writes % KEYS);
    snprintf(value, sizeof(value), "%u", writes);
    write->sent_ms = wall_ms();
    struct answer answer = client_do(client, "PUT", target, value, strlen(value), NULL);
    if (answer.status != 200)
        return false;
    write->acknowledged_ms = wall_ms();
    write->revision = strtoull(answer.revision, NULL, 10);
    return true;
}

static void write_for(struct client *client, unsigned ms)
{
    for (uint64_t until_ms = now_ms() + ms; now_ms() < until_ms;)
        if (!write_next(client))
            node_pause();
}

/* ---- restored states ---- */

/* Restores from `folder` to an empty node, and reads the values without starting it. */
static void restore(const struct node *node, const char *folder, const char *at,
                    unsigned values[KEYS])
{
    char output[16384], words[256];
    node_wipe(node);
    snprintf(words, sizeof(words), at[0] ? "restore %s --at '%s'" : "restore %s", folder, at);
    if (node_launch_command(node, words, output, sizeof(output)))
        node_fail(node, __FILE__, __LINE__, output);
    ck_assert_int_eq(run_command(output, sizeof(output), "%s --dump %s/store/conure.db",
                                 binary("conure-storaged"), node->data),
                     0);
    memset(values, 0, KEYS * sizeof(*values));
    for (char *line = strtok(output, "\n"); line; line = strtok(NULL, "\n")) {
        unsigned key, value;
        if (sscanf(line, "{\"key\":\"key%u\",\"value\":\"%u\"", &key, &value) == 2)
            values[key] = value;
    }
}

/* The state is that after one of the writes, which is returned. A write with an unknown outcome may
 * be missing. */
static unsigned check_values(const unsigned values[KEYS])
{
    unsigned last = 0;
    for (unsigned key = 0; key < KEYS; key++)
        last = values[key] > last ? values[key] : last;
    for (unsigned write = last; write > 0 && write + KEYS > last; write--)
        for (unsigned n = write; n > values[write % KEYS]; n -= n < KEYS ? n : KEYS)
            ck_assert_msg(!told[n].acknowledged_ms, "write %u is missing, but %u is not", n, last);
    return last;
}

static void check_time(const struct node *node, const char *folder, uint64_t time_ms)
{
    char at[64], seconds[32];
    unsigned values[KEYS];
    time_t time = (time_t)(time_ms / 1000);
    struct tm parts;
    strftime(seconds, sizeof(seconds), "%Y-%m-%dT%H:%M:%S", gmtime_r(&time, &parts));
    snprintf(at, sizeof(at), "%s.%03uZ", seconds, (unsigned)(time_ms % 1000));
    restore(node, folder, at, values);
    unsigned last = check_values(values);
    ck_assert_msg(told[last].sent_ms <= time_ms + PRECISION_MS, "%s: write %u came %u ms later", at,
                  last, (unsigned)(told[last].sent_ms - time_ms));
    for (unsigned n = last + 1; n <= writes; n++)
        ck_assert_msg(!told[n].acknowledged_ms || told[n].acknowledged_ms > time_ms,
                      "%s: write %u is missing; the last one is %u", at, n, last);
}

static void check_revision(const struct node *node, const char *folder, unsigned write)
{
    char at[32];
    unsigned values[KEYS];
    while (!told[write].acknowledged_ms)
        write--;
    snprintf(at, sizeof(at), "%llu", (unsigned long long)told[write].revision);
    restore(node, folder, at, values);
    ck_assert_uint_eq(check_values(values), write);
}

/* ---- the tests ---- */

static void create_backup_dir(void)
{
    strcpy(backup, "/tmp/conure-test-backup-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(backup));
}

static void remove_backup_dir(void)
{
    char output[256];
    ck_assert_int_eq(run_command(output, sizeof(output), "rm -r %s", backup), 0);
}

/* The folder of a node in the directory that all nodes share. */
static const char *folder_of(const struct node *node)
{
    static char path[256];
    char output[128];
    ck_assert_int_eq(run_command(output, sizeof(output), "cat %s/store/backup", node->data), 0);
    snprintf(path, sizeof(path), "%s/%s", backup, output);
    return path;
}

static bool contains_last_write(const struct node *node, const char *folder)
{
    char output[1024], words[256];
    unsigned long long revision = 0;
    snprintf(words, sizeof(words), "restore %s --list", folder);
    ck_assert_int_eq(node_launch_command(node, words, output, sizeof(output)), 0);
    const char *last = strstr(output, " to ");
    return last && sscanf(last, " to %*s %*s (revision %llu)", &revision) == 1 &&
           revision >= told[writes].revision;
}

static void copy_backup(unsigned number)
{
    char output[1024];
    (void)run_command(output, sizeof(output), "mkdir -p %s.copies && cp -r %s %s.copies/%u", backup,
                      backup, backup, number);
}

/* The clock of the leader is wrong by one to ten minutes, and the others are right. Returns its node. */
static unsigned change_clock_of_leader(struct cluster *cluster, struct chance *chance)
{
    unsigned leader = cluster_wait_leader(cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    int error_s = 60 + (int)chance_below(chance, 540);
    wall_clock_set(&cluster->nodes[leader], chance_below(chance, 2) ? error_s : -error_s);
    return leader;
}

/* The clock of the old leader is corrected, long before that of the new one changes. */
static void have_another_leader(struct cluster *cluster, unsigned wrong)
{
    unsigned leader = cluster_wait_leader(cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    const char *next = cluster->nodes[(leader + 1) % cluster->count].id;
    CLUSTER_WAIT(cluster, cluster_post_id(cluster, leader, "/transfer", next).status == 200,
                 CLUSTER_SETTLE_MS);
    /* The node has logged that it is a follower. */
    CLUSTER_WAIT(cluster, wall_clock_error_s(&cluster->nodes[wrong]) > 30, CLUSTER_SETTLE_MS);
    wall_clock_set(&cluster->nodes[wrong], 0);
}

START_TEST(test_moments_are_restored_as_clients_were_told)
{
    static struct cluster cluster;
    bool is_long = getenv("CONURE_NIGHTLY") != NULL;
    unsigned moments = is_long ? 30 : 4, rounds = is_long ? 40 : 4;
    char more[256], folders[3][256], output[256];
    static struct node restored;
    create_backup_dir();
    wall_clock_prepare();
    /* With this size, several base copies are written. */
    snprintf(more, sizeof(more), "backup_dir: %s\nbackup_size: 4MiB\nfollower_mode: forward\n",
             backup);
    cluster_make(&cluster, &(struct cluster_options){.count = 3, .more = more});
    node_new_with(&restored, &(struct node_options){.id = "restored"});
    struct chance chance = chance_new();
    uint64_t begin_ms = wall_ms();
    for (unsigned i = 0; i < rounds; i++) {
        struct client *client = client_new(cluster.nodes[i % 3].url, 2000);
        client_send_once(client);
        unsigned wrong = change_clock_of_leader(&cluster, &chance);
        write_for(client, 300 + (unsigned)chance_below(&chance, 300));
        copy_backup(i);
        have_another_leader(&cluster, wrong);
        write_for(client, 300);
        cluster_kill_daemon(&cluster, (unsigned)chance_below(&chance, 3),
                            i % 2 ? "raftd" : "storaged");
        write_for(client, 300);
        client_free(client);
    }
    struct client *client = client_new(cluster.nodes[0].url, 10000);
    CLUSTER_WAIT(&cluster, write_next(client), CLUSTER_SETTLE_MS);
    client_free(client);
    wall_clock_spare_others();
    uint64_t end_ms = wall_ms();
    for (unsigned i = 0; i < 3; i++) {
        strcpy(folders[i], folder_of(&cluster.nodes[i]));
        CLUSTER_WAIT(&cluster, contains_last_write(&restored, folders[i]), CLUSTER_SETTLE_MS);
    }
    for (unsigned i = 0; i < moments; i++) {
        check_time(&restored, folders[i % 3], begin_ms + chance_below(&chance, end_ms - begin_ms));
        check_revision(&restored, folders[i % 3], 1 + (unsigned)chance_below(&chance, writes));
    }
    for (unsigned i = 0; i < rounds; i++) {
        unsigned values[KEYS];
        snprintf(more, sizeof(more), "%s.copies/%u/%s", backup, i,
                 strrchr(folders[i % 3], '/') + 1);
        restore(&restored, more, "", values);
        (void)check_values(values);
    }
    node_free(&restored);
    cluster_free(&cluster);
    ck_assert_int_eq(run_command(output, sizeof(output), "rm -r %s.copies", backup), 0);
    remove_backup_dir();
}
END_TEST

/* Clients do not notice that the disk of the backup is full. When it has space again, so has the
 * backup all data. */
START_TEST(test_moments_full_disk_of_the_backup_delays_no_client)
{
    static struct node node, restored;
    char more[256], output[256];
    unsigned values[KEYS];
    create_backup_dir();
    if (unshare(CLONE_NEWNS) || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
        mount("tmpfs", backup, "tmpfs", 0, "mode=0700,size=1m")) {
        printf("skipped: cannot mount a tmpfs: %s\n", strerror(errno));
        return;
    }
    snprintf(more, sizeof(more), "backup_dir: %s\n", backup);
    node_new(&node, more);
    node_new_with(&restored, &(struct node_options){.id = "restored"});
    ck_assert_int_eq(
        run_command(output, sizeof(output), "head -c 960K /dev/zero > %s/other", backup), 0);
    node_start(&node);
    struct client *client = client_new(node.url, 5000);
    while (!node_log_count(&node, "backup_failed", "No space left", NULL))
        ck_assert(write_next(client));
    for (unsigned i = 0; i < 500; i++)
        ck_assert(write_next(client));
    ck_assert_int_eq(run_command(output, sizeof(output), "rm %s/other", backup), 0);
    NODE_WAIT(&node, node_log_count(&node, "backup_resumed", NULL, NULL), 20000);
    ck_assert(write_next(client));
    NODE_WAIT(&node, contains_last_write(&restored, folder_of(&node)), 20000);
    restore(&restored, backup, "", values);
    ck_assert_uint_eq(check_values(values), writes);
    client_free(client);
    node_free(&restored);
    node_free(&node);
    ck_assert_int_eq(umount(backup), 0);
    remove_backup_dir();
}
END_TEST

UNIT_MAIN_WITHIN(7000, "moments", test_moments_are_restored_as_clients_were_told,
                 test_moments_full_disk_of_the_backup_delays_no_client)
