/* ISA-L uses the processor's CRC-32C instruction if there is one. Its caller must invert the
 * initial and the final value. */
#include "common/crc32c.h"

#include <isa-l/crc.h>
#include <limits.h>

/* ISA-L's AVX-512 code leaves the upper halves of the vector registers in use. On some of Intel's
 * processors, every later switch between our SSE code and the C library's AVX code then takes over a
 * hundred cycles. */
#ifdef __x86_64__
__attribute__((target("avx"))) static void clear_upper_halves(void)
{
    __builtin_ia32_vzeroupper();
}
#endif

uint32_t crc32c(uint32_t crc, const void *bytes, size_t length)
{
    unsigned char *at = (unsigned char *)(uintptr_t)
        bytes; /* ISA-L only reads, although the parameter is not const */
    uint32_t state = ~crc;
    while (length > 0) {
        int part = length > INT_MAX ? INT_MAX : (int)length;
        state = crc32_iscsi(at, part, state);
        at += part;
        length -= (size_t)part;
    }
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx"))
        clear_upper_halves();
#endif
    return ~state;
}
