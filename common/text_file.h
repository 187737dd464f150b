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
/* The next bytes, which remain the next ones. Empty at the end of the file. */
static inline struct bytes text_file_ahead(struct text_file *file)
{
    if (file->at == file->end) {
        file->at = 0;
        file->end = fread(file->bytes, 1, sizeof(file->bytes), file->file);
    }
    return (struct bytes){file->bytes + file->at, file->end - file->at};
}
/* The first of them, or EOF. */
static inline int text_file_peek(struct text_file *file)
{
    struct bytes ahead = text_file_ahead(file);
    return ahead.length ? ahead.bytes[0] : EOF;
}
/* Takes the next byte, and returns it or EOF. */
int text_file_take(struct text_file *file);
/* Takes `length` of the bytes that text_file_ahead has returned, and appends them. They must not
 * contain a CR or LF. */
void text_file_take_run(struct text_file *file, size_t length, struct buffer *into);
/* Skips spaces and empty lines. Returns the next byte like text_file_peek. */
int text_file_skip_space(struct text_file *file);
/* Replaces the content of `into` by the rest of the line without its end, or by its first `bytes_max` bytes. */
void text_file_take_line(struct text_file *file, size_t bytes_max, struct buffer *into);
/* Returns a stream of the bytes that were not taken yet, for a reader that needs a FILE: a pipe cannot be
 * rewound. The caller closes it before `file` ends. */
FILE *text_file_open_rest(struct text_file *file);
