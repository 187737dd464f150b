/* Reads a text that a person may have saved with any program: with a byte order mark, and with the line ends
 * of any system. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <stdint.h>
#include <stdio.h>

/* Reads a small file without its byte order mark, and appends a NUL. -EINVAL if the text is UTF-16,
 * -EFBIG if it does not fit into `text_bytes`. The caller adds the file's name to the error. */
int text_file_load(int fd, char *text, size_t text_bytes, size_t *ret_length, struct error *error);

/* Zero-initialised except for `file`. */
struct text_file {
    FILE *file;
    uint64_t line; /* of the last byte, from 1; 0: none was read */
    int last;      /* the last byte */
    size_t at, end;
    uint8_t bytes[1u << 16]; /* read ahead */
};

/* Skips a byte order mark. -EINVAL if the text is not UTF-8. */
int text_file_begin(struct text_file *file, struct error *error);
/* The next byte, or EOF. */
int text_file_take(struct text_file *file);
/* The same, but the byte remains the next one. */
int text_file_peek(struct text_file *file);
/* Skips spaces and empty lines. Returns the next byte like text_file_peek. */
int text_file_skip_space(struct text_file *file);
/* Replaces the content of `into` by the rest of the line without its end, or by its first `bytes_max` bytes. */
void text_file_take_line(struct text_file *file, size_t bytes_max, struct buffer *into);
