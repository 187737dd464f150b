#include "deploy/admin/base/user.h"

#include "common/config/places.h"
#include "common/datadir.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/securebits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define GROUPS_MAX 64

struct identity {
    uid_t user;
    gid_t group, groups[GROUPS_MAX];
    int groups_count;
};

static struct identity node, own;
static bool owns_directory; /* the user of the node, unless that is root */

/* systemd and Kubernetes add groups that /etc/group does not know. */
static void read_groups(pid_t pid)
{
    char path[32], line[1024];
    snprintf(path, sizeof(path), "/proc/%d/status", (int)pid);
    FILE *file = fopen(path, "re");
    if (!file)
        return;
    while (fgets(line, sizeof(line), file)) {
        char *rest = NULL;
        const char *name = strtok_r(line, ":", &rest), *word;
        if (!strcmp(name, "Gid"))
            node.group = (gid_t)strtoul(rest, NULL, 10);
        if (strcmp(name, "Groups") != 0)
            continue;
        node.groups_count = 0;
        while (node.groups_count < GROUPS_MAX && (word = strtok_r(NULL, " \t\n", &rest)))
            node.groups[node.groups_count++] = (gid_t)strtoul(word, NULL, 10);
    }
    (void)fclose(file);
}

bool user_is_of_service(const struct config *config)
{
    return config->naming == NAMED_INSTALLED ||
           (config->naming == NAMED_BY_FILE && config->file[0] &&
            places_is_of_service(config->file));
}

void user_find(const struct config *config, bool has_directory, bool is_new, bool expects_unit)
{
    struct stat status = {.st_uid = geteuid(), .st_gid = getegid()};
    own = (struct identity){.user = geteuid(), .group = getegid()};
    own.groups_count = getgroups(GROUPS_MAX, own.groups);
    if (has_directory)
        (void)stat(".", &status);
    if (!is_new && status.st_uid == 0) /* as the top of a volume; the node creates run/ */
        (void)stat(DATADIR_RUN_PATH, &status);
    owns_directory = has_directory && status.st_uid != 0;
    bool is_unknown = is_new && status.st_uid == 0;
    bool is_installed = config->naming == NAMED_INSTALLED ||
                        (expects_unit && user_is_of_service(config)) ||
                        !strcmp(config->data_dir, INSTALLED_DATA_DIR);
    const struct passwd *entry = is_unknown && is_installed
                                     ? getpwnam(INSTALLED_USER)
                                     : getpwuid(is_unknown ? own.user : status.st_uid);
    node = (struct identity){.user = is_unknown ? own.user : status.st_uid, .group = status.st_gid};
    if (entry) {
        node = (struct identity){entry->pw_uid, entry->pw_gid, .groups_count = GROUPS_MAX};
        if (getgrouplist(entry->pw_name, node.group, node.groups, &node.groups_count) < 0)
            node.groups_count = GROUPS_MAX;
    }
    pid_t launcher = is_new ? 0 : datadir_lock_owner("launch");
    if (launcher)
        read_groups(launcher);
}

uid_t user_of_node(void)
{
    return node.user;
}

uid_t user_of_writer(void)
{
    return owns_directory ? node.user : own.user;
}

const char *user_name(uid_t user)
{
    static char number[16];
    const struct passwd *entry = getpwuid(user);
    snprintf(number, sizeof(number), "%u", user);
    return entry ? entry->pw_name : number;
}

/* The saved user id stays that of root. If a step is not permitted, the checks use the old rights. */
static void become(const struct identity *identity)
{
    if (own.user != 0 || node.user == 0)
        return;
    (void)!setresuid(0, 0, 0);
    (void)setgroups(identity->groups_count > 0 ? (size_t)identity->groups_count : 0,
                    identity->groups);
    (void)!setresgid(identity->group, identity->group, identity->group);
    (void)!setresuid(identity->user, identity->user, 0);
}

void user_become_node(void)
{
    become(&node);
}

void user_become_writer(void)
{
    if (owns_directory)
        become(&node);
}

void user_return(void)
{
    become(&own);
}

/* Leaves only CAP_DAC_READ_SEARCH, which a container may lack. */
static int keep_reading(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[2] = {{0}};
    (void)syscall(SYS_capget, &header, sets);
    uint32_t kept = sets[0].permitted & CAP_TO_MASK(CAP_DAC_READ_SEARCH);
    sets[0] = (struct __user_cap_data_struct){kept, kept, kept};
    sets[1] = (struct __user_cap_data_struct){0};
    if (syscall(SYS_capset, &header, sets) < 0)
        return -errno;
    (void)prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_DAC_READ_SEARCH, 0, 0);
    return 0;
}

int user_become_owner(const char *directory, struct error *error)
{
    struct stat status;
    if (geteuid() != 0 || stat(directory, &status) < 0 || status.st_uid == 0)
        return 0;
    const struct passwd *entry = getpwuid(status.st_uid);
    gid_t group = entry ? entry->pw_gid : status.st_gid;
    (void)prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP);
    bool has_failed = setgroups(0, NULL) < 0 || setresgid(group, group, group) < 0 ||
                      setresuid(status.st_uid, status.st_uid, status.st_uid) < 0;
    int code = has_failed ? -errno : keep_reading();
    return code ? error_set_errno(error, code, "cannot become %s, the owner of %s",
                                  user_name(status.st_uid), directory)
                : 0;
}
