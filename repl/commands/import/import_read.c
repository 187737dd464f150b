/* The format of a file is, in this order:
 *
 *   1. a backup, if it has that header;
 *   2. what --format or --csv says;
 *   3. an export, if all of the file has exactly that form, or CSV, if it begins with the header;
 *   4. what the name of the file says.
 *
 * If both 3 and 4 can read a file that no program has marked as its own, the user must choose.
 *
 * Functions return 0, a negative errno with a text in `error`, or an exit code after an error was printed. */
#include "repl/commands/import/import_read.h"

#include "common/text.h"
#include "proto/contracts/backup_file.h"
#include "repl/client/spool.h"
#include "repl/commands/files/env_variables.h"
#include "repl/commands/import/import_backup.h"
#include "repl/commands/import/import_csv.h"
#include "repl/commands/import/import_encoding.h"
#include "repl/commands/import/import_format.h"
#include "repl/commands/import/import_json.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* The selected entries of which something cannot be kept, and the first of them. */
struct loss {
    uint64_t count, line;
    char name[64];
};

struct tally {
    uint64_t keys, selected;
    struct loss flags, members, spaces, variables;
};

struct reading {
    const struct invocation *invocation;
    const struct import_sink *sink;
    const char *name;
    struct bytes only;
    const struct import_format *chosen, *named; /* by an option; by the name of the file */
    struct text_file file;
    struct import_csv csv;
    struct import_json json;
    struct import_document document;
    struct sorter *consul_keys;
    struct tally tally;
    struct error error;
};

/* ---- entries ---- */

static struct bytes bytes_of(struct json_text text)
{
    return (struct bytes){text.bytes, text.length};
}

/* Counts a loss of this entry. `name` is what the warning mentions. */
static void count_loss(struct reading *reading, struct loss *loss, const struct import_entry *entry,
                       struct json_text name)
{
    if (!bytes_begin_with(bytes_of(entry->key), reading->only) || loss->count++)
        return;
    loss->line = entry->line;
    snprintf(loss->name, sizeof(loss->name), "%.*s", import_shown(name), (const char *)name.bytes);
}

static int pass_on(void *context, const struct import_entry *entry)
{
    struct reading *reading = context;
    if (!entry->key.length)
        return error_set(&reading->error, -EINVAL, "line %" PRIu64 ": the key is empty",
                         entry->line);
    reading->tally.keys++;
    if (!bytes_begin_with(bytes_of(entry->key), reading->only))
        return 0;
    reading->tally.selected++;
    return reading->sink->on_entry(reading->sink->context, entry);
}

/* ---- the readers ---- */

static int read_csv(struct reading *reading)
{
    struct import_entry entry;
    int code;
    while (!(code = import_csv_next(&reading->csv, &entry, &reading->error))) {
        if ((code = pass_on(reading, &entry)))
            return code;
        if (import_csv_has_kept_space(&reading->csv))
            count_loss(reading, &reading->tally.spaces, &entry, entry.key);
    }
    return code == IMPORT_END ? 0 : code;
}

static int read_json(struct reading *reading)
{
    const struct import_object *object = &reading->json.object;
    struct import_entry entry;
    int code;
    while (!(code = import_json_next(&reading->json, &entry, &reading->error))) {
        if ((code = pass_on(reading, &entry)))
            return code;
        if (object->has_flags)
            count_loss(reading, &reading->tally.flags, &entry, entry.key);
        if (object->unknown.bytes)
            count_loss(reading, &reading->tally.members, &entry, object->unknown);
        if (object->form == IMPORT_CONSUL_KEY &&
            (code = sorter_add(reading->consul_keys,
                               (struct sorter_item){bytes_of(entry.key), .number = entry.line})))
            return spool_explain(code, &reading->error);
    }
    return code == IMPORT_END ? 0 : code;
}

static int parse_settings(struct reading *reading, const struct import_format *format,
                          struct error *error)
{
    reading->document.error = error;
    reading->document.wanted_document = reading->invocation->options->document;
    int code = import_document_read(&reading->document, &reading->file, format->parse);
    return code ? code : import_document_check_duplicates(&reading->document);
}

static int pass_on_settings(struct reading *reading, const struct import_format *format)
{
    struct import_entry entry;
    int code = 0;
    for (size_t at = 0; !code && import_document_next(&reading->document, &at, &entry);) {
        code = pass_on(reading, &entry);
        if (format->parse == import_parse_env &&
            !env_variables_is_unchanged(bytes_of(entry.key), bytes_of(entry.value)))
            count_loss(reading, &reading->tally.variables, &entry, entry.key);
    }
    return code;
}

/* ---- the choice of a reader ---- */

/* The content was read as an export or as CSV, with the result `code`. This tries the format of the name. */
static int read_again(struct reading *reading, int code)
{
    const struct import_format *named = reading->named;
    FILE *file = reading->file.file;
    struct error error;
    if (fseek(file, 0, SEEK_SET))
        return error_set(
            &reading->error, -ESPIPE,
            "a pipe cannot be read twice to tell its format; if it has settings, add --format %s",
            named->name);
    reading->file = (struct text_file){.file = file};
    (void)text_file_begin(&reading->file, nullptr);
    int other_code = parse_settings(reading, named, code ? &reading->error : &error);
    if (other_code)
        return code;
    if (!code)
        return error_set(&reading->error, -EINVAL,
                         "it can be read in two ways: add --format %s if it has settings, or "
                         "--format %s if it lists keys and their values",
                         named->name, reading->csv.has_header ? "csv" : "export");
    reading->sink->on_restart(reading->sink->context);
    reading->tally = (struct tally){};
    import_json_close(&reading->json);
    reading->json = (struct import_json){};
    return pass_on_settings(reading, named);
}

/* `first` is the first byte that is no space. */
static int read_detected(struct reading *reading, int first)
{
    const struct import_format *named = reading->named;
    int code =
        first == '{' || first == '[' || first == '/' ? read_json(reading) : read_csv(reading);
    if (code > 0 || reading->json.is_export || (code && reading->csv.has_header))
        return code;
    if (named && named->parse)
        return read_again(reading, code);
    if (!code)
        return 0;
    struct error why = reading->error;
    if (first == '{')
        return error_set(&reading->error, code, "%s; if the file has settings, add --format json",
                         why.text);
    if (named && named->kind == IMPORT_CSV)
        return error_set(&reading->error, code,
                         "%s; if every line has a key and its value, add --format csv", why.text);
    return error_set(&reading->error, code,
                     "it is neither an export nor CSV with the header \"key,value\", so --format "
                     "must name its format: " IMPORT_FORMATS);
}

static int read_text(struct reading *reading)
{
    const struct import_format *chosen = reading->chosen, *named = reading->named;
    if (text_file_begin(&reading->file, nullptr))
        return error_set(&reading->error, -EINVAL, TEXT_IS_UTF16 ", or add --encoding UTF-16");
    if (chosen && chosen->parse) {
        int code = parse_settings(reading, chosen, &reading->error);
        return code ? code : pass_on_settings(reading, chosen);
    }
    int first = text_file_skip_space(&reading->file);
    if (first == EOF)
        return error_set(&reading->error, -EINVAL, "there is nothing in it");
    reading->csv = (struct import_csv){&reading->file, .may_lack_header = chosen,
                                       .has_escapes = reading->invocation->options->escapes};
    reading->json =
        (struct import_json){&reading->file, .is_consul = chosen && chosen->kind == IMPORT_CONSUL,
                             .allows_unknown = chosen || (named && named->kind == IMPORT_EXPORT)};
    if (chosen)
        return chosen->kind == IMPORT_CSV ? read_csv(reading) : read_json(reading);
    return read_detected(reading, first);
}

/* ---- the file ---- */

static int read_backup(struct reading *reading)
{
    uint64_t keys;
    if (reading->chosen || reading->invocation->options->encoding)
        return FAIL(reading->invocation, EXIT_CODE_USAGE,
                    "%s is a backup, so it takes no --format, --csv, --encoding or --document",
                    reading->name);
    FILE *file = text_file_open_rest(&reading->file);
    int code = import_backup_read(file, reading->only, pass_on, reading, &keys, &reading->error);
    reading->tally.keys = keys;
    (void)fclose(file);
    return code;
}

static int read_encoded(struct reading *reading, const char *encoding)
{
    struct buffer text = {};
    FILE *raw = text_file_open_rest(&reading->file);
    FILE *file = import_encoding_open(raw, encoding, &text, &reading->error);
    (void)fclose(raw);
    reading->file = (struct text_file){.file = file};
    int code = file ? read_text(reading) : -EINVAL;
    if (file)
        (void)fclose(file);
    buffer_free(&text);
    return code;
}

static int read_file(struct reading *reading, FILE *file)
{
    const char *encoding = reading->invocation->options->encoding;
    reading->file.file = file;
    struct bytes head = text_file_ahead(&reading->file);
    const char *refusal = ferror(file) && errno == EISDIR
                              ? "this is a folder: store its files with push; if it is a "
                                "continuous backup, " IMPORT_CONTINUOUS
                              : import_format_refusal(head);
    if (refusal)
        return error_set(&reading->error, -EINVAL, "%s", refusal);
    int code = backup_is_header(head.bytes, head.length) ? read_backup(reading)
               : encoding                                ? read_encoded(reading, encoding)
                                                         : read_text(reading);
    return code <= 0 && ferror(file) ? error_set_errno(&reading->error, -EIO, "cannot read it")
                                     : code;
}

/* ---- what is known only at the end ---- */

static int check_consul_keys(struct reading *reading)
{
    struct sorter_item item;
    struct buffer last = {};
    uint64_t line = 0;
    int code = sorter_rewind(reading->consul_keys);
    while (!code && !(code = sorter_next(reading->consul_keys, &item)) &&
           bytes_compare(item.key, buffer_bytes(&last))) {
        last.length = 0;
        buffer_append(&last, item.key.bytes, item.key.length);
        line = item.number;
    }
    buffer_free(&last);
    if (code)
        return code == SORTER_END ? 0 : spool_explain(code, &reading->error);
    return error_set(&reading->error, -EINVAL,
                     "line %" PRIu64 ": the key of line %" PRIu64 " occurs again: \"%.*s\"",
                     item.number, line, (int)item.key.length, (const char *)item.key.bytes);
}

static int check_end(struct reading *reading)
{
    const struct import_json *json = &reading->json;
    const struct options *options = reading->invocation->options;
    if (import_json_check_end(json, &reading->error) || check_consul_keys(reading))
        return -EINVAL;
    if (!reading->chosen && json->has_base64 && !json->has_text)
        return error_set(
            &reading->error, -EINVAL,
            "it can be read in two ways, because all its values are valid base64: add --format "
            "consul to decode them, or --format export to store them as they are");
    if (json->is_selection && options->deletes)
        return error_set(
            &reading->error, -EINVAL,
            "it does not end like an export, so it may be truncated, and --delete would delete the "
            "missing keys; import the whole export, and select keys with --only");
    if (reading->tally.keys && !reading->tally.selected)
        return FAIL(reading->invocation, EXIT_NOT_FOUND,
                    "%s: --only: no key of the file begins with \"%s\"", reading->name,
                    options->only);
    return 0;
}

/* Returns whether there was a loss. */
static bool warn(const struct reading *reading, const struct loss *loss, const char *what,
                 const char *advice)
{
    if (loss->count)
        WARN(reading->invocation, "%s: %" PRIu64 " %s %s (%s\"%s\" in line %" PRIu64 ")%s",
             reading->name, loss->count, loss->count == 1 ? "key has" : "keys have", what,
             loss->count == 1 ? "" : "first ", loss->name, loss->line, advice);
    return loss->count;
}

/* Returns whether the user must consent. */
static bool print_warnings(const struct reading *reading)
{
    const struct tally *tally = &reading->tally;
    if (reading->json.is_selection)
        (void)FAIL(reading->invocation, EXIT_CODE_OK,
                   "%s does not end like an export, so its lines were taken as a selection",
                   reading->name);
    if (tally->variables.count)
        WARN(reading->invocation,
             "env would change %" PRIu64 " of these variables, first %s in line %" PRIu64
             ": unless --allow names a variable, env passes it only in upper case, and refuses a "
             "protected one; env also removes the line ending of a single line",
             tally->variables.count, tally->variables.name, tally->variables.line);
    bool has_loss = warn(reading, &tally->flags, "Consul's flags, which cannot be kept", "");
    has_loss |= warn(reading, &tally->members, "a member that cannot be kept", "");
    has_loss |= warn(reading, &tally->spaces, "a space beside the separator, which is stored",
                     "; with the header \"key, value\", such spaces are removed");
    return has_loss;
}

/* ---- the options ---- */

static int choose_format(struct reading *reading, const char *path)
{
    const struct invocation *invocation = reading->invocation;
    const struct options *options = invocation->options;
    const char *format = options->file_format ? options->file_format : options->csv ? "csv" : "";
    reading->chosen = import_format_named(format);
    reading->named = path ? import_format_of_path(path) : nullptr;
    if (options->file_format && !reading->chosen)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "--format: invalid value \"%.60s\": use " IMPORT_FORMATS, format);
    if (options->csv && strcmp(format, "csv") != 0)
        return FAIL(invocation, EXIT_CODE_USAGE, "use either --csv or --format");
    if (options->document && !reading->chosen)
        reading->chosen = reading->named;
    if (options->document && !(reading->chosen && reading->chosen->has_documents))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "--document: only the formats yaml and properties have documents");
    return 0;
}

static int read_path(struct reading *reading, const char *path)
{
    if (!path && reading->invocation->session->stdin_is_commands)
        return FAIL(reading->invocation, EXIT_CODE_USAGE,
                    "name a file; the standard input contains the commands");
    FILE *file = path ? fopen(path, "re") : stdin;
    if (!file)
        return error_set(&reading->error, -EINVAL, "%s", strerror(errno));
    int code = read_file(reading, file);
    if (path)
        (void)fclose(file);
    return code ? code : check_end(reading);
}

int import_read(const struct invocation *invocation, const char *path,
                const struct import_sink *sink, bool *ret_needs_consent)
{
    const char *only = invocation->options->only;
    struct reading *reading = memory_new_zeroed(1, sizeof(*reading));
    reading->invocation = invocation;
    reading->sink = sink;
    reading->name = path ? path : "standard input";
    reading->only = bytes_of_text(only ? only : "");
    reading->consul_keys = spool_new();
    int code = choose_format(reading, path);
    if (!code)
        code = read_path(reading, path);
    if (code < 0)
        code = FAIL(invocation, EXIT_CODE_FAILURE, "%s: %s", reading->name, reading->error.text);
    *ret_needs_consent = !code && print_warnings(reading);
    import_csv_close(&reading->csv);
    import_json_close(&reading->json);
    import_document_free(&reading->document);
    sorter_free(reading->consul_keys);
    free(reading);
    return code;
}
