#include "repl/commands/import/import_writer.h"

#include "common/json_bytes.h"
#include "common/progress.h"
#include "repl/client/request.h"

#include <inttypes.h>
#include <string.h>

/* ---- transactions ---- */

/* What a group of keys is compared with. */
enum condition { NOTHING, IS_ABSENT, IS_PRESENT, IS_EQUAL };

static const char *key_of(const struct import_writer *writer, const struct import_item *item)
{
    return (const char *)writer->bytes.bytes + item->at;
}

static void append_item(const struct import_writer *writer, const struct import_item *item,
                        bool has_value, struct buffer *into)
{
    json_append_bytes(into, "key", key_of(writer, item), item->key_bytes);
    if (!has_value)
        return;
    buffer_printf(into, ",");
    json_append_bytes(into, "value", key_of(writer, item) + item->key_bytes, item->value_bytes);
}

static void append_transaction(const struct import_writer *writer, const struct import_item *items,
                               unsigned count, enum condition condition, bool writes,
                               struct buffer *into)
{
    buffer_printf(into, "{\"if\":[");
    for (unsigned i = 0; i < count && condition != NOTHING; i++) {
        buffer_printf(into, i ? ",{" : "{");
        append_item(writer, &items[i], condition == IS_EQUAL, into);
        if (condition != IS_EQUAL)
            buffer_printf(into, ",\"exists\":%s", condition == IS_PRESENT ? "true" : "false");
        buffer_printf(into, "}");
    }
    buffer_printf(into, "],\"then\":[");
    for (unsigned i = 0; i < count && writes; i++) {
        buffer_printf(into, i ? ",{\"put\":{" : "{\"put\":{");
        append_item(writer, &items[i], true, into);
        buffer_printf(into, "}}");
    }
    buffer_printf(into, "]}");
}

/* The same for a value that may be too large for a transaction in JSON. */
static int send_alone(const struct import_writer *writer, const struct import_item *item,
                      enum condition condition, bool writes, bool *ret_holds)
{
    const struct exchange_answer *answer = &writer->invocation->session->client.answer;
    const char *value = key_of(writer, item) + item->key_bytes;
    struct error error = {""};
    struct client_request request = {
        .method = writes ? "PUT" : "GET",
        .path = "/kv?key=",
        .operand = {.bytes = key_of(writer, item), .length = item->key_bytes},
        .body = writes ? value : NULL,
        .body_bytes = writes ? item->value_bytes : 0,
        .is_write = writes,
        .condition = condition == IS_ABSENT && writes ? "If-None-Match: *" : NULL};
    enum client_result result = request_send(writer->invocation, &request, &error);
    bool is_normal = result == CLIENT_ANSWERED && answer->status == (writes ? 412 : 404);
    int exit_code =
        is_normal ? EXIT_CODE_OK : request_check(writer->invocation, &request, result, &error);
    *ret_holds = writes ? !is_normal
                 : condition == IS_ABSENT
                     ? is_normal
                     : !is_normal && answer->body.length == item->value_bytes &&
                           !memcmp(answer->body.bytes, value, item->value_bytes);
    return exit_code;
}

/* Sends a transaction for these keys. *ret_holds: the condition holds for all of them, and they were
 * written if `writes`. */
static int send_transaction(const struct import_writer *writer, const struct import_item *items,
                            unsigned count, enum condition condition, bool writes, bool *ret_holds)
{
    struct buffer body = {0};
    if (count == 1 && items->value_bytes > REPL_IMPORT_BYTES)
        return send_alone(writer, items, condition, writes, ret_holds);
    append_transaction(writer, items, count, condition, writes, &body);
    return request_transaction(writer->invocation, &body, ret_holds);
}

/* ---- groups ---- */

static int write_absent(struct import_writer *writer, const struct import_item *items,
                        unsigned count)
{
    bool are_written = false, are_present = count == 1;
    int exit_code = send_transaction(writer, items, count, IS_ABSENT, true, &are_written);
    if (!exit_code && !are_written && count >= REPL_IMPORT_SKIPPED_KEYS_MIN)
        exit_code = send_transaction(writer, items, count, IS_PRESENT, false, &are_present);
    if (exit_code)
        return exit_code;
    if (are_written || are_present) {
        *(are_written ? &writer->written : &writer->unchanged) += count;
        return EXIT_CODE_OK;
    }
    exit_code = write_absent(writer, items, count / 2);
    return exit_code ? exit_code : write_absent(writer, items + count / 2, count - count / 2);
}

static int compare(struct import_writer *writer, const struct import_item *items, unsigned count)
{
    bool are_absent = false, are_equal = false;
    int exit_code = send_transaction(writer, items, count, IS_ABSENT, false, &are_absent);
    if (!exit_code && !are_absent)
        exit_code = send_transaction(writer, items, count, IS_EQUAL, false, &are_equal);
    if (exit_code)
        return exit_code;
    if (are_absent || are_equal || count == 1) {
        bool is_kept = are_equal || writer->invocation->options->if_absent;
        *(are_absent ? &writer->created : is_kept ? &writer->unchanged : &writer->changed) += count;
        return EXIT_CODE_OK;
    }
    exit_code = compare(writer, items, count / 2);
    return exit_code ? exit_code : compare(writer, items + count / 2, count - count / 2);
}

static int write_all(struct import_writer *writer, const struct import_item *items, unsigned count)
{
    bool holds;
    int exit_code = send_transaction(writer, items, count, NOTHING, true, &holds);
    writer->written += exit_code ? 0 : count;
    return exit_code;
}

/* The server's reason does not say where in the file it is. */
static int fail_group(const struct import_writer *writer, int exit_code)
{
    const struct import_item *first = &writer->items[0], *last = &writer->items[writer->count - 1];
    return FAIL(writer->invocation, exit_code, "%s: stopped at the keys from \"%.*s\" to \"%.*s\"",
                writer->name, (int)first->key_bytes, key_of(writer, first), (int)last->key_bytes,
                key_of(writer, last));
}

int import_writer_flush(struct import_writer *writer)
{
    const struct options *options = writer->invocation->options;
    if (writer->count && !writer->has_value)
        return FAIL(
            writer->invocation, EXIT_CODE_FAILURE,
            "%s: none of the first %u keys has a value, as after --keys-only; if all values are "
            "empty, add \"value\":\"\" to one of them",
            writer->name, writer->count);
    int exit_code = writer->before_group(writer->context);
    if (exit_code || !writer->count)
        return exit_code;
    exit_code = options->dry_run     ? compare(writer, writer->items, writer->count)
                : options->if_absent ? write_absent(writer, writer->items, writer->count)
                                     : write_all(writer, writer->items, writer->count);
    if (exit_code)
        (void)fail_group(writer, exit_code);
    writer->keys += writer->count;
    writer->count = 0;
    writer->is_unsorted = false;
    writer->bytes.length = 0;
    progress_count(options->dry_run ? "keys compared" : "keys imported", writer->keys, 0);
    return exit_code;
}

/* A group contains no key twice, because --if-absent would then write both values. Most files are sorted. */
static bool is_in_group(struct import_writer *writer, const struct json_text *key)
{
    int order = -1;
    for (unsigned i = writer->count; i-- > 0 && order;) {
        const struct import_item *item = &writer->items[i];
        struct bytes other = {(const uint8_t *)key_of(writer, item), item->key_bytes};
        order = bytes_compare(other, (struct bytes){key->bytes, key->length});
        if (order < 0 && !writer->is_unsorted)
            return false;
        writer->is_unsorted = true;
    }
    return !order;
}

int import_writer_add(struct import_writer *writer, const struct import_entry *entry)
{
    size_t bytes = entry->key.length + entry->value.length;
    int exit_code = EXIT_CODE_OK;
    if (writer->count == REPL_IMPORT_KEYS || is_in_group(writer, &entry->key) ||
        (writer->count && writer->bytes.length + bytes > REPL_IMPORT_BYTES))
        exit_code = import_writer_flush(writer);
    if (exit_code)
        return exit_code;
    writer->items[writer->count++] =
        (struct import_item){writer->bytes.length, entry->key.length, entry->value.length};
    writer->has_value = writer->has_value || entry->has_value;
    buffer_append(&writer->bytes, entry->key.bytes, entry->key.length);
    buffer_append(&writer->bytes, entry->value.bytes, entry->value.length);
    return EXIT_CODE_OK;
}

/* ---- the result ---- */

int import_writer_print_counts(const struct import_writer *writer)
{
    const struct options *options = writer->invocation->options;
    struct buffer text = {0};
    const struct {
        const char *name;
        bool is_shown;
        uint64_t count;
    } counts[] = {{"written", !options->dry_run, writer->written},
                  {"new", options->dry_run, writer->created},
                  {"changed", options->dry_run, writer->changed},
                  {"unchanged", options->dry_run || options->if_absent, writer->unchanged}};
    for (unsigned i = 0; i < sizeof(counts) / sizeof(*counts); i++)
        if (counts[i].is_shown && options->json)
            buffer_printf(&text, "%s\"%s\":%" PRIu64, text.length ? "," : "{", counts[i].name,
                          counts[i].count);
        else if (counts[i].is_shown)
            buffer_printf(&text, "%-16s %" PRIu64 "\n", counts[i].name, counts[i].count);
    if (options->json)
        buffer_printf(&text, "}\n");
    return print_result(writer->invocation, &text);
}
