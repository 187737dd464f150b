/* Formats results for a terminal, a pipe or as JSON. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>
#include <stddef.h>

enum display_format {
    FORMAT_AUTO, /* on a terminal escaped and with a newline, otherwise as FORMAT_RAW */
    FORMAT_RAW,  /* the bytes and nothing else */
    FORMAT_HEX,
    FORMAT_BASE64,
};

struct display {
    bool out_is_terminal;
    bool error_in_colour;
    bool ends_lines; /* FORMAT_AUTO ends values with a newline in a pipe, too: for scripts */
};

struct display display_of_process(void);

/* Appends a value as the result of a command. */
void display_append_value(const struct display *display, enum display_format format,
                          const char *bytes, size_t length, struct buffer *into);

/* Appends the bytes in hexadecimal or base64, or unchanged for any other format. */
void display_append_bytes(enum display_format format, const char *bytes, size_t length,
                          struct buffer *into);

/* Appends text for stdout: control characters and bytes that are not valid UTF-8 become \xNN, and on a
 * terminal so do bidirectional controls. Newlines and tabs remain if `keep_lines`. */
void display_append_escaped(const char *bytes, size_t length, bool keep_lines, struct buffer *into);
/* The same for another file descriptor. */
void display_append_escaped_for(int fd, const char *bytes, size_t length, bool keep_lines,
                                struct buffer *into);
/* Spells the characters that terminals act on as \uNNNN, which leaves the meaning of JSON as it is. */
void display_escape_json(struct buffer *json);

struct display_size {
    unsigned columns, rows;
};

/* That of the terminal on stdout, or 80 by 24 if it is unknown. */
struct display_size display_size(void);

/* The number of columns that escaped text takes. Some characters take two, and some none. */
size_t display_width(const char *text, size_t length);
/* The length of its longest beginning that takes at most `width` columns. */
size_t display_fit(const char *text, size_t length, size_t width);

/* Writes the text to stdout. False if that failed, for example because the reader has exited. */
bool display_write(const struct buffer *text);
