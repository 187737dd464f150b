/* XXH3 chooses its instructions when it is compiled. With AVX2, it is twice as fast. */
#if defined(__x86_64__) && defined(__clang__)
#include <immintrin.h>
#define XXH_VECTOR XXH_AVX2
#pragma clang attribute push([[gnu::target("avx2")]], apply_to = function)
#elif defined(__x86_64__)
#pragma GCC target("avx2")
#endif

#include "storaged/tree/record.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t record_value_hash_avx2(struct bytes value)
{
    return XXH3_64bits(value.bytes, value.length);
}

#if defined(__x86_64__) && defined(__clang__)
#pragma clang attribute pop
#endif
