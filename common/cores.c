#include "common/cores.h"

#include "common/cgroup.h"

#include <sched.h>
#include <stdlib.h>

static void lower_to_quota(void *context, const char *directory, bool is_version_1)
{
    unsigned *cores = context;
    uint64_t quota = cgroup_read(directory, is_version_1 ? "cpu.cfs_quota_us" : "cpu.max", "", 0);
    uint64_t period = is_version_1 ? cgroup_read(directory, "cpu.cfs_period_us", "", 0)
                                   : cgroup_read(directory, "cpu.max", "", 1);
    if (period && period != UINT64_MAX && quota / period < *cores)
        *cores = quota <= period ? 1 : (unsigned)((quota + period / 2) / period);
}

static unsigned count_usable(void)
{
    cpu_set_t set;
    unsigned cores = sched_getaffinity(0, sizeof(set), &set) ? 1 : (unsigned)CPU_COUNT(&set);
    cgroup_walk(0, "cpu", lower_to_quota, &cores);
    return cores;
}

unsigned cores_count(void)
{
    static unsigned cores;
    const char *imitated = cores ? NULL : getenv(CORES_VARIABLE);
    if (imitated)
        cores = (unsigned)strtoul(imitated, NULL, 10);
    if (!cores)
        cores = count_usable();
    return cores;
}
