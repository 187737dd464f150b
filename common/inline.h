/* For code that interprets a constant table. If the loop is EACH_ROW and its functions are ALWAYS_INLINE,
 * the compiler evaluates the table, and only the code for its rows remains. */
#pragma once

#define ALWAYS_INLINE static inline __attribute__((always_inline))
/* The last row of the array only marks its end. */
#define EACH_ROW(rows, i) UNROLL for (size_t i = 0; (i) + 1 < sizeof(rows) / sizeof(*(rows)); (i)++)

#if defined(__SANITIZE_ADDRESS__) /* the compiler warns if it cannot unroll it */
#define UNROLL
#elif defined(__clang__)
#define UNROLL _Pragma("unroll")
#else
#define UNROLL _Pragma("GCC unroll 32")
#endif
