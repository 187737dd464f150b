/* Parses a JSON object as a tree of names. The elements of a list are named 0, 1 and so on. Numbers,
 * true and false keep their text, and null is an empty value. Comments and a comma after the last
 * member are allowed, as in the configuration files of .NET and TypeScript. */
#include "repl/commands/import/import_document.h"

#include "common/text.h"

struct parser {
    struct import_document *document;
    struct json_reader reader;
    uint64_t line;
};

/* The text ends with a NUL. A comment without an end is none. strstr would measure the whole rest of
 * the text for each comment under AddressSanitizer. */
static bool skip_comment(struct json_reader *reader)
{
    const char *at = (const char *)reader->at, *end = at;
    if (!strncmp(at, "//", 2))
        end = strchrnul(at, '\n');
    else if (!strncmp(at, "/*", 2))
        for (const char *close = at + 2; *close && end == at; close++)
            if (close[0] == '*' && close[1] == '/')
                end = close + 2;
    reader->at += end - at;
    return end != at;
}

/* Lines are counted only between tokens, because the reader decodes strings in place. */
static uint8_t peek(struct parser *parser)
{
    const uint8_t *from = parser->reader.at;
    uint8_t byte;
    do
        byte = json_peek(&parser->reader);
    while (skip_comment(&parser->reader));
    parser->line += import_count_lines(from, (size_t)(parser->reader.at - from));
    return byte;
}

static bool take(struct parser *parser, char byte)
{
    return peek(parser) && json_take(&parser->reader, byte);
}

static int expected(const struct parser *parser, const char *what)
{
    return import_document_fail(parser->document, parser->line, "invalid JSON: expected %s", what);
}

static int parse_members(struct parser *parser, char end);

static int parse_value(struct parser *parser, uint64_t line, struct bytes name)
{
    struct import_document *document = parser->document;
    uint8_t first = peek(parser);
    if (take(parser, '{') || take(parser, '[')) {
        size_t outer = document->path.length;
        int code = import_document_add(document, line, name, NULL);
        if (!code)
            code = parse_members(parser, first == '{' ? '}' : ']');
        document->path.length = outer;
        return code;
    }
    struct json_text text = {parser->reader.at, 0};
    if (first == '"' ? !json_read_string(&parser->reader, &text)
                     : !json_skip_value(&parser->reader))
        return expected(parser,
                        first == '"' ? "a string in one line, with valid escapes" : "a value");
    if (first != '"' && first != 'n')
        text.length = (size_t)(parser->reader.at - text.bytes);
    return import_document_add(document, line, name, &(struct bytes){text.bytes, text.length});
}

static int parse_members(struct parser *parser, char end)
{
    for (uint64_t index = 0; !take(parser, end); index++) {
        char digits[TEXT_NUMBER_BYTES];
        struct json_text name = {(uint8_t *)digits,
                                 (size_t)(text_write_number(digits, index) - digits)};
        if (index && !take(parser, ','))
            return expected(parser, end == '}' ? "a comma or }" : "a comma or ]");
        if (take(parser, end))
            break;
        uint64_t line = parser->line;
        if (end == '}' && !(json_read_string(&parser->reader, &name) && take(parser, ':')))
            return expected(parser, "a name in double quotes, and a colon");
        int code = parse_value(parser, line, (struct bytes){name.bytes, name.length});
        if (code)
            return code;
    }
    return 0;
}

int import_parse_json(struct import_document *document, char *text)
{
    struct parser parser = {document, json_reader_of(text, strlen(text)), 1};
    if (take(&parser, '{')) {
        int code = parse_members(&parser, '}');
        if (code || !peek(&parser))
            return code;
    }
    return import_document_fail(document, parser.line,
                                "expected one JSON object; an export needs no --format");
}
