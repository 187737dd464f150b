/* The steps, each of which leaves a node that can start:
 *
 *   1. raftd writes the entries of the log that conure.db does not have to a file.
 *   2. raftd notes that the store is being replaced by the state that begins the new cluster.
 *   3. storaged applies the entries and gives the result the index of that state, in one checkpoint.
 *
 * At its next start, raftd finds this state and enters the new cluster. After a crash before the end of
 * step 3, it finds the old state, and the node is a member of the old cluster as before. */
#include "deploy/admin/recover.h"
#include "deploy/admin/base/user.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "common/file.h"
#include "common/text.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/founder.h"
#include "deploy/admin/node/admin_limits.h"
#include "deploy/admin/node/invocation.h"
#include "deploy/admin/node/kinds.h"
#include "deploy/admin/node/offline.h"
#include "deploy/admin/node/staging.h"
#include "proto/contracts/differs_file.h"
#include "proto/contracts/revisions.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char *is_confirmed, *is_forced;
static const struct config_flag flags[] = {
    {"yes", NULL, "do not ask before the cluster is created", &is_confirmed},
    {"force", NULL,
     "create and serve the new cluster even if the other members have a quorum, or the data of "
     "this node has differed from a quorum",
     &is_forced},
    {NULL},
};
const struct config_program recover_program = {
    .name = "conure-launch recover",
    .purpose =
        "Recovers from the permanent loss of the quorum, by creating a new cluster from the data "
        "of this node. Stop the node first. The command shows which acknowledged writes may be "
        "lost, and asks for confirmation.",
    .operands = "",
    .flags = flags,
    .has_late_flags = true,
    .finds_node = true,
    .shown_settings = "--data-dir",
};

struct findings {
    unsigned long long first, last, term, time_ms; /* of the log */
    unsigned voters, learners;
    char members[OFFLINE_OUTPUT_BYTES];
    char cluster_id[FORMATION_CLUSTER_ID_BYTES], urls[OFFLINE_OUTPUT_BYTES]; /* of the others */
    unsigned long long stored, stored_term, keys;                            /* in conure.db */
    int is_damaged;
};

/* ---- tasks ---- */

static int survey(const struct config *config, struct findings *findings)
{
    char log[OFFLINE_OUTPUT_BYTES], store[OFFLINE_OUTPUT_BYTES];
    int code = offline_run(offline_task(config, KIND_RAFTD, ".", "--survey", NULL), log);
    if (!code)
        code = offline_run(offline_task(config, KIND_STORAGED, ".", "--survey", NULL), store);
    if (code)
        return code;
    (void)sscanf(log, "%*[^\n] cluster=%32s urls=%8191[^\n]", findings->cluster_id, findings->urls);
    if (sscanf(log, "first=%llu last=%llu term=%llu time=%llu voters=%u learners=%u members=%2047s",
               &findings->first, &findings->last, &findings->term, &findings->time_ms,
               &findings->voters, &findings->learners, findings->members) >= 6 &&
        sscanf(store, "index=%llu term=%llu keys=%llu damaged=%d", &findings->stored,
               &findings->stored_term, &findings->keys, &findings->is_damaged) >= 3)
        return 0;
    return fail(EXIT_CODE_FAILURE, "the daemons belong to another version");
}

/* ---- the question ---- */

static void print_findings(const struct config *config, const struct findings *findings)
{
    char time[32] = "an unknown time";
    if (findings->time_ms)
        text_format_time(findings->time_ms, time);
    printf("This node, %s, has:\n"
           "  last revision  %llu, in term %llu, written at %s\n"
           "  keys           %llu in conure.db, plus the changes of %llu entries in the log\n"
           "  members        %s\n\n",
           config->node_id, findings->last, findings->term, time, findings->keys,
           findings->last - findings->stored, findings->members);
}

static bool is_member(const struct findings *findings, const char *node_id)
{
    size_t length = strlen(node_id);
    for (const char *at = findings->members; *at; at += strcspn(at, ",")) {
        at += *at == ',';
        if (strcspn(at, ",") == length && !strncmp(at, node_id, length))
            return true;
    }
    return false;
}

/* Of two voters, both have every write that was acknowledged. But a node is not always told that it was
 * removed, and then the other one does not need it any more. */
static void print_losses(const struct config *config, const struct findings *findings)
{
    bool is_needed = !findings->learners && is_member(findings, config->node_id);
    if (is_needed && findings->voters == 1)
        printf("No acknowledged write is missing: each one needed this node.\n");
    else if (is_needed && findings->voters == 2)
        printf("No acknowledged write is missing, unless this node was removed from the cluster: "
               "then those after\nrevision %llu are missing.\n",
               findings->last);
    else
        printf("Acknowledged writes after revision %llu are missing, if there were any. If another "
               "node has\nsurvived, run this command there, too, and recover the node with the "
               "highest term, and of these\nthe one with the highest revision.\n",
               findings->last);
    printf("The new cluster has this node as its only member. The others must join with empty data "
           "directories.\n");
}

static bool is_wanted(const struct findings *findings)
{
    char answer[8] = "";
    if (findings->is_damaged)
        printf(
            "\nThis conure.db is DAMAGED, so no node could join the new cluster, and no backup of "
            "it "
            "would\nsucceed. Recover another node, restore a backup, or run conure-launch restore "
            "--salvage\n(deploy/docs/troubleshooting.md#salvage).\n");
    if (is_confirmed && findings->is_damaged) {
        printf("Nothing was changed. To recover this node nevertheless, leave out --yes.\n");
        return false;
    }
    if (is_confirmed)
        return true;
    printf("If the other nodes are lost forever, type yes: ");
    (void)fflush(stdout);
    bool is_yes = fgets(answer, sizeof(answer), stdin) && !strcmp(answer, "yes\n");
    if (!is_yes)
        printf("\nNothing was changed.\n");
    return is_yes;
}

/* ---- the steps ---- */

static int carry_out(const struct config *config, const struct findings *findings,
                     unsigned long long revision)
{
    char after[32], position[64];
    snprintf(after, sizeof(after), "%llu", findings->stored);
    snprintf(position, sizeof(position), "%llu:%llu", revision,
             findings->term ? findings->term : 1);
    struct program steps[] = {
        offline_task(config, KIND_RAFTD, ".", "--entries-after", after),
        offline_task(config, KIND_RAFTD, ".", "--begin-cluster", position),
        offline_task(config, KIND_STORAGED, ".", "--begin-cluster", position),
    };
    int code = 0;
    steps[0].output = steps[2].input = STAGING_ENTRIES_PATH;
    for (size_t i = 0; i < sizeof(steps) / sizeof(*steps) && !code; i++)
        code = offline_run(steps[i], NULL);
    if (is_forced)
        (void)unlink(DATADIR_FOUNDING_PATH);
    if (!code)
        (void)unlink(DATADIR_LOST_PATH);
    if (!code && !file_unlink("recover.differs", DATADIR_DIFFERS_PATH))
        (void)file_sync_name("recover.differs", DATADIR_DIFFERS_PATH);
    if (!code)
        printf("Done. The new cluster continues at revision %llu. Start this node, then add the "
               "others.\n",
               revision);
    return code;
}

/* Checked before anything is created in the directory, whose name may be mistyped. */
static bool lacks(const char *data_dir, const char *name)
{
    char path[LIMIT_PATH_BYTES_MAX + 16];
    snprintf(path, sizeof(path), "%s/%s", data_dir, name);
    return access(path, F_OK) < 0 && errno == ENOENT;
}

static int enter(const struct config *config, struct error *error)
{
    int lock_fd; /* closed when the process ends */
    if (access(config->data_dir, F_OK) < 0)
        return error_set_errno(error, -errno, "cannot use data directory %s", config->data_dir);
    if (lacks(config->data_dir, DATADIR_RAFT_PATH) &&
        lacks(config->data_dir, DATADIR_RESTORING_PATH))
        return error_set(error, -ENOENT, "%s does not contain the data of a node",
                         config->data_dir);
    int code = user_become_owner(config->data_dir, error);
    if (!code)
        code = datadir_enter(config->data_dir, error);
    if (!code)
        code = datadir_lock("launch", LAUNCH_LOCK_WAIT_MS, &lock_fd, error);
    return code ? code : staging_repair(error);
}

static int check(const struct findings *findings, struct error *error)
{
    if (findings->stored <= findings->last)
        return 0;
    return error_set(
        error, -EEXIST,
        "nothing to do: conure.db has revision %llu, and the log ends at %llu, so this "
        "node was recovered before. Start it",
        findings->stored, findings->last);
}

/* To recover a copy takes no member from the cluster, and raftd looks for rivals if it is started. A
 * copy may lack the record of the last start, or on another machine the file that it names. */
static bool is_copy(const struct config *config)
{
    static struct config last; /* large */
    struct error ignored;
    int code = invocation_load(&last, &ignored);
    if (code == -ENOENT && last.node_id[0]) /* that start was in another directory */
        return true;
    return code && !last.file[0] && config->naming == NAMED_BY_FLAG;
}

/* Asks the members that the node knew, and its seeds. `directory_fd` is the working directory of the
 * operator, from which the paths of the configuration begin. */
static int check_others(const struct config *config, struct findings *findings, int directory_fd,
                        struct error *error)
{
    static struct config asked; /* large */
    char *rest = NULL;
    asked = *config;
    for (const char *url = strtok_r(findings->urls, " ", &rest);
         url && asked.seeds_count < LIMIT_SEEDS_MAX; url = strtok_r(NULL, " ", &rest)) {
        uint32_t i = 0;
        while (i < asked.seeds_count && strcmp(asked.seeds[i], url) != 0)
            i++;
        snprintf(asked.seeds[i], sizeof(asked.seeds[i]), "%s", url);
        asked.seeds_count += i == asked.seeds_count;
    }
    struct formation_own own = {.config = &asked,
                                .origin = ORIGIN_RECOVER,
                                .voters = findings->voters,
                                .cluster_id = findings->cluster_id};
    int data_fd = open(".", O_PATH | O_CLOEXEC); /* closed when the process ends */
    (void)!fchdir(directory_fd);
    int code = founder_check_rivals(&own, error);
    return fchdir(data_fd) < 0 ? error_set_errno(error, -errno, "cannot return to data_dir") : code;
}

int recover_run(const struct config *config, int words_count, char **words)
{
    static struct findings findings;
    struct error error = {""};
    (void)words;
    if (words_count > 1)
        return fail(EXIT_CODE_USAGE, "recover: no operands are allowed");
    int directory_fd = open(".", O_PATH | O_CLOEXEC); /* closed when the process ends */
    int code = enter(config, &error);
    if (code)
        return fail_with(code, &error);
    int exit_code = survey(config, &findings);
    if (exit_code)
        return exit_code;
    code = check(&findings, &error);
    if (code)
        return fail_with(code, &error);
    print_findings(config, &findings);
    (void)fflush(stdout);
    code = is_forced || is_copy(config) ? 0 : check_others(config, &findings, directory_fd, &error);
    if (!code)
        code = differs_file_check(DATADIR_TREE_PATH, is_forced != NULL, &error);
    if (code)
        return fail_with(code, &error);
    print_losses(config, &findings);
    if (!is_wanted(&findings))
        return EXIT_CODE_FAILURE;
    code = staging_begin(&error);
    if (code)
        return fail_with(code, &error);
    exit_code =
        carry_out(config, &findings, revisions_after_restore(findings.last, clock_wall_ms()));
    staging_abandon();
    return exit_code;
}
