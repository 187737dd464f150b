#include "repl/commands/import/import_encoding.h"

#include "repl/client/limits.h"
#include "repl/commands/import/import_document.h"

#include <errno.h>
#include <iconv.h>
#include <inttypes.h>
#include <string.h>

/* In TSCII, the worst case, one byte stands for four characters of three bytes each. Memory that is not
 * written costs nothing. */
constexpr size_t GROWTH_MAX = 12;

static int read_all(FILE *file, struct buffer *into, struct error *error)
{
    size_t length;
    do {
        length = fread(buffer_reserve(into, BUFSIZ), 1, BUFSIZ, file);
        into->length += length;
    } while (length && into->length <= REPL_IMPORT_DOCUMENT_BYTES_MAX);
    if (length)
        return error_set(error, -EFBIG,
                         "--encoding is for files of up to %u MiB: convert this one with iconv",
                         REPL_IMPORT_DOCUMENT_BYTES_MAX >> 20);
    return ferror(file) ? error_set_errno(error, -errno, "cannot read it") : 0;
}

static int convert(iconv_t converter, const struct buffer *text, const char *encoding,
                   struct buffer *into, struct error *error)
{
    size_t left = text->length, space = GROWTH_MAX * left + 1;
    char *from = (char *)text->bytes, *to = (char *)buffer_reserve(into, space);
    bool is_valid = iconv(converter, &from, &left, &to, &space) != (size_t)-1 &&
                    iconv(converter, nullptr, nullptr, &to, &space) != (size_t)-1;
    into->length = (size_t)(to - (char *)into->bytes);
    if (is_valid &&
        ((import_begins_with(text, "\uFEFF") && !import_begins_with(into, "\uFEFF")) ||
         import_begins_with(into, "\xef\xbf\xbe"))) /* the mark with its bytes swapped */
        return error_set(error, -EINVAL, "its byte order mark says that it is not %.60s", encoding);
    return is_valid ? 0
                    : error_set(error, -EINVAL, "line %" PRIu64 ": this is not %.60s",
                                1 + import_count_lines(into->bytes, into->length), encoding);
}

FILE *import_encoding_open(FILE *file, const char *encoding, struct buffer *into,
                           struct error *error)
{
    /* iconv would take the encoding of the locale for "", and has options after a slash. */
    iconv_t converter =
        iconv_open("UTF-8", encoding[0] && !strchr(encoding, '/') ? encoding : "none");
    if ((intptr_t)converter == -1) {
        (void)error_set(error, -EINVAL,
                        "--encoding: \"%.60s\" is not known: use a name such as ISO-8859-1, "
                        "WINDOWS-1252 or UTF-16",
                        encoding);
        return nullptr;
    }
    struct buffer text = {};
    int code = read_all(file, &text, error);
    if (!code)
        code = convert(converter, &text, encoding, into, error);
    (void)iconv_close(converter);
    buffer_free(&text);
    FILE *stream = code ? nullptr : fmemopen(into->bytes, into->length, "r");
    if (!code && !stream)
        memory_fail(0);
    return stream;
}
