#include "deploy/admin/base/print.h"

#include "common/progress.h"
#include "common/text.h"

#include <stdlib.h>

void print_escaped_list(FILE *stream, const char *format, va_list arguments)
{
    struct buffer escaped = {0};
    char *text = NULL;
    int length = vasprintf(&text, format, arguments);
    if (length < 0)
        return;
    text_append_escaped(&escaped, text, (size_t)length, true, -1);
    progress_end();
    if (escaped.length)
        (void)fwrite(escaped.bytes, 1, escaped.length, stream);
    buffer_free(&escaped);
    free(text);
}

void print_escaped(FILE *stream, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_escaped_list(stream, format, arguments);
    va_end(arguments);
}
