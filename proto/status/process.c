#include "proto/status/process.h"

#include "common/log_queue.h"
#include "common/process/daemon.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

static uint64_t resident_bytes(void)
{
    unsigned long long pages = 0;
    FILE *file = fopen("/proc/self/statm", "re");
    if (!file)
        return 0;
    if (fscanf(file, "%*u %llu", &pages) != 1)
        pages = 0;
    (void)fclose(file);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

static uint64_t cpu_us(void)
{
    struct rusage usage;
    if (getrusage(RUSAGE_SELF, &usage))
        return 0;
    return (uint64_t)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000000u +
           (uint64_t)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
}

void process_describe(const char *directory, struct process *ret_process)
{
    const char *restarts = getenv(DAEMON_RESTARTS_VARIABLE);
    struct statvfs disk;
    *ret_process = (struct process){.restarts = restarts ? strtoul(restarts, NULL, 10) : 0,
                                    .memory_bytes = resident_bytes(),
                                    .cpu_us = cpu_us(),
                                    .log_lines_lost = log_queue_totals()->lines_lost};
    if (directory && !statvfs(directory, &disk)) {
        ret_process->disk_free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
        ret_process->disk_bytes = (uint64_t)disk.f_blocks * disk.f_frsize;
    }
}
