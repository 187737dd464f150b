#include "repl/client/display.h"

#include "common/base64.h"
#include "common/text.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <wchar.h>

struct display display_of_process(void)
{
    const char *terminal = getenv("TERM");
    const char *no_colour = getenv("NO_COLOR");
    bool plain = (no_colour && no_colour[0]) || !terminal || !strcmp(terminal, "dumb");
    return (struct display){.out_is_terminal = isatty(STDOUT_FILENO),
                            .error_in_colour = !plain && isatty(STDERR_FILENO)};
}

static void append_hex(struct buffer *into, unsigned char byte)
{
    static const char digits[] = "0123456789abcdef";
    char pair[2] = {digits[byte >> 4], digits[byte & 15]};
    memcpy(buffer_extend(into, sizeof(pair)), pair, sizeof(pair));
}

void display_append_escaped_for(int fd, const char *bytes, size_t length, bool keep_lines,
                                struct buffer *into)
{
    text_append_escaped(into, bytes, length, keep_lines, fd);
}

void display_append_escaped(const char *bytes, size_t length, bool keep_lines, struct buffer *into)
{
    display_append_escaped_for(STDOUT_FILENO, bytes, length, keep_lines, into);
}

void display_escape_json(struct buffer *json)
{
    struct buffer escaped = {0};
    size_t copied = 0;
    for (size_t at = 0; at < json->length; at++) {
        const uint8_t *next = json->bytes + at;
        unsigned control = *next < 0x80 ? 0 : utf8_terminal_control(next, json->length - at);
        if (!control)
            continue;
        buffer_append(&escaped, json->bytes + copied, at - copied);
        buffer_printf(&escaped, "\\u%04x", control);
        copied = at + utf8_length(next, json->length - at);
    }
    if (!copied)
        return;
    buffer_append(&escaped, json->bytes + copied, json->length - copied);
    buffer_free(json);
    *json = escaped;
}

void display_append_bytes(enum display_format format, const char *bytes, size_t length,
                          struct buffer *into)
{
    if (format == FORMAT_HEX)
        for (size_t i = 0; i < length; i++)
            append_hex(into, (unsigned char)bytes[i]);
    else if (format == FORMAT_BASE64)
        base64_append(into, (const uint8_t *)bytes, length);
    else
        buffer_append(into, bytes, length);
}

void display_append_value(const struct display *display, enum display_format format,
                          const char *bytes, size_t length, struct buffer *into)
{
    bool is_auto = format == FORMAT_AUTO;
    if (is_auto && display->out_is_terminal)
        display_append_escaped(bytes, length, true, into);
    else
        display_append_bytes(format, bytes, length, into);
    if (format != FORMAT_RAW && (!is_auto || display->out_is_terminal || display->ends_lines))
        buffer_append(into, "\n", 1);
}

struct display_size display_size(void)
{
    struct winsize size = {0};
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) || !size.ws_row || !size.ws_col)
        return (struct display_size){80, 24};
    return (struct display_size){size.ws_col, size.ws_row};
}

/* Of the first character. One that the locale does not know takes one column. */
static size_t character_width(const char *text, size_t length, size_t *ret_bytes)
{
    wchar_t character;
    mbstate_t state = {0};
    size_t bytes = utf8_length((const uint8_t *)text, length);
    *ret_bytes = bytes ? bytes : 1;
    int width =
        bytes > 1 && mbrtowc(&character, text, bytes, &state) == bytes ? wcwidth(character) : 1;
    return width < 0 ? 1 : (size_t)width;
}

size_t display_width(const char *text, size_t length)
{
    size_t width = 0, bytes;
    for (size_t at = 0; at < length; at += bytes)
        width += character_width(text + at, length - at, &bytes);
    return width;
}

size_t display_fit(const char *text, size_t length, size_t width)
{
    size_t at = 0, used = 0, bytes;
    while (at < length && (used += character_width(text + at, length - at, &bytes)) <= width)
        at += bytes;
    return at;
}

bool display_write(const struct buffer *text)
{
    size_t written = text->length ? fwrite(text->bytes, 1, text->length, stdout) : 0;
    return written == text->length && fflush(stdout) == 0;
}
