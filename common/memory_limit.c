#include "common/memory_limit.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysinfo.h>

#define GROUP_BYTES 1024u
#define AMPLE_MIB 1800u /* the kernel keeps a part of a machine's 2 GiB */
#define VERSION_1 "/sys/fs/cgroup/memory"
#define VERSION_2 "/sys/fs/cgroup"

/* Returns the number after the label. UINT64_MAX: the file is missing, or says "max". */
static uint64_t read_number(const char *top, const char *group, const char *name, const char *label)
{
    char text[2 * GROUP_BYTES];
    unsigned long long number = UINT64_MAX;
    (void)snprintf(text, sizeof(text), "%s%s/%s", top, group, name);
    FILE *file = fopen(text, "re");
    while (file && fgets(text, sizeof(text), file))
        if (!strncmp(text, label, strlen(label)))
            (void)sscanf(text + strlen(label), "%llu", &number);
    if (file)
        (void)fclose(file);
    return number;
}

static void lower_to(uint64_t *bytes, const char *top, const char *group, const char *name)
{
    uint64_t limit = read_number(top, group, name, "");
    if (limit && limit < *bytes)
        *bytes = limit;
}

/* A line has the group in version 2 of cgroups, "0::/system.slice/a.service", or in version 1,
 * "4:memory:/system.slice/a.service". The limits of its parents apply too. In a container, only the top
 * may exist, which is then the own group. */
static void read_group(struct memory_group *found, const char *line)
{
    char group[GROUP_BYTES];
    uint64_t kills = UINT64_MAX;
    bool is_version_1 = sscanf(line, "%*u:memory:%1000[^\n]", group) == 1;
    if (!is_version_1 && sscanf(line, "0::%1000[^\n]", group) != 1)
        return;
    for (char *end = strchr(group, '\0'); end; end = strrchr(group, '/')) {
        *end = '\0';
        if (is_version_1) {
            lower_to(&found->limit_bytes, VERSION_1, group, "memory.limit_in_bytes");
        } else {
            lower_to(&found->limit_bytes, VERSION_2, group, "memory.max");
            lower_to(&found->limit_bytes, VERSION_2, group, "memory.high");
        }
        if (kills == UINT64_MAX) /* those of a parent include other programs */
            kills = is_version_1 ? read_number(VERSION_1, group, "memory.oom_control", "oom_kill ")
                                 : read_number(VERSION_2, group, "memory.events", "oom_kill ");
    }
    found->kills += kills == UINT64_MAX ? 0 : kills;
}

struct memory_group memory_group_of(pid_t pid)
{
    char line[GROUP_BYTES] = "/proc/self/cgroup";
    struct sysinfo machine = {0};
    (void)sysinfo(&machine);
    struct memory_group found = {.limit_bytes = (uint64_t)machine.totalram * machine.mem_unit};
    if (pid)
        (void)snprintf(line, sizeof(line), "/proc/%d/cgroup", (int)pid);
    FILE *groups = fopen(line, "re");
    while (groups && fgets(line, sizeof(line), groups))
        read_group(&found, line);
    if (groups)
        (void)fclose(groups);
    return found;
}

uint64_t memory_limit_bytes(void)
{
    static uint64_t bytes;
    if (!bytes)
        bytes = memory_group_of(0).limit_bytes;
    return bytes;
}

uint64_t memory_limit_scale(uint64_t bytes)
{
    uint64_t mib = memory_limit_bytes() >> 20;
    return mib < AMPLE_MIB ? bytes * mib / 2048 : bytes;
}
