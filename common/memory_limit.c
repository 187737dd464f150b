#include "common/memory_limit.h"

#include "common/cgroup.h"

#include <sys/sysinfo.h>

#define AMPLE_MIB 1800u /* the kernel keeps a part of a machine's 2 GiB */

static void lower_to(uint64_t *bytes, const char *directory, const char *name)
{
    uint64_t limit = cgroup_read(directory, name, "", 0);
    if (limit && limit < *bytes)
        *bytes = limit;
}

static void read_group(void *context, const char *directory, bool is_version_1)
{
    struct memory_group *found = context;
    if (is_version_1) {
        lower_to(&found->limit_bytes, directory, "memory.limit_in_bytes");
    } else {
        lower_to(&found->limit_bytes, directory, "memory.max");
        lower_to(&found->limit_bytes, directory, "memory.high");
    }
    if (found->kills == UINT64_MAX) /* those of a parent include other programs */
        found->kills = cgroup_read(directory, is_version_1 ? "memory.oom_control" : "memory.events",
                                   "oom_kill ", 0);
}

struct memory_group memory_group_of(pid_t pid)
{
    struct sysinfo machine = {0};
    (void)sysinfo(&machine);
    struct memory_group found = {.limit_bytes = (uint64_t)machine.totalram * machine.mem_unit,
                                 .kills = UINT64_MAX};
    cgroup_walk(pid, "memory", read_group, &found);
    found.kills = found.kills == UINT64_MAX ? 0 : found.kills;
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
