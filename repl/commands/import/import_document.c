#include "repl/commands/import/import_document.h"

#include "common/text.h"
#include "common/utf8.h"
#include "repl/client/limits.h"

#include <errno.h>
#include <inttypes.h>
#include <search.h>
#include <stdarg.h>
#include <stdlib.h>

struct name {
    uint64_t line;
    size_t at, key_bytes, value_bytes; /* in `bytes`: the key, then the value */
    bool is_folder;
};

struct label {
    struct bytes name; /* a copy, which follows this struct */
    size_t place;
};

int import_document_fail(const struct import_document *document, uint64_t line, const char *format,
                         ...)
{
    char why[ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why, sizeof(why), format, arguments);
    va_end(arguments);
    return error_set(document->error, -EINVAL, "line %" PRIu64 ": %s", line, why);
}

uint64_t import_count_lines(const void *bytes, size_t length)
{
    uint64_t count = 0;
    for (size_t i = 0; i < length; i++)
        count += ((const char *)bytes)[i] == '\n';
    return count;
}

/* ---- the text ---- */

static int read_text(struct import_document *document, struct text_file *file, struct buffer *into)
{
    for (int byte; (byte = text_file_take(file)) != EOF;) {
        if (!byte)
            return import_document_fail(document, file->line,
                                        "there is a NUL byte: save the file as text in UTF-8");
        if (into->length == REPL_IMPORT_DOCUMENT_BYTES_MAX)
            return import_document_fail(document, file->line, "the file exceeds %u MiB: split it",
                                        REPL_IMPORT_DOCUMENT_BYTES_MAX >> 20);
        if (byte != '\r' || text_file_peek(file) != '\n')
            *buffer_extend(into, 1) = byte == '\r' ? '\n' : (uint8_t)byte;
    }
    buffer_append(into, "", 1);
    const char *text = (const char *)into->bytes;
    return text[strspn(text, " \t\n")]
               ? 0
               : import_document_fail(document, 1, "there is nothing in it");
}

static int check_utf8(const struct import_document *document, const struct buffer *text)
{
    size_t at = 0, length = 1;
    for (; at < text->length && length; at += length)
        length = utf8_length(text->bytes + at, text->length - at);
    return length ? 0
                  : import_document_fail(document, 1 + import_count_lines(text->bytes, at),
                                         IMPORT_NOT_UTF8);
}

int import_document_read(struct import_document *document, struct text_file *file,
                         import_parser *parse)
{
    struct buffer text = {0};
    int code = read_text(document, file, &text);
    if (!code)
        code = check_utf8(document, &text);
    if (!code)
        code = parse(document, (char *)text.bytes);
    buffer_free(&text);
    return code;
}

int import_document_check_section(const struct import_document *document, uint64_t line,
                                  const char *text)
{
    if (*text != '[')
        return 0;
    const char *end = text + strcspn(text, "]\n"), *rest = end + strspn(end, "] \t");
    if (*end != ']' || !strchr("#;\n", *rest))
        return 0;
    return import_document_fail(document, line,
                                "this is a section header, but TOML and INI are not supported: "
                                "convert the file to JSON or YAML");
}

/* ---- several documents in one file ---- */

bool import_document_begin(struct import_document *document, uint64_t line)
{
    if (++document->documents == 2)
        document->second_line = line;
    return document->documents == (document->wanted_document ? document->wanted_document : 1);
}

int import_document_check_selection(const struct import_document *document, const char *hint)
{
    uint64_t count = document->documents, wanted = document->wanted_document;
    if (wanted > count)
        return error_set(document->error, -EINVAL,
                         "--document %" PRIu64 ": the file has %" PRIu64
                         " document%s, not counting empty ones",
                         wanted, count, count == 1 ? "" : "s");
    if (!wanted && count > 1)
        return import_document_fail(
            document, document->second_line,
            "a second document begins: select one with --document N, from 1 to %" PRIu64 "%s",
            count, hint);
    return 0;
}

/* ---- labels ---- */

static int compare_labels(const void *a, const void *b)
{
    const struct label *first = a, *second = b;
    return bytes_compare(first->name, second->name);
}

bool import_document_add_label(struct import_document *document, struct bytes name, size_t place)
{
    struct label *label = memory_new(sizeof(*label) + name.length);
    *label = (struct label){{memcpy(label + 1, name.bytes, name.length), name.length}, place};
    struct label **found = tsearch(label, &document->labels, compare_labels);
    if (!found)
        memory_fail(0);
    if (*found == label)
        return true;
    free(label);
    return false;
}

bool import_document_find_label(const struct import_document *document, struct bytes name,
                                size_t *ret_place)
{
    struct label **found = tfind(&(struct label){.name = name}, &document->labels, compare_labels);
    if (found)
        *ret_place = (*found)->place;
    return found;
}

/* ---- names ---- */

int import_document_count(struct import_document *document, uint64_t line, size_t bytes)
{
    document->size += bytes + REPL_PLAN_KEY_BYTES;
    if (document->size <= REPL_IMPORT_DOCUMENT_BYTES_MAX)
        return 0;
    return import_document_fail(document, line, "the keys and values exceed %u MiB: split the file",
                                REPL_IMPORT_DOCUMENT_BYTES_MAX >> 20);
}

/* The limit of a key also limits the depth of a parser's recursion. */
int import_document_add(struct import_document *document, uint64_t line, struct bytes name,
                        const struct bytes *value)
{
    struct buffer *path = &document->path;
    struct name added = {line, document->bytes.length, path->length + name.length,
                         value ? value->length : 0, !value};
    buffer_append(path, name.bytes, name.length);
    if (!path->length)
        return import_document_fail(document, line, "the key is empty");
    if (path->length > LIMIT_KEY_BYTES_CAP)
        return import_document_fail(document, line, "the key is too long: \"%.60s\"",
                                    (const char *)path->bytes);
    buffer_append(&document->names, &added, sizeof(added));
    buffer_append(&document->bytes, path->bytes, path->length);
    if (value) {
        buffer_append(&document->bytes, value->bytes, value->length);
        path->length -= name.length;
    } else {
        buffer_append(path, "/", 1);
    }
    return import_document_count(document, line, added.key_bytes + added.value_bytes);
}

static struct import_entry entry_of(const struct import_document *document, const struct name *name)
{
    const uint8_t *key = document->bytes.bytes + name->at;
    return (struct import_entry){
        name->line, {key, name->key_bytes}, {key + name->key_bytes, name->value_bytes}, true};
}

static int compare_keys(const struct import_entry *a, const struct import_entry *b)
{
    return bytes_compare((struct bytes){a->key.bytes, a->key.length},
                         (struct bytes){b->key.bytes, b->key.length});
}

static int compare_entries(const void *a, const void *b)
{
    const struct import_entry *first = a, *second = b;
    int order = compare_keys(first, second);
    return order ? order : (first->line > second->line) - (first->line < second->line);
}

/* Folders count, too: of two mappings with one name, most parsers keep only the second. */
int import_document_check_duplicates(const struct import_document *document)
{
    size_t count = document->names.length / sizeof(struct name);
    struct import_entry *sorted = memory_new_zeroed(count + 1, sizeof(*sorted));
    int code = 0;
    for (size_t i = 0; i < count; i++)
        sorted[i] = entry_of(document, (const struct name *)document->names.bytes + i);
    qsort(sorted, count, sizeof(*sorted), compare_entries);
    for (size_t i = 1; i < count && !code; i++)
        if (!compare_keys(&sorted[i - 1], &sorted[i]))
            code = import_document_fail(
                document, sorted[i].line, "the key of line %" PRIu64 " occurs again: \"%.*s\"",
                sorted[i - 1].line, (int)sorted[i].key.length, (const char *)sorted[i].key.bytes);
    free(sorted);
    return code;
}

bool import_document_next(const struct import_document *document, size_t *at,
                          struct import_entry *ret_entry)
{
    while (*at < document->names.length / sizeof(struct name)) {
        const struct name *name = (const struct name *)document->names.bytes + (*at)++;
        if (!name->is_folder) {
            *ret_entry = entry_of(document, name);
            return true;
        }
    }
    return false;
}

void import_document_free(struct import_document *document)
{
    tdestroy(document->labels, free);
    document->labels = nullptr;
    buffer_free(&document->path);
    buffer_free(&document->names);
    buffer_free(&document->bytes);
}
