/* Declares sigabbrev_np, which glibc has only since 2.32. */
#pragma once

#include <string.h>

#if !__GLIBC_PREREQ(2, 32)
extern const char *const sys_sigabbrev[];

static inline const char *sigabbrev_np(int signal_number)
{
    return sys_sigabbrev[signal_number];
}
#endif
