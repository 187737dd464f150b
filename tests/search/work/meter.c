#include "tests/search/work/meter.h"

#include <stddef.h>

#define BYTES_PER_BLOCK 64u

void __sanitizer_cov_trace_pc(void);
int __real_memcmp(const void *a, const void *b, size_t length);
int __wrap_memcmp(const void *a, const void *b, size_t length);
void *__real_memcpy(void *to, const void *from, size_t length);
void *__wrap_memcpy(void *to, const void *from, size_t length);
uint32_t __real_crc32c(uint32_t crc, const void *bytes, size_t length);
uint32_t __wrap_crc32c(uint32_t crc, const void *bytes, size_t length);

static uint64_t blocks, reported, silent_blocks, limit = UINT64_MAX;
static void (*exceeded)(void);

void __sanitizer_cov_trace_pc(void)
{
    if (++blocks > limit)
        exceeded();
}

int __wrap_memcmp(const void *a, const void *b, size_t length)
{
    blocks += 1 + length / BYTES_PER_BLOCK;
    return __real_memcmp(a, b, length);
}

void *__wrap_memcpy(void *to, const void *from, size_t length)
{
    blocks += 1 + length / BYTES_PER_BLOCK;
    return __real_memcpy(to, from, length);
}

uint32_t __wrap_crc32c(uint32_t crc, const void *bytes, size_t length)
{
    blocks += 1 + length / BYTES_PER_BLOCK;
    return __real_crc32c(crc, bytes, length);
}

void meter_start(uint64_t blocks_max, void (*on_exceeded)(void))
{
    blocks = reported = silent_blocks = 0;
    limit = blocks_max;
    exceeded = on_exceeded;
}

void meter_on_progress(void *context)
{
    (void)context;
    if (blocks - reported > silent_blocks)
        silent_blocks = blocks - reported;
    reported = blocks;
}

struct meter meter_stop(void)
{
    meter_on_progress(NULL);
    limit = UINT64_MAX;
    return (struct meter){blocks, silent_blocks};
}
