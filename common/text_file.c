#include "common/text_file.h"

#include "common/text.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

int text_file_load(int fd, char *text, size_t text_bytes, size_t *ret_length, struct error *error)
{
    size_t begin, length = 0;
    /* A pipe may deliver the text in pieces. */
    for (ssize_t more; (more = read(fd, text + length, text_bytes - length));) {
        if (more < 0)
            return error_set_errno(error, -errno, "cannot read it");
        if ((length += (size_t)more) == text_bytes)
            return error_set(error, -EFBIG, "too long");
    }
    if (!text_find_begin(text, length, &begin))
        return error_set(error, -EINVAL, TEXT_IS_UTF16);
    *ret_length = length - begin;
    memmove(text, text + begin, *ret_length);
    text[*ret_length] = '\0';
    return 0;
}

/* Lines end with LF, CR LF, or only CR. */
int text_file_take(struct text_file *file)
{
    int byte = text_file_peek(file);
    if (byte == EOF)
        return EOF;
    file->line += !file->line || file->last == '\n' || (file->last == '\r' && byte != '\n');
    file->last = byte;
    file->at++;
    return byte;
}

void text_file_take_run(struct text_file *file, size_t length, struct buffer *into)
{
    if (!length)
        return;
    memcpy(buffer_extend(into, length), file->bytes + file->at, length);
    (void)text_file_take(file);
    file->at += length - 1;
    file->last = file->bytes[file->at - 1];
}

int text_file_begin(struct text_file *file, struct error *error)
{
    (void)text_file_peek(file);
    return text_find_begin(file->bytes, file->end, &file->at)
               ? 0
               : error_set(error, -EINVAL, TEXT_IS_UTF16);
}

int text_file_skip_space(struct text_file *file)
{
    int byte;
    while ((byte = text_file_peek(file)) == '\n' || byte == '\r' || byte == ' ' || byte == '\t')
        (void)text_file_take(file);
    return byte;
}

void text_file_take_line(struct text_file *file, size_t bytes_max, struct buffer *into)
{
    into->length = 0;
    for (int byte; (byte = text_file_take(file)) != EOF && byte != '\n' && byte != '\r';) {
        /* The rest of what was read ahead, as far as it belongs to the line. */
        size_t begin = file->at - 1;
        while (file->at < file->end && file->bytes[file->at] != '\n' &&
               file->bytes[file->at] != '\r')
            file->at++;
        size_t length = file->at - begin, space = bytes_max - into->length;
        buffer_append(into, file->bytes + begin, length < space ? length : space);
    }
}

static ssize_t read_rest(void *context, char *into, size_t bytes_max)
{
    struct text_file *file = context;
    struct bytes ahead = text_file_ahead(file);
    size_t length = ahead.length < bytes_max ? ahead.length : bytes_max;
    memcpy(into, ahead.bytes, length);
    file->at += length;
    return ferror(file->file) ? -1 : (ssize_t)length;
}

FILE *text_file_open_rest(struct text_file *file)
{
    FILE *rest = fopencookie(file, "r", (cookie_io_functions_t){.read = read_rest});
    if (!rest)
        memory_fail(0);
    return rest;
}
