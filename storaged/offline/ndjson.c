#include "storaged/offline/ndjson.h"

#include "common/json.h"
#include "common/json_writer.h"

#include <errno.h>
#include <string.h>

void ndjson_add_record(struct buffer *into, const struct tree_record *record, uint64_t lease,
                       uint64_t ttl_ms)
{
    json_begin_object(into, JSON_ALONE);
    json_add_bytes(into, "key", record->key.bytes, record->key.length);
    json_add_bytes(into, "value", record->value.bytes, record->value.length);
    if (record->origin.version > 1) {
        JSON_ADD(into, "create_revision", record->origin.created);
        JSON_ADD(into, "version", record->origin.version);
    }
    JSON_ADD(into, "revision", record->revision);
    if (lease)
        JSON_ADD(into, "lease", lease);
    if (ttl_ms)
        JSON_ADD(into, "ttl", (ttl_ms + 999) / 1000);
    json_end_line(into);
}

/* ---- reading ---- */

enum member {
    HAS_KEY = 1,
    HAS_VALUE = 2,
    HAS_REVISION = 4,
    HAS_COUNT = 8,
    HAS_CREATED = 16,
    HAS_VERSION = 32,
};

static struct bytes bytes_of(struct json_text text)
{
    return (struct bytes){text.bytes, text.length};
}

static bool read_member(struct json_reader *reader, const struct json_text *name, struct line *line,
                        unsigned *has)
{
    unsigned member = 0;
    struct json_text text = {NULL, 0};
    bool read;
    if (json_text_is(name, "key") || json_text_is(name, "key_base64")) {
        member = HAS_KEY;
        read =
            name->length == 3 ? json_read_string(reader, &text) : json_read_base64(reader, &text);
        line->key = bytes_of(text);
    } else if (json_text_is(name, "value") || json_text_is(name, "value_base64")) {
        member = HAS_VALUE;
        read =
            name->length == 5 ? json_read_string(reader, &text) : json_read_base64(reader, &text);
        line->value = bytes_of(text);
    } else if (json_text_is(name, "revision")) {
        member = HAS_REVISION;
        read = json_read_number(reader, &line->revision);
    } else if (json_text_is(name, "count")) {
        member = HAS_COUNT;
        read = json_read_number(reader, &line->count);
    } else if (json_text_is(name, "create_revision")) {
        member = HAS_CREATED;
        read = json_read_number(reader, &line->origin.created);
    } else if (json_text_is(name, "version")) {
        member = HAS_VERSION;
        read = json_read_number(reader, &line->origin.version);
    } else if (json_text_is(name, "lease") || json_text_is(name, "ttl")) {
        line->expires |= json_peek(reader) != 'n' && json_peek(reader) != '0';
        read = json_skip_value(reader);
    } else {
        read = json_skip_value(reader);
    }
    if (*has & member)
        return false; /* the same member twice */
    *has |= member;
    return read;
}

/* Returns NULL if the origin is valid or absent. */
static const char *origin_error(const struct line *line, unsigned has)
{
    struct origin origin = line->origin;
    if (!(has & (HAS_CREATED | HAS_VERSION)))
        return NULL;
    if (!origin.version || origin.version > INT64_MAX)
        return "the version must be from 1 to 9223372036854775807";
    if (!origin.created || origin.created > line->revision)
        return "create_revision must be from 1 to the revision";
    if (origin.version == 1 && origin.created != line->revision)
        return "in version 1, create_revision must be the revision";
    return NULL;
}

static int line_finish(struct line *line, unsigned has, struct line *ret_line, const char **ret_why)
{
    line->is_end = has & HAS_COUNT;
    *ret_why = !(has & HAS_REVISION)                        ? "the revision is missing"
               : line->is_end                               ? NULL
               : !(has & HAS_KEY)                           ? "the key is missing"
               : !(has & HAS_VALUE)                         ? "the value is missing"
               : line->key.length == 0                      ? "the key is empty"
               : line->key.length > LIMIT_KEY_BYTES_CAP     ? "the key is too long"
               : line->value.length > LIMIT_VALUE_BYTES_CAP ? "the value is too long"
                                                            : origin_error(line, has);
    if (*ret_why)
        return -EINVAL;
    *ret_line = *line;
    return 0;
}

int ndjson_parse(uint8_t *text, size_t length, struct line *ret_line, const char **ret_why)
{
    struct json_reader reader = json_reader_of(text, length);
    struct line line = {0};
    struct json_text name;
    unsigned has = 0;
    *ret_why = "not a JSON object with strings and numbers";
    if (!json_take(&reader, '{'))
        return -EINVAL;
    do {
        if (!json_read_string(&reader, &name) || !json_take(&reader, ':') ||
            !read_member(&reader, &name, &line, &has))
            return -EINVAL;
    } while (json_take(&reader, ','));
    if (!json_take(&reader, '}') || !json_finished(&reader))
        return -EINVAL;
    return line_finish(&line, has, ret_line, ret_why);
}
