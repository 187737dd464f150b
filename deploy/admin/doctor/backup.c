/* Checks the continuous backup. A node serves its clients without it, so readiness does not show its failure. */
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/user.h"
#include "deploy/admin/doctor/checks.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define SECTION "point-in-time.md"
#define UNDER_WAY "a copy of the data is not complete yet" /* archive_fill_status */

/* A new node creates its folder in the directory. Returns false after a problem. */
static bool is_usable(const struct doctor *doctor)
{
    const char *path = doctor->config->backup_dir;
    user_become_node();
    int code = access(path, doctor->is_new ? W_OK | X_OK : X_OK) < 0 ? errno : 0;
    user_return();
    if (!code)
        return true;
    finding_problem(
        SECTION,
        "no backup is written to backup_dir %s: %s" THEN
        "Mount its volume, or create the directory.%s" RUN_AS_ROOT "install -d -m 700 -o %s %s",
        path, strerror(code), doctor->is_running ? " Then run conure-launch restart storaged." : "",
        user_name(user_of_node()), finding_word(path));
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
    else if (!is_usable(doctor))
        return;
    else if (doctor->is_running)
        ask_node(config);
    else
        finding_ok("the node can use %s", config->backup_dir);
}
