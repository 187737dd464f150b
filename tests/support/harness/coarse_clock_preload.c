/* A library for LD_PRELOAD: CLOCK_MONOTONIC_COARSE advances by $COARSE_STEP_MS with each reading, and
 * never otherwise. Only common/progress.c reads it, so a test decides whether work seems long. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    static long ms;
    if (clock != CLOCK_MONOTONIC_COARSE)
        return (int)syscall(SYS_clock_gettime, clock, now);
    const char *step = getenv("COARSE_STEP_MS");
    ms += step ? strtol(step, NULL, 10) : 0;
    *now = (struct timespec){ms / 1000, ms % 1000 * 1000000};
    return 0;
}
