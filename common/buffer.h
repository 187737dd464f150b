/* A growable array of bytes. Zero-initialised it is empty and valid.
 *
 * If there is no memory left, the process aborts (memory_fail), and the launcher restarts it. All
 * buffers are limited by common/limits.h, so this happens only if the machine itself has run out of
 * memory. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct buffer {
    uint8_t *bytes;
    size_t length;
    size_t capacity;
    /* The memory belongs to somebody else. The bytes move to the heap if they outgrow it. */
    bool is_borrowed;
};

/* Bytes that belong to somebody else, for example in a message or in a page. */
struct bytes {
    const uint8_t *bytes;
    size_t length;
};
/* The order of keys: negative, 0 or positive. */
int bytes_compare(struct bytes a, struct bytes b);

static inline bool bytes_begin_with(struct bytes bytes, struct bytes prefix)
{
    return bytes.length >= prefix.length &&
           (!prefix.length || !memcmp(bytes.bytes, prefix.bytes, prefix.length));
}

static inline struct bytes bytes_of_text(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

static inline struct bytes buffer_bytes(const struct buffer *buffer)
{
    return (struct bytes){buffer->bytes, buffer->length};
}

/* Makes space for `more` bytes after the content and returns a pointer to it. */
uint8_t *buffer_reserve(struct buffer *buffer, size_t more);
/* Appends `length` undefined bytes, and returns them. The usual case needs no call. */
static inline uint8_t *buffer_extend(struct buffer *buffer, size_t length)
{
    bool fits = buffer->capacity > buffer->length && buffer->capacity - buffer->length >= length;
    uint8_t *at = fits ? buffer->bytes + buffer->length : buffer_reserve(buffer, length);
    buffer->length += length;
    return at;
}
/* `bytes` may be NULL if `length` is 0. */
void buffer_append(struct buffer *buffer, const void *bytes, size_t length);
/* Appends formatted text, of any length, without a NUL. */
void buffer_printf(struct buffer *buffer, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns an empty buffer that borrows the unused capacity, beginning `offset` bytes after the content. It is
 * valid until `buffer` grows. */
struct buffer buffer_borrow_spare(struct buffer *buffer, size_t offset);
/* Empties the buffer. Keeps its memory unless it is larger than `keep_bytes_max`. */
void buffer_clear(struct buffer *buffer, size_t keep_bytes_max);
void buffer_free(struct buffer *buffer);

/* malloc, calloc, realloc and strdup that call memory_fail if there is no memory left. */
void *memory_new(size_t bytes);
void *memory_new_zeroed(size_t count, size_t bytes);
void *memory_resize(void *memory, size_t bytes);
char *memory_copy_string(const char *text);
/* Logs how many bytes could not be allocated (0: unknown) and aborts. */
void memory_fail(size_t bytes) __attribute__((noreturn));
