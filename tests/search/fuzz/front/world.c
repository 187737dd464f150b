#include "tests/search/fuzz/front/world.h"

#include "common/entropy.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct world world = {.now_us = 1000000000};

unsigned world_below(size_t count)
{
    return (unsigned)chance_below(&world.chance, count);
}

bool world_one_in(unsigned count)
{
    return !world_below(count);
}

void world_fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fprintf(stderr, "\nat %llu ms\n", (unsigned long long)clock_monotonic_ms());
    abort();
}

const char *find_text(const struct buffer *buffer, const char *text)
{
    return buffer->length ? memmem(buffer->bytes, buffer->length, text, strlen(text)) : NULL;
}

void drop_front(struct buffer *buffer, size_t length)
{
    buffer->length -= length;
    if (length)
        memmove(buffer->bytes, buffer->bytes + length, buffer->length);
}

/* ---- in place of common/clock.c and common/entropy.c ---- */

/* Work that is limited by time must see it pass. */
uint64_t clock_monotonic_us(void)
{
    return world.now_us += 20;
}

uint64_t clock_monotonic_ms(void)
{
    return world.now_us / 1000;
}

uint64_t clock_boot_ms(void)
{
    return clock_monotonic_ms();
}

uint64_t clock_wall_ms(void)
{
    return clock_monotonic_ms();
}

uint64_t entropy_number(void)
{
    return chance_next(&world.chance) | 1;
}
