#include "deploy/admin/doctor/doctor.h"

#include "common/datadir.h"
#include "deploy/admin/base/print.h"
#include "deploy/admin/base/user.h"
#include "deploy/admin/doctor/checks.h"
#include "deploy/admin/node/files.h"
#include "deploy/admin/node/place.h"

#include <curl/curl.h>
#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

const struct config_program doctor_program = {
    .name = "conure-launch doctor",
    .purpose =
        "Checks the configuration, this machine, the node and the other members, and says how to "
        "solve each problem. Exits with 1 if there is one. Before the first start of the node, "
        "pass its --config or its flags. Afterwards, --data-dir is enough.",
    .has_late_flags = true,
    .finds_node = true,
    .shown_settings = "--data-dir",
};

/* Whether the working directory contains files, but none of a node. */
static bool is_foreign(void)
{
    static const char *const own[] = {DATADIR_RUN_PATH,  DATADIR_STORE_PATH,     DATADIR_RAFT_PATH,
                                      DATADIR_TREE_NAME, DATADIR_RESTORING_PATH, "lost+found"};
    const struct dirent *entry;
    bool has_own = false, has_other = false;
    DIR *directory = opendir(".");
    while (directory && (entry = readdir(directory))) {
        bool is_own = false;
        for (size_t i = 0; i < sizeof(own) / sizeof(*own); i++)
            is_own = is_own || !strcmp(entry->d_name, own[i]);
        has_own = has_own || is_own;
        has_other = has_other || (!is_own && entry->d_name[0] != '.');
    }
    if (directory)
        (void)closedir(directory);
    return has_other && !has_own;
}

static bool links_to(pid_t pid, const char *name, const char *target)
{
    char path[64], found[PATH_MAX] = "";
    snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);
    return readlink(path, found, sizeof(found) - 1) > 0 && !strcmp(found, target);
}

/* The launcher that still holds the deleted lock file of this directory, or 0. A node in a container may
 * have the same path, but it has another network namespace. */
static pid_t find_deleted_node(const char *data_dir)
{
    char real[PATH_MAX] = "", lock[PATH_MAX + 32], network[64] = "", *name;
    glob_t fds = {0};
    pid_t found = 0;
    (void)!realpath(data_dir, real); /* if it fails, this ends with the part that is missing */
    snprintf(lock, sizeof(lock), "%s/" DATADIR_RUN_PATH "/launch.lock (deleted)", real);
    (void)!readlink("/proc/self/ns/net", network, sizeof(network) - 1);
    (void)glob("/proc/[0-9]*/fd/{?,??}", GLOB_NOSORT | GLOB_BRACE, NULL, &fds);
    for (size_t i = 0; i < fds.gl_pathc && !found; i++) {
        pid_t pid = (pid_t)strtol(fds.gl_pathv[i] + strlen("/proc/"), &name, 10);
        found = links_to(pid, name + 1, lock) && links_to(pid, "ns/net", network) ? pid : 0;
    }
    globfree(&fds);
    return found;
}

/* A node creates its directory, but if --data-dir is the only setting, it is more likely mistyped than new. */
static int enter(struct doctor *doctor, struct error *error)
{
    const struct config *config = doctor->config;
    int code = datadir_visit(config->data_dir, error);
    doctor->is_new =
        code || (access(DATADIR_RUN_PATH, F_OK) < 0 && access(DATADIR_STORE_PATH, F_OK) < 0);
    doctor->is_running = !doctor->is_new && datadir_lock_owner("launch");
    pid_t pid = doctor->is_running ? 0 : find_deleted_node(code ? config->data_dir : ".");
    if (pid)
        return error_set(
            error, -ENOENT,
            "the node still runs (pid %d), but %s or files in it were deleted. If it is the only "
            "member, first save its keys with conure-repl --server URL export. Then stop it, and "
            "see deploy/docs/clustering.md#replace-only-the-data, or restore a backup",
            (int)pid, config->data_dir);
    if (code == -ENOENT && config->naming == NAMED_BY_FLAG && settings_are_defaults(config))
        return error_set(
            error, code,
            "cannot use data directory %s: %s. To check a node before its first start, "
            "give this command all of its flags",
            config->data_dir, strerror(ENOENT));
    if (!code && is_foreign())
        return error_set(error, -EINVAL,
                         "%s is not the data directory of a node: it has other files",
                         config->data_dir);
    user_find(config, !code, doctor->is_new, false);
    return code == -ENOENT ? place_enter_parent(config->data_dir, error) : code;
}

int doctor_run(const struct config *config, int words_count, char **words)
{
    static const struct {
        const char *name;
        void (*run)(struct doctor *doctor);
        void (*shared)(const struct config *config); /* instead: other commands run it, too */
    } checks[] = {
        {"settings", check_settings},
        {"config", .shared = files_check_data_path},
        {"config", .shared = files_check_configuration},
        {"data_dir", check_directory},
        {"store", check_store},
        {"repairs", check_repairs},
        {"disk", check_disk},
        {"ports", check_ports},
        {"memory", check_machine},
        {"key", .shared = files_check_keys},
        {"key", check_crypto_policy},
        {"certificate", .shared = files_check_certificate},
        {"identity", .shared = files_check_identity},
        {"names", check_names},
        {"snapshot", check_snapshot},
        {"node", check_node},
        {"quota", check_quota},
        {"scrub", check_scrub},
        {"backup", check_backup},
        {"clients", check_clients},
        {"members", check_members},
        {"upgrade", check_upgrade},
        {"time", check_time},
    };
    struct doctor doctor = {.config = config};
    struct error error = {""};
    (void)words_count, (void)words;
    (void)curl_global_init(CURL_GLOBAL_DEFAULT);
    if (enter(&doctor, &error)) {
        print_escaped(stderr, "%s: %s\n", doctor_program.name, error.text);
        return EXIT_CODE_FAILURE;
    }
    for (size_t i = 0; i < sizeof(checks) / sizeof(*checks); i++) {
        findings_begin(checks[i].name);
        if (checks[i].shared)
            checks[i].shared(doctor.config);
        else
            checks[i].run(&doctor);
        (void)fflush(stdout);
    }
    return findings_problems() ? EXIT_CODE_FAILURE : EXIT_CODE_OK;
}
