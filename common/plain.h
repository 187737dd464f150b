/* Copies a text, and lets a function rewrite the bytes that are not plain, for example as escapes. JSON
 * and YAML have such a byte every few bytes, and a search and an append for each run would cost several
 * times as much as the run. So one search and one append cover a window of 64 bytes. */
#pragma once

#include "common/buffer.h"
#include "common/inline.h"

#include <endian.h>

/* ASCII's control characters are never plain. */
enum plain_kind : uint8_t {
    PLAIN_JSON,  /* nor are the quote and the backslash */
    PLAIN_ASCII, /* nor are the bytes from 0x80 on */
};

constexpr size_t PLAIN_WINDOW_BYTES = 64;
constexpr size_t PLAIN_REWRITTEN_BYTES_MAX = 6;

/* Rewrites the character or escape at `bytes`, and advances `*into` by at most
 * PLAIN_REWRITTEN_BYTES_MAX. Returns how many of the `left` bytes it has taken; 0 ends the text. It may
 * read a window of bytes, even if fewer are left. */
typedef size_t plain_rewrite_fn(uint8_t **into, const uint8_t *bytes, size_t left, void *context);

/* Returns a bit for each byte of the window that is not plain. */
ALWAYS_INLINE uint64_t plain_find_others(const uint8_t *window, enum plain_kind kind)
{
    typedef uint8_t sixteen [[gnu::vector_size(16)]];
    typedef uint64_t halves [[gnu::vector_size(16)]];
    constexpr uint64_t sum = 0x0101010101010101u; /* adds all bytes in the product's highest byte */
    uint64_t others = 0;
    UNROLL
    for (size_t at = 0; at < PLAIN_WINDOW_BYTES; at += sizeof(sixteen)) {
        sixteen bytes;
        memcpy(&bytes, window + at, sizeof(bytes));
        auto of_kind = kind == PLAIN_JSON ? (bytes == '"') | (bytes == '\\') : bytes > 0x7f;
        halves bits =
            (halves)((bytes < 0x20) | (bytes == 0x7f) | of_kind) & le64toh(0x8040201008040201u);
        others |= (bits[0] * sum >> 56 | bits[1] * sum >> 56 << 8) << at;
    }
    return others;
}

/* Appends the rewritten text, and returns how many bytes it has taken. If the text never grows, `into`
 * may borrow the memory of `bytes`. */
ALWAYS_INLINE size_t plain_rewrite(struct buffer *into, const uint8_t *bytes, size_t length,
                                   enum plain_kind kind, plain_rewrite_fn *rewrite, void *context)
{
    uint8_t padded[2 * PLAIN_WINDOW_BYTES];
    uint8_t rewritten[(PLAIN_REWRITTEN_BYTES_MAX + 1) * PLAIN_WINDOW_BYTES];
    size_t done = 0, taken = 1;
    while (done < length && taken) {
        const uint8_t *window = bytes + done;
        size_t left = length - done, at = 0;
        if (left < sizeof(padded)) /* zeros are not plain, so they end the last run */
            window = memcpy(memset(padded, 0, sizeof(padded)), window, left);
        uint64_t others = plain_find_others(window, kind);
        uint8_t *out = rewritten;
        for (; at < PLAIN_WINDOW_BYTES && taken; at += taken) {
            size_t run =
                others >> at ? (size_t)__builtin_ctzll(others >> at) : PLAIN_WINDOW_BYTES - at;
            memcpy(out, window + at, PLAIN_WINDOW_BYTES); /* a constant length needs no call */
            out += run;
            at += run;
            if (at == PLAIN_WINDOW_BYTES || at == left)
                break;
            taken = rewrite(&out, window + at, left - at, context);
        }
        buffer_append(into, rewritten, (size_t)(out - rewritten));
        done += at;
    }
    return done;
}
