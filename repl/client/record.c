#include "repl/client/record.h"

#include <string.h>

#define AUTHOR_COLUMNS 15u /* with the tab that follows, two tab stops */

/* Reads the member `wanted`, or its base64 form. */
static bool read_text(struct json_reader *reader, const struct json_text *name, const char *wanted,
                      struct json_text *into, bool *ret_read)
{
    size_t length = strlen(wanted);
    if (name->length < length || memcmp(name->bytes, wanted, length) != 0)
        return false;
    struct json_text suffix = {name->bytes + length, name->length - length};
    if (!suffix.length)
        *ret_read = json_read_string(reader, into);
    else if (json_text_is(&suffix, "_base64"))
        *ret_read = json_read_base64(reader, into);
    else
        return false;
    return true;
}

typedef bool member_fn(struct json_reader *reader, const struct json_text *name,
                       struct record *record);

static bool read_object(struct json_reader *reader, member_fn *fn, struct record *record)
{
    struct json_text name;
    if (!json_take(reader, '{'))
        return false;
    do {
        if (!json_read_string(reader, &name) || !json_take(reader, ':') ||
            !fn(reader, &name, record))
            return false;
    } while (json_take(reader, ','));
    return json_take(reader, '}');
}

static bool read_previous(struct json_reader *reader, const struct json_text *name,
                          struct record *record)
{
    bool read = false;
    if (json_text_is(name, "revision"))
        return json_read_number(reader, &record->previous.revision);
    if (json_text_is(name, "lease"))
        return json_read_number(reader, &record->previous.lease);
    return read_text(reader, name, "value", &record->previous.value, &read)
               ? read
               : json_skip_value(reader);
}

static bool read_member(struct json_reader *reader, const struct json_text *name,
                        struct record *record)
{
    bool read = false;
    if (json_peek(reader) == 'n')
        return json_skip_value(reader);
    if (read_text(reader, name, "key", &record->key, &read) ||
        read_text(reader, name, "folder", &record->key, &read))
        record->has_key = true;
    else if (read_text(reader, name, "value", &record->value, &read))
        record->has_value = true;
    else if (json_text_is(name, "revision"))
        read = json_read_number(reader, &record->revision);
    else if (json_text_is(name, "lease"))
        read = json_read_number(reader, &record->lease);
    else if (json_text_is(name, "previous"))
        read = record->previous.exists = read_object(reader, read_previous, record);
    else if (json_text_is(name, "oldest_revision"))
        read = json_read_number(reader, &record->oldest);
    else if (json_text_is(name, "time"))
        read = json_read_string(reader, &record->time);
    else if (json_text_is(name, "deleted"))
        read = json_read_bool(reader, &record->is_deleted);
    else if (json_text_is(name, "expired"))
        read = json_read_bool(reader, &record->is_expired);
    else if (json_text_is(name, "more"))
        read = json_read_bool(reader, &record->more);
    else if (!read_text(reader, name, "next", &record->next, &read) &&
             !read_text(reader, name, "author", &record->author, &read)) {
        record->is_end = record->is_end || json_text_is(name, "count");
        read = json_skip_value(reader);
    }
    return read;
}

bool record_parse(char *text, size_t length, struct record *ret_record)
{
    struct json_reader reader = json_reader_of(text, length);
    *ret_record = (struct record){.more = false};
    return read_object(&reader, read_member, ret_record) && json_finished(&reader);
}

bool record_is_by(const struct record *record, const char *author)
{
    return !author || (record->author.length && json_text_is(&record->author, author));
}

bool lines_on_data(void *context, const char *bytes, size_t length)
{
    struct lines *lines = context;
    const char *newline;
    bool goes_on = true;
    if (!length) {
        lines->text.length = 0;
        return lines->on_line(lines->context, NULL, 0);
    }
    while (goes_on && (newline = memchr(bytes, '\n', length))) {
        size_t taken = (size_t)(newline - bytes) + 1;
        buffer_append(&lines->text, bytes, taken);
        goes_on = lines->on_line(lines->context, (char *)lines->text.bytes, lines->text.length - 1);
        lines->text.length = 0;
        bytes += taken;
        length -= taken;
    }
    buffer_append(&lines->text, bytes, length);
    return goes_on;
}

void record_append_author(const struct record *record, const struct display *display,
                          struct buffer *into)
{
    size_t end = into->length + (display->out_is_terminal ? AUTHOR_COLUMNS : 0);
    if (record->author.length)
        display_append_escaped((const char *)record->author.bytes, record->author.length, false,
                               into);
    else
        buffer_printf(into, RECORD_NO_AUTHOR);
    while (into->length < end)
        buffer_append(into, " ", 1);
}

void record_append(const struct record *record, enum display_format format, struct buffer *into)
{
    const char *key = (const char *)record->key.bytes, *value = (const char *)record->value.bytes;
    if (format == FORMAT_RAW)
        buffer_append(into, key, record->key.length);
    else
        display_append_escaped(key, record->key.length, false, into);
    if (record->has_value) {
        buffer_append(into, "\t", 1);
        if (format == FORMAT_AUTO)
            display_append_escaped(value, record->value.length, false, into);
        else
            display_append_bytes(format, value, record->value.length, into);
    }
    buffer_append(into, "\n", 1);
}
