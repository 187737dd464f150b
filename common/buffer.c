#include "common/buffer.h"

#include "common/logger.h"

#include <assert.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BUFFER_BYTES_MIN 256u
#define PRINTF_BYTES 128u /* reserved first; longer texts are formatted twice */

void memory_fail(size_t bytes)
{
    logger_error("out_of_memory", "bytes=%zu", bytes);
    abort();
}

static void *memory_or_fail(void *memory, size_t bytes)
{
    if (!memory)
        memory_fail(bytes);
    return memory;
}

/* Not inlined, so that the usual case of buffer_reserve saves no registers. */
__attribute__((noinline)) static uint8_t *grow(struct buffer *buffer, size_t wanted)
{
    size_t capacity = buffer->capacity ? buffer->capacity / 2 * 3 : BUFFER_BYTES_MIN;
    if (capacity < wanted)
        capacity = wanted;
    if (buffer->is_borrowed)
        buffer->bytes = memcpy(memory_new(capacity), buffer->bytes, buffer->length);
    else
        buffer->bytes = memory_resize(buffer->bytes, capacity);
    buffer->is_borrowed = false;
    buffer->capacity = capacity;
    return buffer->bytes + buffer->length;
}

uint8_t *buffer_reserve(struct buffer *buffer, size_t more)
{
    size_t wanted;
    if (ckd_add(&wanted, buffer->length, more))
        memory_fail(more);
    if (wanted > buffer->capacity || !buffer->bytes)
        return grow(buffer, wanted);
    return buffer->bytes + buffer->length;
}

void buffer_append(struct buffer *buffer, const void *bytes, size_t length)
{
    if (!length)
        return;
    memcpy(buffer_reserve(buffer, length), bytes, length);
    buffer->length += length;
}

void buffer_printf(struct buffer *buffer, const char *format, ...)
{
    size_t space = PRINTF_BYTES, length;
    for (;;) {
        char *into = (char *)buffer_reserve(buffer, space);
        va_list arguments;
        va_start(arguments, format);
        int written = vsnprintf(into, space, format, arguments);
        va_end(arguments);
        assert(written >= 0);
        length = (size_t)written;
        if (length < space)
            break;
        space = length + 1;
    }
    buffer->length += length;
}

struct buffer buffer_borrow_spare(struct buffer *buffer, size_t offset)
{
    uint8_t *spare = buffer_reserve(buffer, offset) + offset;
    return (struct buffer){.bytes = spare,
                           .capacity = buffer->capacity - buffer->length - offset,
                           .is_borrowed = true};
}

void buffer_clear(struct buffer *buffer, size_t keep_bytes_max)
{
    if (buffer->capacity > keep_bytes_max)
        buffer_free(buffer);
    buffer->length = 0;
}

void buffer_free(struct buffer *buffer)
{
    if (!buffer->is_borrowed)
        free(buffer->bytes);
    *buffer = (struct buffer){0};
}

void *memory_new(size_t bytes)
{
    return memory_or_fail(malloc(bytes ? bytes : 1), bytes);
}

void *memory_new_zeroed(size_t count, size_t bytes)
{
    return memory_or_fail(calloc(count ? count : 1, bytes ? bytes : 1), count * bytes);
}

void *memory_resize(void *memory, size_t bytes)
{
    return memory_or_fail(realloc(memory, bytes ? bytes : 1), bytes);
}

char *memory_copy_string(const char *text)
{
    return memory_or_fail(strdup(text), strlen(text) + 1);
}

int bytes_compare(struct bytes a, struct bytes b)
{
    size_t length = a.length < b.length ? a.length : b.length;
    int order = length ? memcmp(a.bytes, b.bytes, length) : 0;
    return order ? order : (a.length > b.length) - (a.length < b.length);
}
