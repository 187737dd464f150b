#include "repl/commands/import/import_json.h"

#include "repl/client/limits.h"

#include <errno.h>
#include <inttypes.h>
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

/* Takes a byte between two objects. *depth: the lists and objects that are open if it belongs to one;
 * otherwise 0. */
static int take_between(struct import_json *json, int byte, unsigned *depth, struct error *error)
{
    json->line = json->file->line;
    if (byte == '{') {
        *depth = 1;
        json->is_export |= !json->answer_bytes && (json->has_content || json->lists);
        json->has_content = true;
    } else if (byte == ']' && json->answer_bytes) {
        *depth = 1;
        json->answer_bytes = 0;
    } else if (byte == '[' && !json->answer_bytes) {
        json->lists++;
    } else if (byte == ']' && json->lists) {
        json->lists--;
        json->has_content = true;
    } else if (byte == '/' && text_file_peek(json->file) == '/') {
        /* Otherwise a comment would turn an export into settings, which may have comments. */
        while (byte != EOF && byte != '\n' && byte != '\r')
            byte = text_file_take(json->file);
    } else if (byte != ',') {
        return fail(json, error, "expected a JSON object");
    }
    return 0;
}

struct nesting {
    unsigned depth;
    bool in_string, is_escaped;
};

/* Returns how many of the bytes precede the next line break, or the next bracket outside a string. */
static size_t skip_flat(struct nesting *nesting, struct bytes ahead)
{
    static const bool matters[256] = {['"'] = true, ['\\'] = true, ['\n'] = true, ['\r'] = true,
                                      ['{'] = true, ['}'] = true,  ['['] = true,  [']'] = true};
    bool in_string = nesting->in_string;
    size_t at = nesting->is_escaped;
    for (; at < ahead.length; at++) {
        uint8_t byte = ahead.bytes[at];
        if (!matters[byte])
            continue;
        if (byte == '"')
            in_string = !in_string;
        else if (byte == '\\')
            at++;
        else if (!in_string || byte == '\n' || byte == '\r')
            break;
    }
    nesting->in_string = in_string;
    nesting->is_escaped = at > ahead.length;
    return at - nesting->is_escaped;
}

/* Whether the text ends with "kvs":[ */
static bool begins_list_of_etcd(const struct buffer *text)
{
    static const char name[] = "\"kvs\"";
    size_t end = text->length - 1;
    while (end && strchr(": \t\r\n", text->bytes[end - 1]))
        end--;
    return text->bytes[text->length - 1] == '[' && end >= strlen(name) &&
           !memcmp(text->bytes + end - strlen(name), name, strlen(name));
}

/* Appends the next object to `text`. */
static int read_object(struct import_json *json, struct error *error)
{
    struct buffer *text = &json->text;
    struct nesting nesting = {};
    text->length = json->answer_bytes;
    while ((nesting.depth ? text_file_peek(json->file) : text_file_skip_space(json->file)) != EOF) {
        if (text->length - json->answer_bytes > REPL_LARGE_ANSWER_BYTES_MAX)
            return fail(json, error, "this object is too long");
        size_t flat = nesting.depth ? skip_flat(&nesting, text_file_ahead(json->file)) : 0;
        text_file_take_run(json->file, flat, text);
        if (flat)
            continue;
        int byte = text_file_take(json->file);
        if (!nesting.depth) {
            int code = take_between(json, byte, &nesting.depth, error);
            if (code)
                return code;
            if (!nesting.depth)
                continue;
        } else {
            nesting.depth += byte == '{' || byte == '[';
            nesting.depth -= byte == '}' || byte == ']';
        }
        *buffer_extend(text, 1) = (uint8_t)byte;
        if (!nesting.depth)
            return 0;
        if (nesting.depth == 2 && !json->answer_bytes && byte == '[' && begins_list_of_etcd(text)) {
            json->answer_bytes = text->length;
            nesting.depth = 0;
        }
    }
    if (nesting.depth || json->answer_bytes || json->lists)
        return fail(json, error, "the file ends before the end of this object or list");
    return json->has_content ? IMPORT_END : error_set(error, -EINVAL, "there is nothing in it");
}

/* ---- entries and the ends of pages ---- */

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

static int take_entry(struct import_json *json, struct import_entry *ret_entry, struct error *error)
{
    const struct import_object *object = &json->object;
    *ret_entry = object->entry;
    ret_entry->line = json->line;
    json->has_key = true;
    json->has_value |= ret_entry->has_value;
    json->has_consul |= object->form == IMPORT_CONSUL_KEY;
    json->has_plain |= object->is_plain;
    if (json->has_consul && json->has_plain)
        return fail(json, error,
                    "only some entries have Consul's \"flags\"; if all values are in base64, add "
                    "--format consul");
    json->has_text = json->has_text || !object->is_plain || !json->lists ||
                     !import_object_is_base64(ret_entry->value);
    json->has_base64 |= ret_entry->value.length > 0;
    json->is_selection = !json->lists && !json->answer_bytes;
    remember_key(json, &ret_entry->key);
    return 0;
}

static int fail_unknown(const struct import_json *json, struct error *error)
{
    const struct import_object *object = &json->object;
    const char *advice = !(object->form & IMPORT_KEYS) ? ""
                         : object->is_plain && json->lists
                             ? "; to leave it out, add --format export, or --format consul if the "
                               "values are in base64"
                             : "; to leave it out, add --format export";
    return error_set(
        error, -EINVAL, "line %" PRIu64 ": an export has no member \"%.*s\" of this type%s",
        json->line, import_shown(object->unknown), (const char *)object->unknown.bytes, advice);
}

static int read_exact_object(struct import_json *json, struct error *error)
{
    struct import_object *object = &json->object;
    int code = read_object(json, error);
    if (code)
        return code;
    const char *why =
        import_object_parse(json->text.bytes + json->answer_bytes,
                            json->text.length - json->answer_bytes, json->is_consul, object);
    json->is_export |= json->answer_bytes && object->form == IMPORT_ETCD_KEY;
    if (why)
        return fail(json, error, why);
    if (json->answer_bytes && object->form != IMPORT_ETCD_KEY)
        return fail(json, error, "this entry of \"kvs\" is not one of etcd");
    if (object->unknown.bytes && !(json->allows_unknown && object->form & IMPORT_KEYS))
        return fail_unknown(json, error);
    json->is_export |= !object->is_plain;
    if (object->form & IMPORT_ERRORS)
        return error_set(
            error, -EINVAL,
            "line %" PRIu64 ": this is an error response, which was saved instead of keys: %.*s",
            json->line, (int)object->message.length, (const char *)object->message.bytes);
    return 0;
}

int import_json_next(struct import_json *json, struct import_entry *ret_entry, struct error *error)
{
    int code;
    while (!(code = read_exact_object(json, error)) && !(json->object.form & IMPORT_KEYS)) {
        json->is_selection = false;
        json->has_count |= json->object.has_count;
        json->more_follow |= json->object.has_more;
    }
    return code ? code : take_entry(json, ret_entry, error);
}

/* An interrupted export ends within a line (command_export); selected lines are complete. */
int import_json_check_end(const struct import_json *json, struct error *error)
{
    if (json->has_count && !json->has_key)
        return error_set(error, -EINVAL, "it has the number of the keys, but none of them");
    if (json->more_follow)
        return error_set(error, -EINVAL,
                         "this is only a part of a list: the keys after \"%.*s\" are missing",
                         (int)json->last_key.length, (const char *)json->last_key.bytes);
    if (json->has_key && !json->has_value)
        return error_set(error, -EINVAL,
                         "no key has a value, as after --keys-only; if all values are empty, add "
                         "\"value\":\"\" to one of them");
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
