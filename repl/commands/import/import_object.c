#include "repl/commands/import/import_object.h"

#include "common/base64.h"
#include "common/config/config.h"
#include "common/text.h"

/* What a member means. Each role is a bit. */
enum role : unsigned {
    KEY = 1 << 0,
    VALUE = 1 << 1,
    BASE64 = 1 << 2, /* with KEY or VALUE */
    TTL = 1 << 3,
    LEASE = 1 << 4,
    REVISION = 1 << 5,
    MOD_REVISION = 1 << 6,
    FLAGS = 1 << 7,
    COUNT = 1 << 8,
    MORE = 1 << 9,
    HEADER = 1 << 10,
    TITLE = 1 << 11,
    STATUS = 1 << 12,
    CODE = 1 << 13,
    MESSAGE = 1 << 14,
};

/* A type is the set of bytes with which its values begin. etcd's HTTP API has numbers in quotes. */
#define TEXT "\""
#define NUMBER "0123456789-"

/* Any member may also be null, which gives it no role, except for FLAGS. */
static const struct member {
    const char *name, *type;
    unsigned forms, roles;
} members[] = {
    {"key", TEXT, IMPORT_KEYS, KEY},
    {"value", TEXT, IMPORT_KEYS, VALUE},
    {"revision", NUMBER, IMPORT_CONUREDB_KEY | IMPORT_CONUREDB_END | IMPORT_CONUREDB_ERROR,
     REVISION},
    {"create_revision", NUMBER TEXT, IMPORT_CONUREDB_KEY | IMPORT_ETCD_KEY},
    {"mod_revision", NUMBER TEXT, IMPORT_ETCD_KEY, MOD_REVISION},
    {"version", NUMBER TEXT, IMPORT_CONUREDB_KEY | IMPORT_ETCD_KEY},
    {"key_base64", TEXT, IMPORT_CONUREDB_KEY, KEY | BASE64},
    {"value_base64", TEXT, IMPORT_CONUREDB_KEY, VALUE | BASE64},
    {"lease", NUMBER TEXT, IMPORT_KEYS, LEASE},
    {"ttl", NUMBER TEXT "tf[{", IMPORT_KEYS, TTL}, /* read_ttl refuses the other types */
    {"time", NUMBER TEXT, IMPORT_CONUREDB_KEY},
    /* consul kv export, and Consul's GET /v1/kv/?recurse */
    {"flags", NUMBER TEXT, IMPORT_CONSUL_KEY, FLAGS},
    {"Flags", NUMBER TEXT, IMPORT_CONSUL_KEY, FLAGS},
    {"Key", TEXT, IMPORT_KEYS, KEY},
    {"Value", TEXT, IMPORT_KEYS, VALUE},
    {"Session", TEXT, IMPORT_CONSUL_KEY, LEASE},
    {"LockIndex", NUMBER, IMPORT_CONSUL_KEY},
    {"CreateIndex", NUMBER, IMPORT_CONSUL_KEY},
    {"ModifyIndex", NUMBER, IMPORT_CONSUL_KEY},
    /* ends */
    {"count", NUMBER TEXT, IMPORT_CONUREDB_END | IMPORT_ETCD_END, COUNT},
    {"more", "tf", IMPORT_CONUREDB_END | IMPORT_ETCD_END, MORE},
    {"next", TEXT, IMPORT_CONUREDB_END},
    {"next_base64", TEXT, IMPORT_CONUREDB_END},
    {"header", "{", IMPORT_ETCD_END, HEADER},
    {"kvs", "[", IMPORT_ETCD_END},
    /* errors: httpd/http/problem.c, and etcd's HTTP API */
    {"title", TEXT, IMPORT_CONUREDB_ERROR, TITLE},
    {"status", NUMBER, IMPORT_CONUREDB_ERROR, STATUS},
    {"detail", TEXT, IMPORT_CONUREDB_ERROR, MESSAGE},
    {"code", TEXT, IMPORT_CONUREDB_ERROR},
    {"outcome", TEXT, IMPORT_CONUREDB_ERROR},
    {"oldest_revision", NUMBER, IMPORT_CONUREDB_ERROR},
    {"leader", TEXT, IMPORT_CONUREDB_ERROR},
    {"leader_id", TEXT, IMPORT_CONUREDB_ERROR},
    {"leader_url", TEXT, IMPORT_CONUREDB_ERROR},
    {"code", NUMBER, IMPORT_ETCD_ERROR, CODE},
    {"message", TEXT, IMPORT_ETCD_ERROR, MESSAGE},
    {"error", TEXT, IMPORT_ETCD_ERROR},
    {"details", "[", IMPORT_ETCD_ERROR},
};
constexpr size_t MEMBERS = sizeof(members) / sizeof(*members);
static_assert(MEMBERS <= 64, "struct reading has a bit for each member");

/* An object has the first form whose roles it has. */
static const struct {
    enum import_form form;
    unsigned roles;
} forms[] = {
    {IMPORT_ETCD_KEY, KEY | MOD_REVISION},
    {IMPORT_CONSUL_KEY, KEY | FLAGS},
    {IMPORT_CONUREDB_KEY, KEY},
    {IMPORT_ETCD_END, HEADER},
    {IMPORT_CONUREDB_END, COUNT | MORE},
    {IMPORT_CONUREDB_ERROR, TITLE | STATUS | MESSAGE},
    {IMPORT_ETCD_ERROR, CODE | MESSAGE},
};

struct reading {
    struct json_reader json;
    struct import_object *object;
    uint64_t members;         /* a bit for each row of the table that has occurred */
    unsigned roles;           /* of these members */
    unsigned filled, encoded; /* the roles whose value is not 0, false or empty; is in base64 */
};

static const char not_json[] = "this is not valid JSON in UTF-8";

/* ---- members ---- */

/* Returns nullptr if no program writes such a member. */
static const struct member *find_member(const struct json_text *name, uint8_t first)
{
    for (const struct member *member = members; name->length && member < members + MEMBERS;
         member++)
        if (*name->bytes == (uint8_t)*member->name && json_text_is(name, member->name) &&
            (first == 'n' || strchr(member->type, first)))
            return member;
    return nullptr;
}

static bool is_header_of_etcd(struct json_reader json)
{
    struct json_text name;
    bool has_cluster = false;
    (void)json_take(&json, '{');
    do {
        if (!json_read_string(&json, &name) || !json_take(&json, ':') || !json_skip_value(&json))
            return false;
        if (json_text_is(&name, "cluster_id"))
            has_cluster = true;
        else if (!json_text_is(&name, "member_id") && !json_text_is(&name, "revision") &&
                 !json_text_is(&name, "raft_term"))
            return false;
    } while (json_take(&json, ','));
    return has_cluster;
}

/* Accepts the same as a PUT. */
static bool read_ttl(struct json_text text, uint64_t *ret_ms)
{
    char copy[24] = "";
    if (text.length >= sizeof(copy) || memchr(text.bytes, '\0', text.length))
        return false;
    memcpy(copy, text.bytes, text.length);
    return !config_parse_time_ms(copy, ret_ms, nullptr) && *ret_ms >= LIMIT_TTL_MS_MIN &&
           *ret_ms <= LIMIT_TTL_MS_MAX;
}

/* Gets the content of a string, or another value as it is written. */
static bool read_value(struct json_reader *json, struct json_text *ret_text)
{
    if (json_peek(json) == '"')
        return json_read_string(json, ret_text);
    ret_text->bytes = json->at;
    bool is_valid = json_skip_value(json);
    ret_text->length = (size_t)(json->at - ret_text->bytes);
    return is_valid;
}

static const char *take_value(struct reading *reading, unsigned roles, struct json_text value)
{
    struct import_object *object = reading->object;
    if (reading->roles & roles & (KEY | VALUE))
        return "the object has two keys or two values";
    reading->roles |= roles;
    reading->encoded |= roles & BASE64 ? roles : 0;
    if (roles & KEY)
        object->entry.key = value;
    else if (roles & VALUE)
        object->entry.value = value;
    else if (roles & MESSAGE)
        object->message = value;
    else if (roles & TTL && !read_ttl(value, &object->entry.ttl_ms))
        return "\"ttl\" must be a duration from 1s to 8784h (366 days), such as 30 or \"30s\"";
    else if (value.length && !json_text_is(&value, "0") && !json_text_is(&value, "false"))
        reading->filled |= roles;
    if (roles & LEASE &&
        !text_read_number((const char *)value.bytes, value.length, &object->entry.lease))
        object->entry.lease = 0;
    return nullptr;
}

static const char *read_member(struct reading *reading)
{
    struct json_reader *json = &reading->json;
    struct json_text name, value;
    if (!json_read_string(json, &name) || !json_take(json, ':'))
        return not_json;
    uint8_t first = json_peek(json);
    const struct member *member = find_member(&name, first);
    if (member && member->roles & HEADER && !is_header_of_etcd(*json))
        member = nullptr;
    if (!read_value(json, &value))
        return not_json;
    if (member) {
        reading->members |= 1ull << (member - members);
        reading->roles |= member->roles & FLAGS;
        return first == 'n' ? nullptr : take_value(reading, member->roles, value);
    }
    member = find_member(&name, '"');
    if (member && member->roles & (KEY | VALUE))
        return "the key and the value must be strings";
    if (!reading->object->unknown.bytes)
        reading->object->unknown = name;
    return nullptr;
}

/* ---- base64 ---- */

/* Like etcd and Consul, this skips line breaks, with which the program base64 wraps its output. */
static bool decode(struct json_text *text)
{
    uint8_t *bytes = (uint8_t *)text->bytes;
    size_t length = 0;
    for (size_t at = 0; at < text->length; at++)
        if (bytes[at] != '\n' && bytes[at] != '\r')
            bytes[length++] = bytes[at];
    return !text->length || base64_decode(bytes, length, &text->length);
}

bool import_object_is_base64(struct json_text text)
{
    struct buffer copy = {};
    buffer_append(&copy, text.bytes, text.length);
    bool is_base64 = decode(&(struct json_text){copy.bytes, copy.length});
    buffer_free(&copy);
    return is_base64;
}

/* ---- the form ---- */

static void find_form(const struct reading *reading, bool is_consul)
{
    struct import_object *object = reading->object;
    unsigned roles = reading->roles | (is_consul ? FLAGS : 0);
    for (size_t i = 0; i < sizeof(forms) / sizeof(*forms) && !object->form; i++)
        if ((roles & forms[i].roles) == forms[i].roles)
            object->form = forms[i].form;
    for (uint64_t left = reading->members; left && !object->unknown.bytes; left &= left - 1) {
        const struct member *member = &members[__builtin_ctzll(left)];
        if (!(member->forms & object->form))
            object->unknown =
                (struct json_text){(const uint8_t *)member->name, strlen(member->name)};
    }
    object->is_plain = object->form & (IMPORT_CONUREDB_KEY | IMPORT_CONUREDB_END) &&
                       !(roles & (REVISION | BASE64));
    object->has_flags = reading->filled & FLAGS;
    object->has_more = reading->filled & MORE;
    object->has_count = reading->filled & COUNT;
}

static const char *finish_entry(const struct reading *reading)
{
    enum import_form form = reading->object->form;
    struct import_entry *entry = &reading->object->entry;
    unsigned encoded = form == IMPORT_ETCD_KEY     ? KEY | VALUE
                       : form == IMPORT_CONSUL_KEY ? VALUE | reading->encoded
                                                   : reading->encoded;
    entry->has_value = reading->roles & VALUE || form == IMPORT_CONSUL_KEY;
    entry->expires = reading->filled & (TTL | LEASE);
    if (!entry->has_value && form == IMPORT_CONUREDB_KEY)
        return "the value is missing";
    if ((encoded & KEY && !decode(&entry->key)) || (encoded & VALUE && !decode(&entry->value)))
        return "the key or the value is not valid base64";
    return nullptr;
}

const char *import_object_parse(uint8_t *text, size_t length, bool is_consul,
                                struct import_object *ret_object)
{
    struct reading reading = {.json = json_reader_of(text, length), .object = ret_object};
    const char *why = nullptr;
    *ret_object = (struct import_object){};
    (void)json_take(&reading.json, '{');
    do
        why = json_peek(&reading.json) == '}' ? nullptr : read_member(&reading);
    while (!why && json_take(&reading.json, ','));
    if (why || !json_take(&reading.json, '}') || !json_finished(&reading.json))
        return why ? why : not_json;
    find_form(&reading, is_consul);
    if (!ret_object->form)
        return "the key is missing: expected {\"key\":\"...\",\"value\":\"...\"}";
    return ret_object->form & IMPORT_KEYS ? finish_entry(&reading) : nullptr;
}
