#include "common/sizing.h"

#include "common/limits.h"
#include "common/memory_limit.h"

#include <sys/param.h>

static constexpr uint64_t MIB = 1 << 20;
/* After the largest requests, a process keeps up to 100 MiB, and so does one of each other daemon. */
static constexpr uint64_t TIGHT_BYTES_PER_PROCESS = 384 * MIB;

/* For example, 512 MiB get 64 MiB for bodies. The minimums of bodies and of uncommitted commands admit the
 * largest request. tests/system/clients/little_memory.py shows how much the budgets need together. */
static const struct {
    uint64_t per_gib, min, max;
} budgets[SIZING_BUDGETS_COUNT] = {
    [SIZING_DEFAULT_FRONTS] = {4, 1, 2 * LIMIT_FRONTS_MAX},
    [SIZING_FRONTS] = {16, 2, 2 * LIMIT_FRONTS_MAX},
    [SIZING_CONNECTIONS] = {4096, 256, LIMIT_CONNECTIONS_CAP},
    [SIZING_STREAMS] = {16384, 2048, UINT64_MAX},
    [SIZING_WATCHES] = {65536, 4096, 131072},
    [SIZING_BODY_BYTES] = {128 * MIB, 2 * LIMIT_VALUE_BYTES_CAP, UINT64_MAX},
    [SIZING_RESPONSE_BYTES] = {128 * MIB, 32 * MIB, 192 * MIB},
    [SIZING_UNCOMMITTED_BYTES] = {64 * MIB, 26 * MIB, LIMIT_UNCOMMITTED_BYTES_MAX},
    [SIZING_LOG_BYTES] = {64 * MIB, 8 * MIB, LIMIT_LOG_MEMORY_BYTES},
    [SIZING_HISTORY_INDEX_BYTES] = {64 * MIB, 8 * MIB, 64 * MIB},
};

/* It rounds up, because the kernel keeps a part of a machine's memory. */
uint64_t sizing_of(enum sizing_budget budget)
{
    uint64_t share = howmany(budgets[budget].per_gib * (memory_limit_bytes() / MIB), 1024);
    return MIN(MAX(share, budgets[budget].min), budgets[budget].max);
}

bool sizing_is_tight(unsigned processes)
{
    return memory_limit_bytes() <= MAX(processes, 2) * TIGHT_BYTES_PER_PROCESS;
}
