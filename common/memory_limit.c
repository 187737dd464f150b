#include "common/memory_limit.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysinfo.h>

#define GROUP_BYTES 1024u

/* The file may be missing, or say "max". */
static void lower_to(uint64_t *bytes, const char *top, const char *group, const char *name)
{
    char path[2 * GROUP_BYTES];
    unsigned long long limit;
    (void)snprintf(path, sizeof(path), "%s%s/%s", top, group, name);
    FILE *file = fopen(path, "re");
    if (!file)
        return;
    if (fscanf(file, "%llu", &limit) == 1 && limit && limit < *bytes)
        *bytes = limit;
    (void)fclose(file);
}

/* A line has the group in version 2 of cgroups, "0::/system.slice/a.service", or in version 1,
 * "4:memory:/system.slice/a.service". The limits of its parents apply too. In a container, only the top
 * may exist, which is then the own group. */
static void lower_to_group(uint64_t *bytes, const char *line)
{
    char group[GROUP_BYTES];
    bool is_version_1 = sscanf(line, "%*u:memory:%1000[^\n]", group) == 1;
    if (!is_version_1 && sscanf(line, "0::%1000[^\n]", group) != 1)
        return;
    for (char *end = strchr(group, '\0'); end; end = strrchr(group, '/')) {
        *end = '\0';
        if (is_version_1) {
            lower_to(bytes, "/sys/fs/cgroup/memory", group, "memory.limit_in_bytes");
        } else {
            lower_to(bytes, "/sys/fs/cgroup", group, "memory.max");
            lower_to(bytes, "/sys/fs/cgroup", group, "memory.high");
        }
    }
}

uint64_t memory_limit_bytes(void)
{
    static uint64_t bytes;
    char line[GROUP_BYTES];
    struct sysinfo machine;
    if (bytes || sysinfo(&machine))
        return bytes;
    bytes = (uint64_t)machine.totalram * machine.mem_unit;
    FILE *groups = fopen("/proc/self/cgroup", "re");
    while (groups && fgets(line, sizeof(line), groups))
        lower_to_group(&bytes, line);
    if (groups)
        (void)fclose(groups);
    return bytes;
}
