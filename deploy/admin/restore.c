#include "deploy/admin/restore.h"

#include "common/clock.h"
#include "common/config/moment.h"
#include "common/datadir.h"
#include "common/file.h"
#include "deploy/admin/base/fail.h"
#include "deploy/admin/base/user.h"
#include "deploy/admin/founder.h"
#include "deploy/admin/migration/move/move.h"
#include "deploy/admin/node/admin_limits.h"
#include "deploy/admin/node/elsewhere.h"
#include "deploy/admin/node/kinds.h"
#include "deploy/admin/node/offline.h"
#include "deploy/admin/node/place.h"
#include "deploy/admin/node/staging.h"
#include "deploy/admin/unpack.h"
#include "proto/contracts/revisions.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *moment, *is_list, *if_new, *is_forced, *is_salvage;
static struct move_options move;
static const struct config_flag flags[] = {
    {"at", "MOMENT",
     "restore a continuous backup to a revision, a time such as '2026-12-01 14:03:20', or an age "
     "such as 10m (default: the latest state); times have a precision of 0.1 seconds, so to leave "
     "out one write, give its revision minus one",
     &moment},
    {"list", NULL, "only list the recovery points of a continuous backup", &is_list},
    {"salvage", NULL,
     "DIR is the data directory of a damaged node, which is only read: keep all that can be "
     "verified, and name the keys that are lost",
     &is_salvage},
    {"if-new", NULL,
     "restore only if this node would otherwise create an empty cluster, so that you can run the "
     "command before every start of every node",
     &if_new},
    {"force", NULL,
     "create and serve the new cluster even if a seed belongs to another one, or the data is that "
     "of a member that has differed from a quorum",
     &is_forced},
    {"follow", "ENDPOINTS",
     "migrate from the etcd with these client URLs; this machine must reach the client and peer "
     "ports of all members",
     &move.endpoints},
    {"standby", "COMMAND",
     "for --follow: runs \"conure-launch standby\" on a member's machine, for example through "
     "ssh; each standby keeps a copy, and runs --stop and --start there; an etcd of one member "
     "needs none",
     &move.standby},
    {"stop", "COMMAND",
     "for --follow: stops etcd within 30 seconds, and keeps it from starting again; use SIGKILL, "
     "because after SIGTERM, etcd waits up to 7 seconds for its watches",
     &move.stop},
    {"start", "COMMAND", "for --follow: starts the ConureDB node in the background", &move.start},
    {"dry-run", NULL, "for --follow: only list what would stop the migration", &move.is_dry_run},
    {"yes", NULL, "for --follow: take over as soon as the lag is small", &move.is_confirmed},
    {"undo", NULL,
     "for --follow: remove the copies of a failed migration, and let etcd accept writes again; "
     "refuses if ConureDB may have served clients",
     &move.is_undo},
    {"cacert", "FILE", "for --follow: etcd's CA (default: ETCDCTL_CACERT)",
     &move.credentials.cacert},
    {"cert", "FILE", "for --follow: a client certificate (default: ETCDCTL_CERT)",
     &move.credentials.cert},
    {"key", "FILE", "for --follow: its key (default: ETCDCTL_KEY)", &move.credentials.key},
    {"user", "NAME[:PASSWORD]",
     "for --follow: a user with the role root (default: ETCDCTL_USER and ETCDCTL_PASSWORD)",
     &move.credentials.user},
    {NULL},
};
const struct config_program restore_program = {
    .name = "conure-launch restore",
    .purpose =
        "Creates a new cluster from a backup, with this node as the only member. Afterwards, "
        "start this node, and then the others with empty data directories. The node must have no "
        "data. Without --config or --data-dir, the command writes to ./data, even if a node is "
        "installed.\n\n"
        "FILE is a snapshot of ConureDB or etcd, a conure.db, or the output of \"conure-storaged "
        "--dump\". It may be compressed, a pipe, or a dash for standard input. DIR is the "
        "backup_dir of a node, or a folder in it.\n\n"
        "With --follow, the command instead copies a running etcd. When you type \"move\", it "
        "blocks writes to etcd, verifies the copy, stops etcd, and starts the nodes. Until it "
        "stops etcd, a failure or a signal leaves etcd serving. In each COMMAND, {host} and "
        "{name} stand for the host and the name of an etcd member. Read move.md in the manual "
        "first.",
    .operands = "FILE|DIR",
    .flags = flags,
    .has_late_flags = true,
    .shown_settings = "--data-dir",
};

const struct config_program bootstrap_program = {
    .name = "conure-launch bootstrap",
    .purpose =
        "Creates an empty cluster for nodes that have \"bootstrap: false\", such as those of an "
        "autoscaling group. This node becomes its only member, and must be stopped. The command "
        "refuses if the node has data, or if its seeds lead to a cluster.",
    .operands = "",
    .has_late_flags = true,
    .finds_node = true,
    .shown_settings = "--data-dir",
};

struct restored {
    unsigned long long index, term, keys;
    char time[32]; /* of the last write; empty: unknown */
};

static int create_store(struct program task, struct restored *restored)
{
    char output[OFFLINE_OUTPUT_BYTES];
    const char **word = &task.words[OFFLINE_WORDS];
    if (is_forced)
        *word++ = "--force";
    word[0] = moment ? "--at" : NULL;
    word[1] = moment;
    int code = offline_run(task, output);
    if (code)
        return code;
    if (sscanf(output, "index=%llu term=%llu keys=%llu time=%31[^\n]", &restored->index,
               &restored->term, &restored->keys, restored->time) >= 3)
        return 0;
    return fail(EXIT_CODE_FAILURE, "conure-storaged belongs to another version");
}

/* If the file is the conure.db of a data directory, returns true with the path of that directory. */
static bool find_data_dir(const char *path, char ret_path[LIMIT_PATH_BYTES_MAX])
{
    static const char tree[] = "/" DATADIR_TREE_PATH;
    char log[LIMIT_PATH_BYTES_MAX + sizeof(DATADIR_RAFT_PATH)];
    size_t length = strlen(path), end = sizeof(tree) - 1;
    if (length <= end || length >= LIMIT_PATH_BYTES_MAX || strcmp(path + length - end, tree) != 0)
        return false;
    snprintf(ret_path, LIMIT_PATH_BYTES_MAX, "%.*s", (int)(length - end), path);
    snprintf(log, sizeof(log), "%s/" DATADIR_RAFT_PATH, ret_path);
    return access(log, F_OK) == 0;
}

static int read_backup(const struct config *config, const char *path, struct restored *restored)
{
    struct program task = offline_task(config, KIND_STORAGED, STAGING_PATH, "--restore", path);
    return create_store(task, restored);
}

/* The daemons lock these directories. Unlike their lock files, they can be locked on a read-only disk. */
static int salvage_log(const struct config *config, const char *data_dir)
{
    struct error error = {""};
    char log[LIMIT_PATH_BYTES_MAX + sizeof(DATADIR_RAFT_PATH)];
    int lock_fd; /* closed when the process ends */
    snprintf(log, sizeof(log), "%s/" DATADIR_RAFT_PATH, data_dir);
    if (datadir_lock_directory(data_dir, "storaged", 0, &lock_fd, &error) == -EBUSY ||
        datadir_lock_directory(log, "raftd", 0, &lock_fd, &error) == -EBUSY)
        return fail(EXIT_CODE_FAILURE, "the node in %s is running: stop it first", data_dir);
    struct program task = offline_task(config, KIND_RAFTD, data_dir, "--salvage", NULL);
    task.output = STAGING_ENTRIES_PATH;
    return offline_run(task, NULL);
}

/* `path` is a data directory, its store/, or a conure.db, which is used with its log if it has one. */
static int salvage(const struct config *config, const char *path, struct restored *restored)
{
    char file[LIMIT_PATH_BYTES_MAX + sizeof(DATADIR_REPLICATED_PATH DATADIR_TREE_PATH)],
        data_dir[LIMIT_PATH_BYTES_MAX];
    snprintf(file, sizeof(file), "%s/" DATADIR_TREE_PATH, path);
    bool has_log = find_data_dir(file, data_dir);
    if (!has_log && !file_is_present(file))
        snprintf(file, sizeof(file), staging_has_data_in(path) ? "%s/" DATADIR_TREE_NAME : "%s",
                 path);
    has_log = has_log || find_data_dir(file, data_dir);
    int code = has_log ? salvage_log(config, data_dir) : 0;
    struct program task = offline_task(config, KIND_STORAGED, STAGING_PATH, "--salvage", file);
    task.input = has_log ? STAGING_ENTRIES_PATH : "/dev/null";
    if (!code)
        code = create_store(task, restored);
    if (code || !has_log)
        return code;
    snprintf(file, sizeof(file), "%s/" DATADIR_REPLICATED_PATH, data_dir);
    if (file_is_present(file))
        fprintf(
            stderr,
            "Warning: this is only the data of one member, up to term %llu and revision %llu. "
            "Salvage the others, too.\n"
            "Use the one with the highest term, and of these the one with the highest revision.\n",
            restored->term, restored->index);
    return 0;
}

/* The log of the new cluster begins after the restored state. */
static int begin_cluster(const struct config *config, const struct restored *restored,
                         unsigned long long revision)
{
    char position[64];
    snprintf(position, sizeof(position), "%llu:%llu", revision,
             restored->term ? restored->term : 1);
    int code = 0;
    for (unsigned kind = KIND_STORAGED; kind <= KIND_RAFTD && !code; kind++)
        code = offline_run(offline_task(config, kind, STAGING_PATH, "--begin-cluster", position),
                           NULL);
    if (is_forced)
        (void)unlink(STAGING_PATH "/" DATADIR_FOUNDING_PATH);
    return code;
}

/* If the node of this configuration runs, --data-dir names a copy on the side, to read old keys. */
static bool is_beside_node(const struct config *config)
{
    struct place_port ports[PLACE_PORTS_MAX];
    return config->naming == NAMED_BY_FLAG && place_try_ports(config, ports) &&
           ports[0].code == -EADDRINUSE;
}

static int check_seeds(const struct config *config, struct error *error)
{
    struct formation_own own = {.config = config, .origin = ORIGIN_RESTORE, .cluster_id = ""};
    if (is_forced || !config->seeds_count || is_beside_node(config))
        return 0;
    return founder_check_rivals(&own, error);
}

/* A node that has only waited for a cluster leaves an empty store. Any other file is kept. */
static void remove_unused_files(const struct config *config)
{
    static const char empty[] = "index=0 term=0 keys=0 damaged=0";
    char survey[OFFLINE_OUTPUT_BYTES];
    if (file_is_present(DATADIR_RAFT_PATH "/hard_state"))
        return;
    if (file_is_present(DATADIR_TREE_PATH) &&
        (offline_run(offline_task(config, KIND_STORAGED, ".", "--survey", nullptr), survey) ||
         strncmp(survey, empty, strlen(empty)) != 0))
        return;
    (void)unlink(DATADIR_SEEDS_PATH);
    if (rmdir(DATADIR_RAFT_PATH) < 0 && errno != ENOENT)
        return;
    (void)unlink(DATADIR_TREE_PATH);
    (void)unlink(DATADIR_BACKUP_NAME_PATH);
    (void)rmdir(DATADIR_STORE_PATH);
}

static int enter(const struct config *config, struct error *error)
{
    int lock_fd; /* closed when the process ends */
    int code = datadir_enter(config->data_dir, error);
    if (!code)
        code = datadir_lock("launch", LAUNCH_LOCK_WAIT_MS, &lock_fd, error);
    if (!code)
        remove_unused_files(config);
    if (!code && staging_has_data())
        code = error_set(error, -EEXIST,
                         "%s already contains the data of a node: nothing was changed. Move the "
                         "directory away, or choose another data_dir",
                         config->data_dir);
    return code ? code : staging_begin(error);
}

/* This command creates a node, so without flags it uses ./data, like the command that starts one. An
 * installed node with seeds but no data is waiting for a restore, and would found an empty cluster. */
static int check_place(const struct config *config, struct error *error)
{
    static struct config installed; /* large */
    char *arguments[] = {(char[]){"conure-launch"}, (char[]){"--config"},
                         (char *)(uintptr_t)config_installed_path, NULL};
    int operands;
    if (config->naming != NAMED_BY_DEFAULT || access(config_installed_path, F_OK) < 0)
        return elsewhere_check_mount(config, error);
    if (!config_load(&installed, &(struct config_program){.name = "conure-launch"}, 3, arguments,
                     &operands, error) &&
        installed.seeds_count && !staging_has_data_in(installed.data_dir))
        return error_set(error, -EINVAL,
                         "the installed node has no data, but this would restore into %s: nothing "
                         "was changed. Add --config %s, or for another node --data-dir",
                         config->data_dir, config_installed_path);
    fprintf(stderr,
            "conure-launch: this restores into %s, not into the installed node; for that, add "
            "--config %s\n",
            config->data_dir, config_installed_path);
    return 0;
}

/* data_dir may not exist yet, so its nearest existing parent decides. */
static int check_outside(const struct config *config, const char *path, struct error *error)
{
    char source[LIMIT_PATH_BYTES_MAX], *target = strdupa(config->data_dir);
    if (!find_data_dir(path, source))
        snprintf(source, sizeof(source), "%s", path);
    while (!file_is_present(target) && strlen(target) > 1)
        target = dirname(target);
    char *real = realpath(file_is_present(target) ? target : ".", NULL);
    size_t length = strlen(source);
    bool is_inside =
        real && !strncmp(real, source, length) && (!real[length] || real[length] == '/');
    free(real);
    if (!is_inside || !staging_has_data_in(source))
        return 0;
    return error_set(error, -EEXIST,
                     "this would write into %s: nothing was changed. Move the directory away, or "
                     "choose another data_dir",
                     source);
}

static void print_restored(const struct restored *restored, unsigned long long revision)
{
    struct moment at;
    bool is_time = moment && moment_parse(moment, &at) && at.kind == MOMENT_TIME;
    const char *ago = is_time && !strchr(moment, ':') ? " ago" : "";
    printf(
        "Restored %llu keys as of revision %llu%s%s%s%s%s. The new cluster continues at revision "
        "%llu.\n",
        restored->keys, restored->index, restored->time[0] ? ", " : "", restored->time,
        is_time ? ", the last entry at or before " : "", is_time ? moment : "", ago, revision);
}

/* A moment in a directory of its own is usually wanted for some of its keys. */
static void print_advice(const struct config *config)
{
    if (is_salvage)
        puts("Start this node. If there were other members, add them with empty data directories.");
    else if ((moment && config->naming == NAMED_BY_FLAG) || is_beside_node(config))
        printf("To read the keys, run: conure-storaged --dump %s/" DATADIR_TREE_PATH "\n"
               "A node on this directory would be a second cluster, unless all nodes of the first "
               "are stopped.\n",
               error_word(config->data_dir));
    else
        puts("Start this node, then add the others with empty data directories.");
}

static int restore(const struct config *config, const char *path)
{
    struct restored restored = {.time = ""};
    struct error error = {""};
    int code = check_place(config, &error);
    if (!code && is_salvage)
        code = check_outside(config, path, &error);
    if (!code && !if_new)
        code = check_seeds(config, &error);
    if (!code)
        code = user_become_owner(config->data_dir, &error);
    if (!code)
        code = enter(config, &error);
    if (code)
        return fail_with(code, &error);
    code = unpack(&path, &error);
    int exit_code = code ? fail_with(code, &error)
                         : (is_salvage ? salvage : read_backup)(config, path, &restored);
    unsigned long long revision =
        exit_code ? 0 : revisions_after_restore(restored.index, clock_wall_ms());
    if (!exit_code)
        exit_code = begin_cluster(config, &restored, revision);
    if (exit_code) {
        staging_abandon();
        if (is_salvage) /* the data was moved away, so a start would create an empty, open cluster */
            (void)staging_begin(&error);
        return exit_code;
    }
    code = staging_commit(&error);
    if (code)
        return fail_with(code, &error);
    print_restored(&restored, revision);
    print_advice(config);
    return EXIT_CODE_OK;
}

static int list_moments(const struct config *config, const char *path)
{
    struct program task = offline_task(config, KIND_STORAGED, config->data_dir, "--moments", path);
    task.shows_output = true;
    return offline_run(task, NULL);
}

/* The flags from --follow on belong to a move, and those before it to a file. */
static bool has_misplaced_flag(void)
{
    bool is_for_move = false;
    for (const struct config_flag *flag = flags; flag->name; flag++) {
        is_for_move |= flag->ret_value == &move.endpoints;
        if (!*flag->ret_value || is_for_move == (move.endpoints != NULL))
            continue;
        fprintf(stderr, "conure-launch: restore: --%s %s --follow\n", flag->name,
                is_for_move ? "needs" : "cannot be used with");
        return true;
    }
    return false;
}

int restore_run(const struct config *config, int words_count, char **words)
{
    struct error error = {""};
    if (has_misplaced_flag())
        return EXIT_CODE_USAGE;
    if (move.endpoints && words_count == 1) {
        int code = move.is_undo ? 0 : check_place(config, &error);
        if (!code && !move.is_undo && !staging_has_data_in(config->data_dir))
            code = check_seeds(config, &error);
        return code ? fail_with(code, &error) : move_run(config, &move);
    }
    if (move.endpoints)
        return fail(EXIT_CODE_USAGE, "restore: use either a backup file or --follow");
    if (is_salvage && (moment || is_list))
        return fail(EXIT_CODE_USAGE, "restore: --salvage cannot be used with --at or --list");
    if (words_count != 2)
        return fail(EXIT_CODE_USAGE, "restore: name one backup file or directory");
    int code = if_new && !is_list ? founder_check(config, &error) : 0;
    if (code < 0)
        return fail_with(code, &error);
    if (code == FOUNDER_IS_NOT) {
        printf("Nothing was restored: %s.\n", error.text);
        return EXIT_CODE_OK;
    }
    char *path = unpack_locate(words[1]); /* the working directory will change */
    if (!path)
        return fail_with(error_set_errno(&error, -errno, "%s", words[1]), &error);
    int exit_code = is_list ? list_moments(config, path) : restore(config, path);
    free(path);
    return exit_code;
}

/* Refuses wherever an empty first seed would not create the cluster either. */
static int check_bootstrap(const struct config *config, struct error *error)
{
    struct formation_own own = {.config = config, .origin = ORIGIN_RESTORE, .cluster_id = ""};
    struct reason aside;
    int code = elsewhere_check(config, error);
    if (code || (code = founder_check_rivals(&own, error)))
        return code;
    elsewhere_find_aside(config, &aside);
    return aside.code[0] ? error_set(error, -EEXIST, "nothing was changed: %s", aside.text) : 0;
}

int bootstrap_run(const struct config *config, int words_count, char **)
{
    struct error error = {""};
    if (words_count > 1)
        return fail(EXIT_CODE_USAGE, "bootstrap: no operands are allowed");
    int code = check_bootstrap(config, &error);
    if (code || (code = user_become_owner(config->data_dir, &error)) ||
        (code = enter(config, &error)))
        return fail_with(code, &error);
    int exit_code = begin_cluster(config, &(struct restored){}, 1);
    if (exit_code) {
        staging_abandon();
        return exit_code;
    }
    code = staging_commit(&error);
    if (code)
        return fail_with(code, &error);
    puts("Created an empty cluster. Start this node; the others then join it.");
    return EXIT_CODE_OK;
}
