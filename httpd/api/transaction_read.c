#include "httpd/api/transaction_read.h"

#include "common/counter.h"
#include "common/json.h"
#include "httpd/api/ttl.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct reading {
    struct json_reader json;
    const uint8_t *begin;
    const struct config *limits;
    struct transaction *into;
    struct problem *problem;
    /* The position for errors: "then[2].put". */
    const char *list, *operation;
    unsigned index;
    size_t command_bytes;
};

/* ---- errors ---- */

static void format_position(const struct reading *reading, char into[64])
{
    into[0] = '\0';
    if (reading->list)
        snprintf(into, 64, "%s[%u]%s%s: ", reading->list, reading->index,
                 reading->operation ? "." : "", reading->operation ? reading->operation : "");
}

__attribute__((format(printf, 3, 4))) static int fail(const struct reading *reading,
                                                      unsigned status, const char *format, ...)
{
    char position[64], text[HTTPD_DETAIL_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    format_position(reading, position);
    return problem_set(reading->problem, status, "%s%s", position, text);
}

static int fail_syntax(const struct reading *reading, const char *expected)
{
    return fail(reading, HTTP_BAD_REQUEST, "expected %s at byte %zu of the body", expected,
                (size_t)(reading->json.at - reading->begin));
}

static int fail_twice(const struct reading *reading, const struct json_text *name)
{
    return fail(reading, HTTP_BAD_REQUEST, "member '%.*s' is given twice", (int)name->length,
                (const char *)name->bytes);
}

static int fail_unknown(const struct reading *reading, const struct json_text *name,
                        const char *allowed)
{
    return fail(reading, HTTP_BAD_REQUEST, "unknown member '%.*s'; allowed are %s",
                (int)(name->length < 64 ? name->length : 64), (const char *)name->bytes, allowed);
}

/* ---- records: {"key":..., ...} ---- */

enum member {
    HAS_KEY = 1,
    HAS_VALUE = 2,
    HAS_REVISION = 4,
    HAS_EXISTS = 8,
    HAS_TTL = 16,
    HAS_LEASE = 32,
    HAS_BY = 64,
};
#define COMPARE_MEMBERS (HAS_KEY | HAS_VALUE | HAS_REVISION | HAS_EXISTS)

struct record {
    struct json_text key, value, by;
    uint64_t revision;
    bool exists;
    struct key_lease lease;
    unsigned has; /* bits of enum member */
};

enum kind { KIND_TEXT, KIND_BASE64, KIND_NUMBER, KIND_ID, KIND_BOOL, KIND_TTL, KIND_AMOUNT };

/* A string, or a number as it is written. */
static bool read_scalar(struct json_reader *json, struct json_text *ret_text)
{
    if (json_peek(json) == '"')
        return json_read_string(json, ret_text);
    const uint8_t *number = json->at;
    bool is_value = json_skip_value(json);
    *ret_text = (struct json_text){number, (size_t)(json->at - number)};
    return is_value;
}

static bool read_amount(struct json_reader *json, struct json_text *ret_text)
{
    return read_scalar(json, ret_text) &&
           counter_is_valid((struct bytes){ret_text->bytes, ret_text->length});
}

static bool read_kind(struct json_reader *json, enum kind kind, void *into)
{
    switch (kind) {
    case KIND_TEXT:
        return json_read_string(json, into);
    case KIND_BASE64:
        return json_read_base64(json, into);
    case KIND_NUMBER:
        return json_read_number(json, into);
    case KIND_ID:
        return json_read_number(json, into) && *(uint64_t *)into;
    case KIND_BOOL:
        return json_read_bool(json, into);
    case KIND_TTL:
        return ttl_read_json(json, into);
    case KIND_AMOUNT:
        return read_amount(json, into);
    }
    return false;
}

static const struct {
    const char *name;
    enum member member;
    enum kind kind;
    size_t offset; /* in struct record */
    const char *expected;
} members[] = {
    {"key", HAS_KEY, KIND_TEXT, offsetof(struct record, key), "a string of valid UTF-8"},
    {"key_base64", HAS_KEY, KIND_BASE64, offsetof(struct record, key), "a string of base64"},
    {"value", HAS_VALUE, KIND_TEXT, offsetof(struct record, value), "a string of valid UTF-8"},
    {"value_base64", HAS_VALUE, KIND_BASE64, offsetof(struct record, value), "a string of base64"},
    {"revision", HAS_REVISION, KIND_NUMBER, offsetof(struct record, revision), "a whole number"},
    {"exists", HAS_EXISTS, KIND_BOOL, offsetof(struct record, exists), "true or false"},
    {"ttl", HAS_TTL, KIND_TTL, offsetof(struct record, lease.ttl_ms), TTL_ALLOWED},
    {"lease", HAS_LEASE, KIND_ID, offsetof(struct record, lease.id),
     "the id of a lease, a number from 1"},
    {"by", HAS_BY, KIND_AMOUNT, offsetof(struct record, by), "a whole number " COUNTER_RANGE},
};
#define MEMBERS_COUNT (sizeof(members) / sizeof(*members))

static int read_member(struct reading *reading, const struct json_text *name, unsigned allowed,
                       struct record *record)
{
    for (unsigned i = 0; i < MEMBERS_COUNT; i++) {
        if (!(members[i].member & allowed) || !json_text_is(name, members[i].name))
            continue;
        if (record->has & members[i].member)
            return fail_twice(reading, name);
        record->has |= members[i].member;
        if (!read_kind(&reading->json, members[i].kind, (char *)record + members[i].offset))
            return fail(reading, HTTP_BAD_REQUEST, "%s must be %s", members[i].name,
                        members[i].expected);
        return 0;
    }
    return fail_unknown(reading, name,
                        allowed == COMPARE_MEMBERS ? "key, value, revision and exists"
                        : allowed & HAS_VALUE      ? "key, value, ttl and lease"
                        : allowed & HAS_BY         ? "key, by and ttl"
                                                   : "key");
}

static int check_record(const struct reading *reading, const struct record *record)
{
    const struct config *limits = reading->limits;
    if (!(record->has & HAS_KEY) || record->key.length == 0)
        return fail(reading, HTTP_BAD_REQUEST, "missing or empty key");
    if (record->key.length > limits->key_bytes_max)
        return fail(reading, HTTP_CONTENT_TOO_LARGE, "the key has %zu bytes, the limit is %zu",
                    record->key.length, limits->key_bytes_max);
    if (record->value.length > limits->value_bytes_max)
        return fail(reading, HTTP_CONTENT_TOO_LARGE, "the value has %zu bytes, the limit is %zu",
                    record->value.length, limits->value_bytes_max);
    return 0;
}

static int read_record(struct reading *reading, unsigned allowed, struct record *record)
{
    struct json_text name;
    *record = (struct record){.by = {(const uint8_t *)"1", 1}};
    if (!json_take(&reading->json, '{'))
        return fail_syntax(reading, "an object");
    if (json_take(&reading->json, '}'))
        return check_record(reading, record);
    do {
        if (!json_read_string(&reading->json, &name) || !json_take(&reading->json, ':'))
            return fail_syntax(reading, "the name of a member");
        int status = read_member(reading, &name, allowed, record);
        if (status)
            return status;
    } while (json_take(&reading->json, ','));
    if (!json_take(&reading->json, '}'))
        return fail_syntax(reading, "the end of the object");
    return check_record(reading, record);
}

/* ---- elements of the lists ---- */

static int add_compare(struct reading *reading, const struct record *record, uint8_t kind)
{
    struct buffer *into = &reading->into->compares;
    struct txn_compare compare = {
        .kind = kind,
        .revision = kind == TXN_REVISION ? record->revision : 0,
        .key = record->key.bytes,
        .key_bytes = record->key.length,
        .value = kind == TXN_VALUE ? record->value.bytes : NULL,
        .value_bytes = kind == TXN_VALUE ? record->value.length : 0,
    };
    if (into->length / sizeof(compare) == LIMIT_TXN_OPERATIONS_MAX)
        return fail(reading, HTTP_CONTENT_TOO_LARGE, "there are more than %u comparisons",
                    LIMIT_TXN_OPERATIONS_MAX);
    buffer_append(into, &compare, sizeof(compare));
    reading->command_bytes += TXN_COMPARE_BYTES + compare.key_bytes + compare.value_bytes;
    return 0;
}

static int read_compare(struct reading *reading)
{
    struct record record;
    int status = read_record(reading, COMPARE_MEMBERS, &record);
    if (!status && record.has == HAS_KEY)
        status =
            fail(reading, HTTP_BAD_REQUEST, "missing comparison: add exists, revision or value");
    if (!status && record.has & HAS_EXISTS)
        status = add_compare(reading, &record, record.exists ? TXN_EXISTS : TXN_ABSENT);
    if (!status && record.has & HAS_REVISION)
        status = add_compare(reading, &record, TXN_REVISION);
    if (!status && record.has & HAS_VALUE)
        status = add_compare(reading, &record, TXN_VALUE);
    return status;
}

static const struct {
    const char *name;
    uint8_t kind;
    unsigned required, optional; /* members */
} operations[] = {
    {"put", TXN_PUT, HAS_KEY | HAS_VALUE, HAS_TTL | HAS_LEASE},
    {"increment", TXN_INCREMENT, HAS_KEY, HAS_BY | HAS_TTL},
    {"delete", TXN_DELETE, HAS_KEY, 0},
    {"get", TXN_GET, HAS_KEY, 0},
};
#define OPERATIONS_COUNT (sizeof(operations) / sizeof(*operations))

static int add_operation(struct reading *reading, const struct record *record, uint8_t kind,
                         struct buffer *into)
{
    struct json_text value = kind == TXN_INCREMENT ? record->by : record->value;
    struct txn_operation operation = {
        .kind = kind,
        .key = record->key.bytes,
        .key_bytes = record->key.length,
        .value = value.bytes,
        .value_bytes = value.length,
        .lease = record->lease,
    };
    if (into->length / sizeof(operation) == LIMIT_TXN_OPERATIONS_MAX)
        return fail(reading, HTTP_CONTENT_TOO_LARGE, "there are more than %u operations",
                    LIMIT_TXN_OPERATIONS_MAX);
    buffer_append(into, &operation, sizeof(operation));
    reading->command_bytes +=
        TXN_OPERATION_BYTES + operation.key_bytes + operation.value_bytes +
        (kind == TXN_INCREMENT || record->has & (HAS_TTL | HAS_LEASE) ? TXN_LEASE_BYTES : 0);
    reading->into->has_puts = reading->into->has_puts || kind == TXN_PUT || kind == TXN_INCREMENT;
    reading->into->has_gets = reading->into->has_gets || kind == TXN_GET;
    return 0;
}

static int read_named_operation(struct reading *reading, const struct json_text *name,
                                struct buffer *into)
{
    struct record record;
    for (unsigned i = 0; i < OPERATIONS_COUNT; i++) {
        if (!json_text_is(name, operations[i].name))
            continue;
        reading->operation = operations[i].name;
        unsigned required = operations[i].required;
        int status = read_record(reading, required | operations[i].optional, &record);
        if (!status && (record.has & required) != required)
            status = fail(reading, HTTP_BAD_REQUEST, "missing value");
        if (!status && record.lease.ttl_ms && record.lease.id)
            status = fail(reading, HTTP_BAD_REQUEST, "ttl cannot be combined with lease");
        if (!status)
            status = add_operation(reading, &record, operations[i].kind, into);
        return status;
    }
    return fail_unknown(reading, name, "put, increment, delete and get");
}

static int read_operation(struct reading *reading, struct buffer *into)
{
    struct json_text name;
    reading->operation = NULL;
    if (!json_take(&reading->json, '{') || !json_read_string(&reading->json, &name) ||
        !json_take(&reading->json, ':'))
        return fail_syntax(reading, "an object with put, increment, delete or get");
    int status = read_named_operation(reading, &name, into);
    reading->operation = NULL;
    if (status)
        return status;
    return json_take(&reading->json, '}')
               ? 0
               : fail_syntax(reading, "the end of the object after one operation");
}

/* ---- the lists ---- */

static int read_element(struct reading *reading, struct buffer *into)
{
    return into == &reading->into->compares ? read_compare(reading) : read_operation(reading, into);
}

static int read_list(struct reading *reading, struct buffer *into)
{
    if (!json_take(&reading->json, '['))
        return fail_syntax(reading, "a list");
    if (json_take(&reading->json, ']'))
        return 0;
    do {
        int status = read_element(reading, into);
        if (status)
            return status;
        reading->index++;
    } while (json_take(&reading->json, ','));
    return json_take(&reading->json, ']') ? 0 : fail_syntax(reading, "the end of the list");
}

static int read_named_list(struct reading *reading, const struct json_text *name, bool given[3])
{
    const struct {
        const char *name;
        struct buffer *into;
    } lists[] = {{"if", &reading->into->compares},
                 {"then", &reading->into->thens},
                 {"else", &reading->into->elses}};
    for (unsigned i = 0; i < 3; i++) {
        if (!json_text_is(name, lists[i].name))
            continue;
        if (given[i])
            return fail_twice(reading, name);
        given[i] = true;
        reading->list = lists[i].name;
        reading->index = 0;
        int status = read_list(reading, lists[i].into);
        reading->list = NULL;
        return status;
    }
    return fail_unknown(reading, name, "if, then and else");
}

static int read_lists(struct reading *reading)
{
    struct json_text name;
    bool given[3] = {false, false, false};
    if (!json_take(&reading->json, '{'))
        return fail_syntax(reading, "a JSON object with if, then and else");
    if (!json_take(&reading->json, '}')) {
        do {
            if (!json_read_string(&reading->json, &name) || !json_take(&reading->json, ':'))
                return fail_syntax(reading, "the name of a member");
            int status = read_named_list(reading, &name, given);
            if (status)
                return status;
        } while (json_take(&reading->json, ','));
        if (!json_take(&reading->json, '}'))
            return fail_syntax(reading, "the end of the object");
    }
    return json_finished(&reading->json) ? 0 : fail_syntax(reading, "nothing more");
}

/* ---- the transaction ---- */

/* The largest size that the result of a list can have. */
static uint32_t result_bytes(const struct txn_operation *list, uint32_t count, size_t value_bytes)
{
    uint64_t bytes = TXN_RESULT_HEAD_BYTES;
    for (uint32_t i = 0; i < count; i++) {
        bytes += TXN_RESULT_RECORD_BYTES;
        if (list[i].kind == TXN_GET)
            bytes += list[i].key_bytes + value_bytes;
        else if (list[i].kind == TXN_INCREMENT)
            bytes += COUNTER_BYTES_MAX;
    }
    return bytes < TXN_RESULT_BYTES_MAX ? (uint32_t)bytes : TXN_RESULT_BYTES_MAX;
}

static void set_lists(struct transaction *transaction, size_t value_bytes_max)
{
    struct txn_lists *lists = &transaction->lists;
    lists->compares = (const struct txn_compare *)(const void *)transaction->compares.bytes;
    lists->thens = (const struct txn_operation *)(const void *)transaction->thens.bytes;
    lists->elses = (const struct txn_operation *)(const void *)transaction->elses.bytes;
    lists->compares_count = (uint32_t)(transaction->compares.length / sizeof(*lists->compares));
    lists->thens_count = (uint32_t)(transaction->thens.length / sizeof(*lists->thens));
    lists->elses_count = (uint32_t)(transaction->elses.length / sizeof(*lists->elses));
    uint32_t thens = result_bytes(lists->thens, lists->thens_count, value_bytes_max);
    uint32_t elses = result_bytes(lists->elses, lists->elses_count, value_bytes_max);
    lists->result_bytes_max = thens > elses ? thens : elses;
}

int transaction_read(uint8_t *body, size_t body_bytes, const struct config *config,
                     struct transaction *ret_transaction, struct problem *problem)
{
    struct reading reading = {.json = json_reader_of(body, body_bytes),
                              .begin = body,
                              .limits = config,
                              .into = ret_transaction,
                              .problem = problem,
                              .command_bytes = TXN_HEAD_BYTES};
    int status = read_lists(&reading);
    if (status)
        return status;
    set_lists(ret_transaction, config->value_bytes_max);
    const struct txn_lists *lists = &ret_transaction->lists;
    if (lists->compares_count + lists->thens_count + lists->elses_count == 0)
        return fail(&reading, HTTP_BAD_REQUEST, "the transaction is empty");
    if (reading.command_bytes > TXN_BYTES_MAX)
        return fail(&reading, HTTP_CONTENT_TOO_LARGE,
                    "the transaction has %zu bytes, the limit is %u", reading.command_bytes,
                    TXN_BYTES_MAX);
    return 0;
}

void transaction_free_lists(struct transaction *transaction)
{
    buffer_free(&transaction->compares);
    buffer_free(&transaction->thens);
    buffer_free(&transaction->elses);
}
