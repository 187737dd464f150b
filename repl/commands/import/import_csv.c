#include "repl/commands/import/import_csv.h"

#include "common/utf8.h"
#include "repl/client/word.h"

#include <errno.h>
#include <string.h>
#include <strings.h>

static int fail(const struct import_csv *csv, struct error *error, const char *why)
{
    return error_set(error, -EINVAL, "line %llu: %s", (unsigned long long)csv->line, why);
}

/* ---- rows ---- */

static bool is_end_of_field(struct import_csv *csv, int byte)
{
    bool may_separate = byte == ',' || byte == ';' || byte == '\t';
    if (may_separate && !csv->separator)
        csv->separator = (char)byte;
    csv->is_ambiguous =
        csv->is_ambiguous || (!csv->has_begun && may_separate && byte != csv->separator);
    return byte == EOF || byte == '\n' || byte == '\r' || byte == csv->separator;
}

static int check_length(const struct import_csv *csv, struct error *error)
{
    return csv->text.length > 4 * (LIMIT_KEY_BYTES_CAP + LIMIT_VALUE_BYTES_CAP)
               ? fail(csv, error, "this row is too long")
               : 0;
}

static int append(struct import_csv *csv, int byte, struct error *error)
{
    *buffer_extend(&csv->text, 1) = (uint8_t)byte;
    return check_length(csv, error);
}

/* Takes the bytes up to the next one that can have a meaning, all at once. */
static int append_ordinary(struct import_csv *csv, struct error *error)
{
    static const bool matters[256] = {['"'] = true, ['\\'] = true, ['\n'] = true, ['\r'] = true,
                                      [','] = true, [';'] = true,  ['\t'] = true};
    struct bytes ahead = text_file_ahead(csv->file);
    size_t length = 0;
    while (length < ahead.length && !matters[ahead.bytes[length]])
        length++;
    text_file_take_run(csv->file, length, &csv->text);
    return check_length(csv, error);
}

static size_t skip_spaces(struct import_csv *csv)
{
    size_t count = 0;
    for (; text_file_peek(csv->file) == ' '; count++)
        (void)text_file_take(csv->file);
    return count;
}

/* A quoted field may contain separators, line breaks, and each quote twice. */
static int read_text(struct import_csv *csv, bool is_quoted, struct error *error)
{
    bool is_open = is_quoted;
    if (is_quoted)
        (void)text_file_take(csv->file);
    for (;;) {
        if (is_quoted && !is_open)
            (void)skip_spaces(csv);
        else if (append_ordinary(csv, error))
            return -EINVAL;
        int byte = text_file_peek(csv->file);
        if (!is_open && is_end_of_field(csv, byte))
            return 0;
        if (byte == EOF)
            return fail(csv, error, "the file ends before the closing quote of a field");
        if (!is_open && (is_quoted || byte == '"'))
            return fail(csv, error,
                        "a field with quotes must be in quotes, with each of them twice");
        (void)text_file_take(csv->file);
        if (byte == '"') {
            is_open = text_file_peek(csv->file) == '"';
            if (!is_open)
                continue;
            (void)text_file_take(csv->file);
        }
        int code = append(csv, byte, error);
        if (!code && byte == '\\' && csv->has_escapes && text_file_peek(csv->file) != EOF)
            code = append(csv, text_file_take(csv->file), error);
        if (code)
            return code;
    }
}

static int read_field(struct import_csv *csv, struct error *error)
{
    size_t begin = csv->text.length, spaces = skip_spaces(csv);
    bool is_quoted = text_file_peek(csv->file) == '"';
    int code = 0;
    if (csv->count == 1 && spaces && (!is_quoted || !csv->has_begun))
        csv->row_is_padded = true;
    for (; !code && spaces && !is_quoted && !csv->is_padded; spaces--)
        code = append(csv, ' ', error);
    if (!code)
        code = read_text(csv, is_quoted, error);
    while (!is_quoted && csv->text.length > begin && csv->text.bytes[csv->text.length - 1] == ' ') {
        csv->row_is_padded = csv->row_is_padded || csv->count == 0;
        if (!csv->is_padded)
            break;
        csv->text.length--;
    }
    return code;
}

/* Replaces the escapes of the last field, which begins here. */
static int unescape(struct import_csv *csv, size_t begin, struct error *error)
{
    struct buffer plain = {0};
    const char *field = (const char *)csv->text.bytes + begin;
    int code = word_unescape(field, csv->text.length - begin, &plain, NULL);
    csv->text.length = begin;
    buffer_append(&csv->text, plain.bytes, plain.length);
    buffer_free(&plain);
    return code ? fail(csv, error, "there is an invalid escape") : 0;
}

static int read_row(struct import_csv *csv, struct error *error)
{
    if (text_file_peek(csv->file) == EOF)
        return IMPORT_END;
    csv->line = csv->file->line + 1;
    csv->text.length = csv->count = 0;
    csv->row_is_padded = false;
    do {
        if (csv->count)
            (void)text_file_take(csv->file);
        size_t begin = csv->text.length;
        int code = read_field(csv, error);
        if (!code && csv->has_escapes)
            code = unescape(csv, begin, error);
        if (code)
            return code;
        if (csv->count < 2)
            csv->ends[csv->count] = csv->text.length;
        csv->count++;
    } while (csv->separator && text_file_peek(csv->file) == csv->separator);
    if (csv->count == 1)
        csv->ends[1] = csv->ends[0];
    if (text_file_take(csv->file) == '\r' && text_file_peek(csv->file) == '\n')
        (void)text_file_take(csv->file);
    return csv->has_escapes || utf8_is_valid(csv->text.bytes, csv->text.length)
               ? 0
               : fail(csv, error, IMPORT_NOT_UTF8);
}

/* ---- entries ---- */

static struct json_text field_of(const struct import_csv *csv, unsigned i)
{
    size_t begin = i ? csv->ends[0] : 0;
    return (struct json_text){csv->text.bytes + begin, csv->ends[i] - begin};
}

static bool is_named(struct json_text field, const char *name)
{
    while (field.length && *field.bytes == ' ') {
        field.bytes++;
        field.length--;
    }
    while (field.length && field.bytes[field.length - 1] == ' ')
        field.length--;
    return field.length == strlen(name) &&
           (!field.length || !strncasecmp((const char *)field.bytes, name, field.length));
}

/* Spreadsheets also save empty rows. */
static int read_filled_row(struct import_csv *csv, struct error *error)
{
    int code;
    do
        code = read_row(csv, error);
    while (!code && is_named((struct json_text){csv->text.bytes, csv->text.length}, ""));
    return code;
}

static bool is_header(const struct import_csv *csv)
{
    return (is_named(field_of(csv, 0), "value") && is_named(field_of(csv, 1), "key")) ||
           (is_named(field_of(csv, 0), "key") && is_named(field_of(csv, 1), "value"));
}

static bool has_third_column(const struct import_csv *csv)
{
    size_t end = csv->ends[1];
    return !is_named((struct json_text){csv->text.bytes + end, csv->text.length - end}, "");
}

/* Reads the header and the first entry. */
static int begin(struct import_csv *csv, struct error *error)
{
    int code = read_filled_row(csv, error);
    if (!code && is_named(field_of(csv, 0), "sep=")) /* Excel */
        code = read_filled_row(csv, error);
    csv->has_header = !code && is_header(csv);
    if (csv->has_header && has_third_column(csv))
        return fail(csv, error, "there are more than two columns: keep only \"key\" and \"value\"");
    if (csv->has_header) {
        csv->value_is_first = is_named(field_of(csv, 0), "value");
        csv->is_padded = csv->row_is_padded;
        csv->has_begun = true;
        return read_filled_row(csv, error);
    }
    if (!csv->may_lack_header)
        return fail(csv, error, "expected the header \"key,value\"");
    if (!code && csv->is_ambiguous)
        return fail(csv, error,
                    "it is not clear which character separates the columns: put the line "
                    "\"key,value\" with the same separator before it");
    return code;
}

int import_csv_next(struct import_csv *csv, struct import_entry *ret_entry, struct error *error)
{
    int code = csv->has_begun ? read_filled_row(csv, error) : begin(csv, error);
    csv->has_begun = true;
    if (code)
        return code;
    if (csv->count < 2)
        return fail(csv, error, "the value is missing");
    if (has_third_column(csv))
        return fail(csv, error,
                    "there are more than two columns: a value that contains the separator must be "
                    "in double quotes");
    if (!csv->has_header && is_header(csv))
        return fail(csv, error, "the header must be the first line: delete the lines above it");
    *ret_entry = (struct import_entry){.line = csv->line,
                                       .key = field_of(csv, csv->value_is_first),
                                       .value = field_of(csv, !csv->value_is_first),
                                       .has_value = true};
    return 0;
}

bool import_csv_has_kept_space(const struct import_csv *csv)
{
    return csv->row_is_padded && !csv->is_padded;
}

void import_csv_close(struct import_csv *csv)
{
    buffer_free(&csv->text);
}
