/* With CONURE_COLD, storaged's loop always seems to have waited for the disk, and pages seem to be
 * missing at random. So scouts run and fail everywhere, and requests wait (storaged/store/fetcher.h).
 * This file is linked into unit tests, and preloaded into nodes. */
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MISSING_ONE_IN 4

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */
__attribute__((visibility("default"))) int getrusage(__rusage_who_t who, struct rusage *usage)
{
    static long faults;
    int code = (int)syscall(SYS_getrusage, who, usage);
    if (who == RUSAGE_THREAD && getenv("CONURE_COLD"))
        usage->ru_majflt += ++faults;
    return code;
}

__attribute__((visibility("default"))) int mincore(void *start, size_t bytes,
                                                   unsigned char *is_cached)
{
    static unsigned short seed[3];
    int code = (int)syscall(SYS_mincore, start, bytes, is_cached);
    if (getenv("CONURE_COLD") && nrand48(seed) / 256 % MISSING_ONE_IN == 0)
        is_cached[0] = 0;
    return code;
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
