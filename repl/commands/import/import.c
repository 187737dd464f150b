/* The keys are written in groups, each with one transaction. --if-absent and --dry-run compare whole
 * groups with what is stored: if a comparison fails, each half of the group is compared alone. So an
 * import that finds little to do needs few requests. */
#include "repl/commands/functions.h"

#include "common/progress.h"
#include "common/text.h"
#include "proto/contracts/etcd_file.h"
#include "repl/client/request.h"
#include "repl/commands/import/import_csv.h"
#include "repl/commands/import/import_json.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct item {
    size_t at, key_bytes, value_bytes; /* in struct import.bytes: the key, then the value */
};

struct import {
    const struct invocation *invocation;
    const char *name;
    struct text_file file;
    bool is_csv;
    struct import_csv csv;
    struct import_json json;
    struct buffer bytes;
    struct item items[REPL_IMPORT_KEYS];
    unsigned count;
    bool is_unsorted; /* the group */
    bool has_value;   /* any key so far */
    uint64_t keys;    /* of the groups that are done: the sum of the next four */
    uint64_t written, created, changed, unchanged;
};

/* ---- transactions ---- */

/* What a group of keys is compared with. */
enum condition { NOTHING, IS_ABSENT, IS_PRESENT, IS_EQUAL };

static const char *key_of(const struct import *import, const struct item *item)
{
    return (const char *)import->bytes.bytes + item->at;
}

static void append_item(const struct import *import, const struct item *item, bool has_value,
                        struct buffer *into)
{
    json_append_bytes(into, "key", key_of(import, item), item->key_bytes);
    if (!has_value)
        return;
    buffer_printf(into, ",");
    json_append_bytes(into, "value", key_of(import, item) + item->key_bytes, item->value_bytes);
}

static void append_transaction(const struct import *import, const struct item *items,
                               unsigned count, enum condition condition, bool writes,
                               struct buffer *into)
{
    buffer_printf(into, "{\"if\":[");
    for (unsigned i = 0; i < count && condition != NOTHING; i++) {
        buffer_printf(into, i ? ",{" : "{");
        append_item(import, &items[i], condition == IS_EQUAL, into);
        if (condition != IS_EQUAL)
            buffer_printf(into, ",\"exists\":%s", condition == IS_PRESENT ? "true" : "false");
        buffer_printf(into, "}");
    }
    buffer_printf(into, "],\"then\":[");
    for (unsigned i = 0; i < count && writes; i++) {
        buffer_printf(into, i ? ",{\"put\":{" : "{\"put\":{");
        append_item(import, &items[i], true, into);
        buffer_printf(into, "}}");
    }
    buffer_printf(into, "]}");
}

/* The same for a value that may be too large for a transaction in JSON. */
static int send_alone(const struct import *import, const struct item *item,
                      enum condition condition, bool writes, bool *ret_holds)
{
    const struct exchange_answer *answer = &import->invocation->session->client.answer;
    const char *value = key_of(import, item) + item->key_bytes;
    struct error error = {""};
    struct client_request request = {
        .method = writes ? "PUT" : "GET",
        .path = "/kv?key=",
        .operand = {.bytes = key_of(import, item), .length = item->key_bytes},
        .body = writes ? value : NULL,
        .body_bytes = writes ? item->value_bytes : 0,
        .is_write = writes,
        .condition = condition == IS_ABSENT && writes ? "If-None-Match: *" : NULL};
    enum client_result result = request_send(import->invocation, &request, &error);
    bool is_normal = result == CLIENT_ANSWERED && answer->status == (writes ? 412 : 404);
    int exit_code =
        is_normal ? EXIT_CODE_OK : request_check(import->invocation, &request, result, &error);
    *ret_holds = writes ? !is_normal
                 : condition == IS_ABSENT
                     ? is_normal
                     : !is_normal && answer->body.length == item->value_bytes &&
                           !memcmp(answer->body.bytes, value, item->value_bytes);
    return exit_code;
}

/* Sends a transaction for these keys. *ret_holds: the condition holds for all of them, and they were
 * written if `writes`. */
static int send_transaction(const struct import *import, const struct item *items, unsigned count,
                            enum condition condition, bool writes, bool *ret_holds)
{
    struct buffer body = {0};
    if (count == 1 && items->value_bytes > REPL_IMPORT_BYTES)
        return send_alone(import, items, condition, writes, ret_holds);
    append_transaction(import, items, count, condition, writes, &body);
    return request_transaction(import->invocation, &body, ret_holds);
}

/* ---- groups ---- */

static int write_absent(struct import *import, const struct item *items, unsigned count)
{
    bool are_written = false, are_present = count == 1;
    int exit_code = send_transaction(import, items, count, IS_ABSENT, true, &are_written);
    if (!exit_code && !are_written && count >= REPL_IMPORT_SKIPPED_KEYS_MIN)
        exit_code = send_transaction(import, items, count, IS_PRESENT, false, &are_present);
    if (exit_code)
        return exit_code;
    if (are_written || are_present) {
        *(are_written ? &import->written : &import->unchanged) += count;
        return EXIT_CODE_OK;
    }
    exit_code = write_absent(import, items, count / 2);
    return exit_code ? exit_code : write_absent(import, items + count / 2, count - count / 2);
}

static int compare(struct import *import, const struct item *items, unsigned count)
{
    bool are_absent = false, are_equal = false;
    int exit_code = send_transaction(import, items, count, IS_ABSENT, false, &are_absent);
    if (!exit_code && !are_absent)
        exit_code = send_transaction(import, items, count, IS_EQUAL, false, &are_equal);
    if (exit_code)
        return exit_code;
    if (are_absent || are_equal || count == 1) {
        *(are_absent  ? &import->created
          : are_equal ? &import->unchanged
                      : &import->changed) += count;
        return EXIT_CODE_OK;
    }
    exit_code = compare(import, items, count / 2);
    return exit_code ? exit_code : compare(import, items + count / 2, count - count / 2);
}

static int write_all(struct import *import, const struct item *items, unsigned count)
{
    bool holds;
    int exit_code = send_transaction(import, items, count, NOTHING, true, &holds);
    import->written += exit_code ? 0 : count;
    return exit_code;
}

/* The server's reason does not say where in the file it is. */
static int fail_group(const struct import *import, int exit_code)
{
    const struct item *first = &import->items[0], *last = &import->items[import->count - 1];
    return FAIL(import->invocation, exit_code, "%s: stopped at the keys from \"%.*s\" to \"%.*s\"",
                import->name, (int)first->key_bytes, key_of(import, first), (int)last->key_bytes,
                key_of(import, last));
}

static int finish_group(struct import *import)
{
    const struct options *options = import->invocation->options;
    if (import->count && !import->has_value)
        return FAIL(
            import->invocation, EXIT_CODE_FAILURE,
            "%s: none of the first %u keys has a value, as after --keys-only; if all values are "
            "empty, add \"value\":\"\" to one of them",
            import->name, import->count);
    int exit_code = !import->count       ? EXIT_CODE_OK
                    : options->dry_run   ? compare(import, import->items, import->count)
                    : options->if_absent ? write_absent(import, import->items, import->count)
                                         : write_all(import, import->items, import->count);
    if (exit_code)
        (void)fail_group(import, exit_code);
    import->keys += import->count;
    import->count = 0;
    import->is_unsorted = false;
    import->bytes.length = 0;
    progress_count(options->dry_run ? "keys compared" : "keys imported", import->keys, 0);
    return exit_code;
}

/* ---- the file ---- */

/* A group contains no key twice, because --if-absent would then write both values. Most files are sorted. */
static bool is_in_group(struct import *import, const struct json_text *key)
{
    int order = -1;
    for (unsigned i = import->count; i-- > 0 && order;) {
        const struct item *item = &import->items[i];
        struct bytes other = {(const uint8_t *)key_of(import, item), item->key_bytes};
        order = bytes_compare(other, (struct bytes){key->bytes, key->length});
        if (order < 0 && !import->is_unsorted)
            return false;
        import->is_unsorted = true;
    }
    return !order;
}

static int check(const struct import_entry *entry, struct error *error)
{
    const char *why = !entry->key.length                            ? "the key is empty"
                      : entry->key.length > LIMIT_KEY_BYTES_CAP     ? "the key is too long"
                      : entry->value.length > LIMIT_VALUE_BYTES_CAP ? "the value is too long"
                                                                    : NULL;
    return why ? error_set(error, -EINVAL, "line %" PRIu64 ": %s: \"%.*s\"", entry->line, why,
                           (int)(entry->key.length < 60 ? entry->key.length : 60),
                           (const char *)entry->key.bytes)
               : 0;
}

static int add(struct import *import, const struct import_entry *entry)
{
    size_t bytes = entry->key.length + entry->value.length;
    int exit_code = EXIT_CODE_OK;
    if (import->count == REPL_IMPORT_KEYS || is_in_group(import, &entry->key) ||
        (import->count && import->bytes.length + bytes > REPL_IMPORT_BYTES))
        exit_code = finish_group(import);
    import->items[import->count++] =
        (struct item){import->bytes.length, entry->key.length, entry->value.length};
    import->has_value = import->has_value || entry->has_value;
    buffer_append(&import->bytes, entry->key.bytes, entry->key.length);
    buffer_append(&import->bytes, entry->value.bytes, entry->value.length);
    return exit_code;
}

/* Finds the first byte that says which format this is. */
static int open_format(struct import *import, struct error *error)
{
    int code = text_file_begin_unless_etcd(&import->file, error);
    int byte = text_file_skip_space(&import->file);
    import->is_csv = import->invocation->options->csv || (byte != '{' && byte != '[');
    import->csv.file = import->json.file = &import->file;
    import->csv.may_lack_header = import->invocation->options->csv;
    import->csv.has_escapes = import->invocation->options->escapes;
    return code || byte != EOF || ferror(import->file.file)
               ? code
               : error_set(error, -EINVAL, "there is nothing in it");
}

static int read_file(struct import *import)
{
    struct error error = {""};
    struct import_entry entry;
    int exit_code = EXIT_CODE_OK, code = open_format(import, &error);
    while (!code && !exit_code) {
        code = import->is_csv ? import_csv_next(&import->csv, &entry, &error)
                              : import_json_next(&import->json, &entry, &error);
        if (!code)
            code = check(&entry, &error);
        if (!code)
            exit_code = add(import, &entry);
    }
    if (!exit_code && ferror(import->file.file))
        return FAIL(import->invocation, EXIT_CODE_FAILURE, "%s: %s", import->name, strerror(errno));
    if (!exit_code && code < 0)
        return FAIL(import->invocation, EXIT_CODE_FAILURE, "%s: %s", import->name, error.text);
    return exit_code ? exit_code : finish_group(import);
}

/* ---- the result ---- */

static void print_losses(const struct import *import)
{
    const struct import_losses *losses = &import->json.losses;
    if (import->csv.spaced)
        (void)FAIL(import->invocation, EXIT_CODE_OK,
                   "%" PRIu64 " rows, first line %" PRIu64
                   ", keep a space beside the separator; with the "
                   "header \"key, value\", such spaces are removed",
                   import->csv.spaced, import->csv.spaced_line);
    if (losses->leases)
        (void)FAIL(import->invocation, EXIT_CODE_OK,
                   "%" PRIu64
                   " keys had a lease or a ttl, which cannot be kept: they do not expire",
                   losses->leases);
    if (losses->flags)
        (void)FAIL(import->invocation, EXIT_CODE_OK,
                   "%" PRIu64 " keys had flags, which cannot be kept", losses->flags);
    if (losses->others)
        (void)FAIL(import->invocation, EXIT_CODE_OK,
                   "%" PRIu64 " keys have fields that cannot be kept; the first is \"%s\" in line "
                   "%" PRIu64,
                   losses->others, losses->other, losses->other_line);
}

static int print_counts(const struct import *import)
{
    const struct options *options = import->invocation->options;
    struct buffer text = {0};
    const struct {
        const char *name;
        bool is_shown;
        uint64_t count;
    } counts[] = {{"written", !options->dry_run, import->written},
                  {"new", options->dry_run, import->created},
                  {"changed", options->dry_run, import->changed},
                  {"unchanged", options->dry_run || options->if_absent, import->unchanged}};
    for (unsigned i = 0; i < sizeof(counts) / sizeof(*counts); i++)
        if (counts[i].is_shown && options->json)
            buffer_printf(&text, "%s\"%s\":%" PRIu64, text.length ? "," : "{", counts[i].name,
                          counts[i].count);
        else if (counts[i].is_shown)
            buffer_printf(&text, "%-16s %" PRIu64 "\n", counts[i].name, counts[i].count);
    if (options->json)
        buffer_printf(&text, "}\n");
    return print_result(import->invocation, &text);
}

/* What the file lacks is known only after its end, so this exit code follows the counts. */
static int finish(const struct import *import)
{
    struct error error = {""};
    int exit_code = print_counts(import);
    print_losses(import);
    if (exit_code || import->is_csv)
        return exit_code;
    if (import_json_check_end(&import->json, &error))
        return FAIL(import->invocation, EXIT_CODE_FAILURE, "%s: %s", import->name, error.text);
    if (import->json.is_selection)
        (void)FAIL(import->invocation, EXIT_CODE_OK,
                   "%s does not end like an export, so its lines were taken as a selection",
                   import->name);
    return EXIT_CODE_OK;
}

int command_import(const struct invocation *invocation)
{
    struct import *import = memory_new_zeroed(1, sizeof(*import));
    bool has_name = invocation->words_count > 1 && !session_is_dash(invocation, 1);
    import->invocation = invocation;
    import->name = has_name ? invocation->words[1].bytes : "standard input";
    import->file.file = has_name ? fopen(import->name, "re") : stdin;
    int exit_code = !import->file.file ? FAIL(invocation, EXIT_CODE_FAILURE, "%s: %s", import->name,
                                              strerror(errno))
                    : !has_name && invocation->session->stdin_is_commands
                        ? FAIL(invocation, EXIT_CODE_USAGE,
                               "name a file; the standard input contains the commands")
                        : read_file(import);
    if (!exit_code)
        exit_code = finish(import);
    else if (import->written)
        (void)FAIL(invocation, exit_code,
                   "%s: %" PRIu64 " keys were written; you can repeat the import", import->name,
                   import->written);
    if (import->file.file && has_name)
        (void)fclose(import->file.file);
    import_csv_close(&import->csv);
    import_json_close(&import->json);
    buffer_free(&import->bytes);
    free(import);
    return exit_code;
}
