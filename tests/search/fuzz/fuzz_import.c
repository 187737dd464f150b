/* Gives the input to each parser of configuration files. A file must be refused with its line, or yield
 * keys that the store accepts. */
#include "tests/search/fuzz/scratch.h"

#include "common/limits.h"
#include "common/utf8.h"
#include "repl/commands/import/import_format.h"

#include <assert.h>

static void try_parser(const uint8_t *bytes, size_t length, import_parser *parse, uint64_t wanted)
{
    static struct text_file file;
    struct error error = {""};
    struct import_document document = {.error = &error, .wanted_document = wanted};
    struct import_entry entry;
    file.file = fmemopen((void *)bytes, length, "r");
    file.line = file.at = file.end = 0;
    assert(file.file);
    (void)text_file_peek(&file);
    int code = import_document_read(&document, &file, parse);
    if (!code)
        code = import_document_check_duplicates(&document);
    assert(!code || !strncmp(error.text, "line ", 5) || wanted > document.documents);
    for (size_t at = 0; !code && import_document_next(&document, &at, &entry);) {
        assert(entry.line && entry.key.length && entry.key.length <= LIMIT_KEY_BYTES_CAP);
        assert(utf8_is_valid(entry.key.bytes, entry.key.length));
        assert(utf8_is_valid(entry.value.bytes, entry.value.length));
    }
    import_document_free(&document);
    (void)fclose(file.file);
}

/* Bytes below 32 stand for syntax, so that random inputs get beyond the first line. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length)
{
    static const char *const pieces[32] = {
        "a",  "=",  "\n", "\\", "\"",       ": ", "{\"a\":", "}",       "\"b\"",   "\t",  "\n---\n",
        ",",  "\f", "\r", "[",  "]",        "'",  "${a}",    "#",       " ",       "&a ", "*a",
        "<<", "- ", "{",  "~",  "\n#---\n", "é",  "\\ud83d", "\\ude00", "export ", "---"};
    import_parser *const parsers[] = {import_parse_json, import_parse_yaml, import_parse_env,
                                      import_parse_properties};
    struct buffer text = {0};
    for (size_t i = 0; i < length; i++)
        if (bytes[i] < 32)
            buffer_printf(&text, "%s", pieces[bytes[i]]);
        else
            buffer_append(&text, &bytes[i], 1);
    for (unsigned i = 0; length && i < sizeof(parsers) / sizeof(*parsers); i++)
        try_parser(text.bytes, text.length, parsers[i], 0);
    if (length) {
        try_parser(text.bytes, text.length, import_parse_yaml, 2);
        try_parser(text.bytes, text.length, import_parse_properties, 2);
    }
    buffer_free(&text);
    return 0;
}
