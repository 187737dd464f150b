#include "repl/commands/import/import_json.h"

#include "common/base64.h"
#include "common/utf8.h"
#include "repl/client/limits.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static int fail(const struct import_json *json, struct error *error, const char *why)
{
    return error_set(error, -EINVAL, "line %llu: %s", (unsigned long long)json->line, why);
}

/* ---- objects ----
 *
 * A file contains objects, possibly in lists and with line breaks inside. They are returned one at a time,
 * also those in the list "kvs" of an answer of etcd, which can have gigabytes. The answer itself follows
 * after its last entry, with an empty list. */

static const char list_of_etcd[] = "\"kvs\":[";

static bool ends_with(const struct buffer *text, const char *end)
{
    size_t length = strlen(end);
    return text->length >= length && !memcmp(text->bytes + text->length - length, end, length);
}

/* Takes a byte between two objects. *depth: the lists and objects that are open if it belongs to one;
 * otherwise 0. */
static int take_between(struct import_json *json, int byte, unsigned *depth, struct error *error)
{
    json->line = json->file->line;
    if (byte == '{') {
        *depth = 1;
    } else if (byte == ']' && json->answer_bytes) {
        *depth = 1;
        json->answer_bytes = 0;
    } else if (byte == '[' && !json->answer_bytes) {
        json->lists++;
    } else if (byte == ']' && json->lists) {
        json->lists--;
    } else if (byte != ',') {
        return fail(json, error, "expected a JSON object");
    }
    return 0;
}

static bool is_space(int byte)
{
    return byte == ' ' || byte == '\n' || byte == '\r' || byte == '\t';
}

/* Appends the next object to `text`, without spaces. */
static int read_object(struct import_json *json, struct error *error)
{
    struct buffer *text = &json->text;
    unsigned depth = 0;
    bool in_string = false, is_escaped = false;
    text->length = json->answer_bytes;
    for (int byte; (byte = text_file_take(json->file)) != EOF;) {
        if (!in_string && is_space(byte))
            continue;
        if (!depth) {
            int code = take_between(json, byte, &depth, error);
            if (code)
                return code;
            if (!depth)
                continue;
        } else if (in_string) {
            in_string = byte != '"' || is_escaped;
            is_escaped = byte == '\\' && !is_escaped;
        } else {
            in_string = byte == '"';
            depth += byte == '{' || byte == '[';
            depth -= byte == '}' || byte == ']';
        }
        *buffer_reserve(text, 1) = (uint8_t)byte;
        text->length++;
        if (!depth)
            return 0;
        if (text->length - json->answer_bytes > REPL_LARGE_ANSWER_BYTES_MAX)
            return fail(json, error, "this object is too long");
        if (depth == 2 && byte == '[' && !json->answer_bytes && ends_with(text, list_of_etcd)) {
            json->answer_bytes = text->length;
            depth = 0;
        }
    }
    if (depth || json->answer_bytes || json->lists)
        return fail(json, error, "the file ends before the end of this object or list");
    return IMPORT_END;
}

/* ---- their fields ---- */

enum meaning {
    KEY,
    VALUE,
    LEASE,
    FLAGS,
    MORE, /* the object is the end of a page, and another one follows */
    END,
    PROBLEM, /* the object may be an error response that was saved instead of an export */
    KNOWN,   /* it need not be kept */
    OTHER,
};

/* The programs that encode values in base64 without saying so. */
enum writer { ETCD = 1, CONSUL = 2 };

static const struct field {
    const char *name;
    enum meaning meaning;
    bool is_base64;
    enum writer writer; /* only this program writes the field */
} fields[] = {
    {"key", KEY, false, 0},
    {"key_base64", KEY, true, 0},
    {"value", VALUE, false, 0},
    {"value_base64", VALUE, true, 0},
    {"revision", KNOWN, false, 0},
    {"time", KNOWN, false, 0},
    {"ttl", LEASE, false, 0},
    {"lease", LEASE, false, 0},
    {"more", MORE, false, 0},
    {"count", END, false, 0},
    {"detail", PROBLEM, false, 0},
    {"error", PROBLEM, false, 0},
    /* etcdctl get -w json */
    {"header", END, false, 0},
    {"create_revision", KNOWN, false, ETCD},
    {"mod_revision", KNOWN, false, ETCD},
    {"version", KNOWN, false, 0},
    /* consul kv export */
    {"flags", FLAGS, false, CONSUL},
    /* Consul's GET /v1/kv/?recurse */
    {"Key", KEY, false, 0},
    {"Value", VALUE, false, 0},
    {"Flags", FLAGS, false, CONSUL},
    {"Session", LEASE, false, 0},
    {"LockIndex", KNOWN, false, 0},
    {"CreateIndex", KNOWN, false, 0},
    {"ModifyIndex", KNOWN, false, 0},
};

struct object {
    struct json_text texts[2]; /* KEY and VALUE */
    bool is_base64[2];
    bool is_like_entry;     /* it has one of these two fields, of any type */
    unsigned has;           /* one bit for each meaning, if the field is not empty */
    unsigned writers;       /* enum writer */
    struct json_text other; /* the name of the first field that does not belong to an entry */
};

static const struct field *field_of(const struct json_text *name)
{
    static const struct field other = {"", OTHER, false, 0};
    for (unsigned i = 0; i < sizeof(fields) / sizeof(*fields); i++)
        if (json_text_is(name, fields[i].name))
            return &fields[i];
    return &other;
}

/* Reads a value that is only important if it is not empty. */
static bool read_whether(struct json_reader *reader, bool *ret_yes)
{
    static const char *const nothing[] = {"null", "false", "0", "\"0\"", "\"\""};
    (void)json_peek(reader);
    struct json_text value = {reader->at, 0};
    if (!json_skip_value(reader))
        return false;
    value.length = (size_t)(reader->at - value.bytes);
    *ret_yes = true;
    for (unsigned i = 0; i < sizeof(nothing) / sizeof(*nothing); i++)
        *ret_yes = *ret_yes && !json_text_is(&value, nothing[i]);
    return true;
}

/* Returns NULL, or what is wrong. */
static const char *read_field(struct json_reader *reader, struct object *object)
{
    static const char not_json[] = "this is not valid JSON in UTF-8";
    struct json_text name;
    bool is_set = false;
    if (!json_read_string(reader, &name) || !json_take(reader, ':'))
        return not_json;
    const struct field *field = field_of(&name);
    if (field->meaning <= VALUE && json_peek(reader) != 'n') {
        object->is_like_entry = true;
        if (json_peek(reader) != '"')
            return "the key and the value must be strings";
        if (object->has & 1u << field->meaning)
            return "the object has two keys or two values";
        if (!json_read_string(reader, &object->texts[field->meaning]))
            return not_json;
        object->is_base64[field->meaning] = field->is_base64;
        is_set = true;
    } else if (!read_whether(reader, &is_set)) {
        return not_json;
    }
    if (field->meaning > FLAGS && field->meaning != KNOWN && !object->other.bytes)
        object->other = name;
    object->has |= is_set || field->meaning == END ? 1u << field->meaning : 0;
    object->writers |= field->writer;
    return NULL;
}

static const char *decode(struct object *object, enum meaning meaning, bool is_base64)
{
    struct json_text *text = &object->texts[meaning];
    if (!(is_base64 || object->is_base64[meaning]) || !text->length)
        return NULL;
    return base64_decode((uint8_t *)text->bytes, text->length, &text->length)
               ? NULL
               : "the key or the value is not valid base64";
}

static const char *parse(struct import_json *json, struct object *object)
{
    struct json_reader reader = json_reader_of(json->text.bytes + json->answer_bytes,
                                               json->text.length - json->answer_bytes);
    const char *why = NULL;
    (void)json_take(&reader, '{');
    do
        why = json_peek(&reader) == '}' ? NULL : read_field(&reader, object);
    while (!why && json_take(&reader, ','));
    if (!why && !(json_take(&reader, '}') && json_finished(&reader)))
        why = "this is not valid JSON";
    if (!why)
        why = decode(object, KEY, object->writers & ETCD);
    return why ? why : decode(object, VALUE, object->writers != 0);
}

/* ---- entries and the ends of pages ---- */

static void count_losses(struct import_json *json, const struct object *object)
{
    struct import_losses *losses = &json->losses;
    losses->leases += (object->has & 1u << LEASE) != 0;
    losses->flags += (object->has & 1u << FLAGS) != 0;
    if (object->other.bytes && !losses->others++) {
        losses->other_line = json->line;
        snprintf(losses->other, sizeof(losses->other), "%.*s", (int)object->other.length,
                 (const char *)object->other.bytes);
    }
}

/* A page that continues after the last key of the one before it completes that one. */
static void remember_key(struct import_json *json, const struct json_text *key)
{
    struct buffer *last = &json->last_key;
    if (json->more_follow && bytes_compare((struct bytes){key->bytes, key->length},
                                           (struct bytes){last->bytes, last->length}) <= 0)
        return;
    json->more_follow = false;
    last->length = 0;
    buffer_append(last, key->bytes, key->length);
}

/* Words such as "true" and "8080" are valid base64, too, but they have no padding and encode no text. */
static void look_for_base64(struct import_json *json, const struct json_text *value)
{
    struct buffer copy = {0};
    buffer_append(&copy, value->bytes, value->length);
    if (!base64_decode(copy.bytes, copy.length, &copy.length))
        json->has_plain = true;
    else if (value->bytes[value->length - 1] == '=' || utf8_is_valid(copy.bytes, copy.length))
        json->has_base64 = true;
    buffer_free(&copy);
}

static int take_entry(struct import_json *json, const struct object *object,
                      struct import_entry *ret_entry, struct error *error)
{
    bool has_value = object->has & 1u << VALUE;
    if (!has_value && !object->writers)
        return fail(json, error, "the value is missing");
    *ret_entry = (struct import_entry){.line = json->line,
                                       .key = object->texts[KEY],
                                       .value = object->texts[VALUE],
                                       .has_value = has_value || object->writers == CONSUL};
    json->is_selection = !object->writers && !json->lists;
    if (!object->writers && json->lists && !object->is_base64[VALUE] && ret_entry->value.length)
        look_for_base64(json, &ret_entry->value);
    remember_key(json, &ret_entry->key);
    count_losses(json, object);
    return 0;
}

int import_json_next(struct import_json *json, struct import_entry *ret_entry, struct error *error)
{
    for (;;) {
        struct object object = {.writers = json->is_consul ? CONSUL : 0};
        int code = read_object(json, error);
        if (code)
            return code;
        bool is_empty_export = import_begins_with(&json->text, "{\"count\":0,\"more\":") ||
                               import_begins_with(&json->text, "{\"header\":{\"cluster_id\":");
        const char *why = parse(json, &object);
        json->is_foreign = !object.is_like_entry && !(object.has & (1u << END | 1u << PROBLEM));
        if (why)
            return fail(json, error, why);
        if (object.has & 1u << KEY)
            return take_entry(json, &object, ret_entry, error);
        if (!(object.has & 1u << END))
            return fail(json, error,
                        "the key is missing: expected {\"key\":\"...\",\"value\":\"...\"}");
        json->is_selection = false;
        json->has_strange_end |= !is_empty_export;
        json->more_follow = json->more_follow || object.has & 1u << MORE;
    }
}

/* An interrupted export ends within a line (command_export); selected lines are complete. */
int import_json_check_end(const struct import_json *json, struct error *error)
{
    if (json->more_follow)
        return error_set(error, -EINVAL,
                         "this is only a part of a list: the keys after \"%.*s\" are missing",
                         (int)json->last_key.length, (const char *)json->last_key.bytes);
    if (json->is_selection && json->file->last != '\n' && json->file->last != '\r')
        return error_set(
            error, -EINVAL,
            "the last line is incomplete, so there may have been more keys; if there were "
            "not, end the file with a newline");
    return 0;
}

void import_json_close(struct import_json *json)
{
    buffer_free(&json->text);
    buffer_free(&json->last_key);
}
