#include "common/entropy.h"

#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

uint64_t entropy_number(void)
{
    uint64_t number = 0;
    while (number == 0)
        if (getrandom(&number, sizeof(number), 0) != (ssize_t)sizeof(number))
            abort(); /* the kernel always returns 8 bytes at once */
    return number;
}

/* Even if the clock is rolled back too, nothing happens again in the same nanosecond. */
uint64_t entropy_unrepeatable_number(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_REALTIME, &now);
    uint64_t number = entropy_number() + (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
    return number ? number : 1;
}
