/* Checks the continuous backup. A node serves its clients without it, so readiness does not show its failure. */
#include "common/config/backup_dir.h"
#include "common/config/owners.h"
#include "common/process/helper.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/user.h"
#include "deploy/admin/doctor/checks.h"

#include <errno.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SECTION "backup-restore.md#point-in-time-recovery"
#define UNDER_WAY "a copy of the data is not complete yet" /* archive_fill_status */

/* No cache answers statvfs. Returns false after a problem. */
static bool responds(const char *path)
{
    int fd = -1;
    pid_t pid = helper_start("conure-doctor", &fd);
    if (!pid)
        _exit(statvfs(path, &(struct statvfs){0}) != 0);
    if (pid < 0 || helper_finish(pid, fd, BACKUP_DIR_MS_MAX))
        return true;
    finding_problem(SECTION,
                    "no backup is written: the volume of backup_dir %s does not respond" THEN
                    "Check its server. The backup then continues by itself.",
                    path);
    return false;
}

/* For a local backup_dir, other checks have covered this. Returns false after a problem. */
static bool is_suitable(const struct doctor *doctor)
{
    const struct config *config = doctor->config;
    struct error error = {""};
    if (doctor->is_new || backup_dir_is_local(config, ".") ||
        !(backup_dir_check(config, ".", &error) ||
          owners_check_backup(config, user_of_node(), &error)))
        return true;
    finding_problem(SECTION, "%s", error.text);
    return false;
}

/* A new node creates its folder in the directory. Returns false after a problem. */
static bool is_usable(const struct doctor *doctor)
{
    const char *path = doctor->config->backup_dir;
    user_become_node();
    int code = access(path, doctor->is_new ? W_OK | X_OK : X_OK) < 0 ? errno : 0;
    user_return();
    if (!code)
        return true;
    finding_problem(SECTION,
                    "no backup is written to backup_dir %s: %s" THEN
                    "Mount its volume, or create the directory." RUN_AS_ROOT
                    "install -d -m 700 -o %s %s",
                    path, strerror(code), user_name(user_of_node()), finding_word(path));
    return false;
}

static void ask_node(const struct config *config)
{
    struct fetched status = fetch(config, (struct fetch_call){.path = "/status"});
    const char *problem = json_get_text(status.json, "backup_problem");
    if (!strcmp(problem, UNDER_WAY))
        finding_warning("%s: %s", config->backup_dir, problem);
    else if (problem[0])
        finding_problem(SECTION, "no backup is written: %s", problem);
    else if (json_get(status.json, "backup_revision"))
        finding_ok("%s is being written", config->backup_dir);
    else
        finding_warning("the node does not report a backup: storaged is down, or has not been "
                        "restarted since backup_dir was set");
    fetched_free(&status);
}

void check_backup(struct doctor *doctor)
{
    const struct config *config = doctor->config;
    if (!config->backup_dir[0])
        finding_ok("backup_dir is not set, so this node writes no continuous backup");
    else if (!responds(config->backup_dir) || !is_usable(doctor) || !is_suitable(doctor))
        return;
    else if (doctor->is_running)
        ask_node(config);
    else
        finding_ok("the node can use %s", config->backup_dir);
}
