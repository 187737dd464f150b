#include "repl/commands/import/import_read.h"

#include "common/text.h"
#include "proto/contracts/etcd_file.h"
#include "repl/commands/files/env_variables.h"
#include "repl/commands/import/import_csv.h"
#include "repl/commands/import/import_encoding.h"
#include "repl/commands/import/import_format.h"
#include "repl/commands/import/import_json.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

struct import {
    const struct invocation *invocation;
    const struct import_sink *sink;
    const char *name;
    const struct import_format *format; /* nullptr: the content says which */
    struct text_file file;
    struct error error;
    bool is_csv, has_value;
    struct import_csv csv;
    struct import_json json;
    struct import_document document;
    uint64_t keys;
};

static int read_entry(struct import *import, struct import_entry *ret_entry)
{
    return import->is_csv ? import_csv_next(&import->csv, ret_entry, &import->error)
                          : import_json_next(&import->json, ret_entry, &import->error);
}

/* Finds the first byte that says which format this is. */
static int open_entries(struct import *import)
{
    int byte = text_file_skip_space(&import->file);
    import->is_csv =
        import->csv.may_lack_header || (!import->json.is_consul && byte != '{' && byte != '[');
    import->csv.file = import->json.file = &import->file;
    import->csv.has_escapes = import->invocation->options->escapes;
    return byte != EOF ? 0 : error_set(&import->error, -EINVAL, "there is nothing in it");
}

/* Returns an exit code. `code` is the last result of a reader. */
static int check_reading(const struct import *import, int code)
{
    bool is_unreadable = ferror(import->file.file);
    return is_unreadable || code < 0
               ? FAIL(import->invocation, EXIT_CODE_FAILURE, "%s: %s", import->name,
                      is_unreadable ? strerror(errno) : import->error.text)
               : EXIT_CODE_OK;
}

static int pass_on(struct import *import, const struct import_entry *entry)
{
    const char *only = import->invocation->options->only;
    if (!entry->key.length)
        return FAIL(import->invocation, EXIT_CODE_FAILURE, "%s: line %" PRIu64 ": the key is empty",
                    import->name, entry->line);
    import->keys++;
    import->has_value |= entry->has_value;
    if (only && (entry->key.length < strlen(only) || memcmp(entry->key.bytes, only, strlen(only))))
        return EXIT_CODE_OK;
    return import->sink->on_entry(import->sink->context, entry);
}

static int read_consul(struct import *import)
{
    struct import_entry entry;
    import->json.is_consul = true;
    int code = open_entries(import);
    while (!code && !(code = read_entry(import, &entry)))
        code = import_document_add(&import->document, entry.line,
                                   (struct bytes){entry.key.bytes, entry.key.length},
                                   &(struct bytes){entry.value.bytes, entry.value.length});
    return code < 0 ? code : import_json_check_end(&import->json, &import->error);
}

static int import_checked(struct import *import)
{
    struct import_document *document = &import->document;
    import_parser *parse = import->format->parse;
    struct import_entry entry;
    document->error = &import->error;
    int code = parse ? import_document_read(document, &import->file, parse) : read_consul(import);
    int exit_code = check_reading(import, code ? code : import_document_check_duplicates(document));
    for (size_t at = 0; !exit_code && import_document_next(document, &at, &entry);)
        exit_code = pass_on(import, &entry);
    return exit_code;
}

/* Without --format, the file does not begin like an export or like CSV. Only then does its name count. */
static int import_unknown(struct import *import, const struct import_format *likely)
{
    const struct import_format *named = import_format_of_path(import->name);
    FILE *file = import->file.file;
    if (named && (import->csv.is_foreign || (import->json.is_foreign && !import->json.lists)) &&
        !fseek(file, 0, SEEK_SET)) {
        import->file = (struct text_file){.file = file};
        import->format = named;
        (void)text_file_begin(&import->file, NULL);
        return import_checked(import);
    }
    likely = named ? named : likely;
    if (import->is_csv ? !import->csv.is_foreign : import->json.lists || import->json.answer_bytes)
        return check_reading(import, -EINVAL);
    return FAIL(import->invocation, EXIT_CODE_FAILURE, "%s: %s; %s --format %s", import->name,
                import->error.text,
                likely && likely->parse ? "if this is a configuration file, add"
                : likely                ? "if that line is missing, add"
                                        : "for other files, add",
                likely ? likely->name : IMPORT_FORMATS);
}

static int read_file(struct import *import)
{
    struct import_entry entry;
    int exit_code = EXIT_CODE_OK, code = text_file_begin_unless_etcd(&import->file, &import->error);
    if (code && !etcd_file_is_header(import->file.bytes, import->file.end))
        (void)error_set(&import->error, code, TEXT_IS_UTF16 ", or add --encoding UTF-16");
    if (!code && import->format && !import->csv.may_lack_header)
        return import_checked(import);
    const struct import_format *likely = import_format_of_text(&import->file);
    if (!code)
        code = open_entries(import);
    if (!code && (code = read_entry(import, &entry)) < 0 && !ferror(import->file.file))
        return import_unknown(import, likely);
    while (!code && !(exit_code = pass_on(import, &entry)))
        code = read_entry(import, &entry);
    if (!exit_code)
        exit_code = check_reading(import, code);
    return exit_code;
}

static void print_env_changes(const struct import *import)
{
    struct import_entry entry, first = {0};
    uint64_t count = 0;
    for (size_t at = 0; import_document_next(&import->document, &at, &entry);)
        if (!env_variables_is_unchanged((struct bytes){entry.key.bytes, entry.key.length},
                                        (struct bytes){entry.value.bytes, entry.value.length}) &&
            !count++)
            first = entry;
    if (count)
        WARN(import->invocation,
             "env would change %" PRIu64 " of these variables, first %.*s in line %" PRIu64
             ": unless --allow names a variable, env passes it only in upper case, and refuses a "
             "protected one; env also removes the line ending of a single line",
             count, (int)first.key.length, (const char *)first.key.bytes, first.line);
}

/* Says what the keys read so far may have lost, or may have been mistaken for. False: there is nothing. */
static bool print_doubts(const struct import *import)
{
    const struct import_json *json = &import->json;
    const struct import_losses *losses = &json->losses;
    uint64_t keys = import->keys;
    bool is_base64 = json->has_base64 && !json->has_plain;
    bool may_be_settings = !import->format && !import->is_csv &&
                           (keys ? keys == 1 && losses->others : json->has_strange_end);
    if (is_base64)
        WARN(import->invocation, "the values look like base64, but are not decoded; if the file is "
                                 "for consul kv import, import it with --format consul");
    if (may_be_settings)
        WARN(import->invocation,
             "%s is read as an export with %s key; if it is a configuration file, add --format "
             "json",
             import->name, keys ? "one" : "no");
    if (import->csv.spaced)
        WARN(import->invocation,
             "%" PRIu64 " rows, first line %" PRIu64 ", keep a space beside the separator; with "
             "the header \"key, value\", such spaces are removed",
             import->csv.spaced, import->csv.spaced_line);
    if (losses->leases)
        WARN(import->invocation,
             "%" PRIu64 " keys had a lease or a ttl, which cannot be kept: they do not expire",
             losses->leases);
    if (losses->flags)
        WARN(import->invocation, "%" PRIu64 " keys had flags, which cannot be kept", losses->flags);
    if (losses->others)
        WARN(import->invocation,
             "%" PRIu64 " keys have fields that cannot be kept; the first is \"%s\" in line "
             "%" PRIu64,
             losses->others, losses->other, losses->other_line);
    return is_base64 || may_be_settings || import->csv.spaced || losses->leases || losses->flags ||
           losses->others;
}

static int finish(const struct import *import, bool *ret_needs_consent)
{
    struct error error = {""};
    if (!import->is_csv && import_json_check_end(&import->json, &error))
        return FAIL(import->invocation, EXIT_CODE_FAILURE, "%s: %s", import->name, error.text);
    if (import->keys && !import->has_value)
        return FAIL(import->invocation, EXIT_CODE_FAILURE,
                    "%s: no key has a value, as after --keys-only", import->name);
    *ret_needs_consent = print_doubts(import);
    if (import->format && import->format->parse == import_parse_env)
        print_env_changes(import);
    return EXIT_CODE_OK;
}

/* Returns an exit code. `path` is nullptr for the standard input. */
static int import_path(struct import *import, const char *path, bool *ret_needs_consent)
{
    const struct invocation *invocation = import->invocation;
    const char *encoding = invocation->options->encoding;
    struct buffer decoded = {};
    if (!path && invocation->session->stdin_is_commands)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "name a file; the standard input contains the commands");
    FILE *file = path ? fopen(path, "re") : stdin;
    if (!file)
        return FAIL(invocation, EXIT_CODE_FAILURE, "%s: %s", path, strerror(errno));
    import->file.file =
        encoding ? import_encoding_open(file, encoding, &decoded, &import->error) : file;
    int exit_code = import->file.file ? read_file(import)
                                      : FAIL(invocation, EXIT_CODE_FAILURE, "%s: %s", import->name,
                                             import->error.text);
    if (!exit_code)
        exit_code = finish(import, ret_needs_consent);
    if (encoding && import->file.file)
        (void)fclose(import->file.file);
    if (path)
        (void)fclose(file);
    buffer_free(&decoded);
    return exit_code;
}

int import_read(const struct invocation *invocation, const char *path,
                const struct import_sink *sink, bool *ret_needs_consent)
{
    const struct options *options = invocation->options;
    const char *format = options->file_format ? options->file_format : options->csv ? "csv" : "";
    if (options->file_format && !import_format_named(format))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "--format: invalid value \"%.60s\": use " IMPORT_FORMATS, format);
    if (options->csv && strcmp(format, "csv"))
        return FAIL(invocation, EXIT_CODE_USAGE, "use either --csv or --format");
    struct import *import = memory_new_zeroed(1, sizeof(*import));
    import->sink = sink;
    import->invocation = invocation;
    import->format = import_format_named(format);
    import->csv.may_lack_header = !strcmp(format, "csv");
    import->name = path ? path : "standard input";
    int exit_code = import_path(import, path, ret_needs_consent);
    import_csv_close(&import->csv);
    import_json_close(&import->json);
    import_document_free(&import->document);
    free(import);
    return exit_code;
}
