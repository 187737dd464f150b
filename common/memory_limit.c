#include "common/memory_limit.h"

#include <stdbool.h>
#include <stdio.h>
#include <sys/sysinfo.h>

/* This file has the group in version 2 of cgroups, "0::/system.slice/a.service", or in version 1,
 * "4:memory:/system.slice/a.service". In a container, the own group is mounted at the top. */
static FILE *open_group_limit(void)
{
    char line[1024], path[sizeof(line) + 64], group[sizeof(line)] = "";
    bool is_version_1 = false;
    FILE *groups = fopen("/proc/self/cgroup", "re");
    if (!groups)
        return NULL;
    while (!is_version_1 && fgets(line, sizeof(line), groups)) {
        (void)sscanf(line, "0::%1000[^\n]", group);
        is_version_1 = sscanf(line, "%*u:memory:%1000[^\n]", group) == 1;
    }
    (void)fclose(groups);
    (void)snprintf(path, sizeof(path),
                   is_version_1 ? "/sys/fs/cgroup/memory%s/memory.limit_in_bytes"
                                : "/sys/fs/cgroup%s/memory.max",
                   group);
    FILE *file = fopen(path, "re");
    return file ? file : fopen("/sys/fs/cgroup/memory/memory.limit_in_bytes", "re");
}

static uint64_t read_limit(void)
{
    struct sysinfo machine;
    unsigned long long group_bytes;
    uint64_t bytes = sysinfo(&machine) ? 0 : (uint64_t)machine.totalram * machine.mem_unit;
    FILE *file = open_group_limit();
    if (!file)
        return bytes;
    if (fscanf(file, "%llu", &group_bytes) == 1 && group_bytes < bytes)
        bytes = group_bytes;
    (void)fclose(file);
    return bytes;
}

uint64_t memory_limit_bytes(void)
{
    static uint64_t bytes;
    if (!bytes)
        bytes = read_limit();
    return bytes;
}
