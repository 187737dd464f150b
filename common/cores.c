#include "common/cores.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

static unsigned count_usable(void)
{
    cpu_set_t set;
    unsigned cores = sched_getaffinity(0, sizeof(set), &set) ? 1 : (unsigned)CPU_COUNT(&set);
    char line[64], *end = NULL;
    FILE *file = fopen("/sys/fs/cgroup/cpu.max", "re");
    if (!file)
        return cores;
    double quota = fgets(line, sizeof(line), file) ? strtod(line, &end) : 0; /* "max" is 0 */
    double period = quota > 0 ? strtod(end, NULL) : 0;
    if (quota < period * cores)
        cores = quota <= period ? 1 : (unsigned)(quota / period + 0.5);
    (void)fclose(file);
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
