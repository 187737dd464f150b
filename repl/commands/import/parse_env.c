/* Parses a .env file. The format has no standard, so this follows the rules that Docker Compose
 * documents, which mostly agree with sh, python-dotenv and Node's dotenv. A value that would depend on
 * the environment or on a command is refused.
 *
 *   in the file     value                          programs that differ
 *   A = x y # note  x y                            sh allows no such spaces.
 *   A=x#y           x#y                            Node's dotenv takes #y for a comment.
 *   A=C:\new        C:\new                         sh removes the backslash.
 *   A='...'         literal, also several lines    python-dotenv replaces \\, \' and ${B}.
 *                                                  Compose replaces \'.
 *   A="..."         with \n \r \t \\ \" \$         sh replaces only the last three, and Node's
 *                   replaced, also several lines   dotenv the first two. python-dotenv keeps \$.
 *   A=${B}          B of an earlier line           Node's dotenv keeps ${B}.
 *
 * Outside of single quotes, a backslash at the end of a line is refused, because sh and systemd
 * join the lines, whereas python-dotenv keeps the backslash. */
#include "repl/commands/import/import_document.h"

#include "repl/client/limits.h"

#define BLANKS " \t"
#define NAME_BYTES "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"
#define CONTINUED                                                                                  \
    "\\ at the end of a line is ambiguous: to continue the value, join the lines; to keep the "    \
    "\\, "

struct parser {
    struct import_document *document;
    const char *at;
    uint64_t line;  /* where the assignment begins */
    size_t entries; /* the number of those that were added */
    struct buffer value;
};

static int fail(const struct parser *parser, const char *why)
{
    return import_document_fail(parser->document, parser->line, "%s", why);
}

static bool is_one_of(char byte, const char *bytes)
{
    return byte && strchr(bytes, byte);
}

/* Takes one byte, or replaces ${NAME} by the value from an earlier line. */
static int take_expanded(struct parser *parser)
{
    const char *at = parser->at;
    if (at[0] != '$' || !is_one_of(at[1], NAME_BYTES "{($")) {
        buffer_append(&parser->value, parser->at++, 1);
        return 0;
    }
    struct bytes name = {(const uint8_t *)at + 2, strspn(at + 2, NAME_BYTES)};
    bool has_braces = at[1] == '{' && name.bytes[name.length] == '}';
    struct import_entry entry;
    size_t place;
    if (!has_braces || !import_document_find_label(parser->document, name, &place) ||
        !import_document_next(parser->document, &place, &entry))
        return fail(parser,
                    "$ is ambiguous: to keep it, put the value in single quotes; only ${NAME} is "
                    "replaced, without a default, and only if an earlier line sets NAME");
    buffer_append(&parser->value, entry.value.bytes, entry.value.length);
    parser->at += name.length + 3;
    return parser->value.length > LIMIT_VALUE_BYTES_CAP ? fail(parser, "the value is too long") : 0;
}

static int parse_quoted(struct parser *parser)
{
    static const char escapes[] = "nrt\\\"$", bytes[] = "\n\r\t\\\"$";
    char quote = *parser->at++;
    int code = 0;
    while (!code && *parser->at != quote) {
        if (!*parser->at)
            return fail(parser, "the file ends before the closing quote");
        if (quote == '\'') {
            buffer_append(&parser->value, parser->at++, 1);
        } else if (*parser->at == '\\' && is_one_of(parser->at[1], escapes)) {
            buffer_append(&parser->value, &bytes[strchr(escapes, parser->at[1]) - escapes], 1);
            parser->at += 2;
        } else if (!strncmp(parser->at, "\\\n", 2)) {
            return fail(parser, CONTINUED "write \\\\");
        } else {
            code = take_expanded(parser);
        }
    }
    parser->at += 1 + strspn(parser->at + 1, BLANKS);
    return code || !*parser->at || is_one_of(*parser->at, "#\n")
               ? code
               : fail(parser, "only a comment may follow the closing quote");
}

/* The value ends before a comment, and before the blanks at the end of the line. */
static int parse_unquoted(struct parser *parser)
{
    const char *end = parser->at;
    int code = *end == '`' ? fail(parser, "` is ambiguous: put the value in single quotes") : 0;
    while (*end && *end != '\n' && !(*end == '#' && is_one_of(end[-1], BLANKS)))
        end++;
    bool has_comment = *end == '#';
    while (end > parser->at && is_one_of(end[-1], BLANKS))
        end--;
    if (!code && !has_comment && end[-1] == '\\')
        return fail(parser, CONTINUED "put the value in single quotes");
    while (!code && parser->at < end)
        code = take_expanded(parser);
    return code;
}

static int parse_assignment(struct parser *parser)
{
    const char *at = parser->at;
    if (!strncmp(at, "export", 6) && is_one_of(at[6], BLANKS))
        at += 6 + strspn(at + 6, BLANKS);
    struct bytes name = {(const uint8_t *)at, strspn(at, NAME_BYTES ".-")};
    at += name.length + strspn(at + name.length, BLANKS);
    if (!name.length || *at != '=')
        return fail(parser, "expected NAME=VALUE, with a name of letters, digits and _ . -");
    parser->at = at + 1 + strspn(at + 1, BLANKS);
    parser->value.length = 0;
    int code = is_one_of(*parser->at, "'\"") ? parse_quoted(parser) : parse_unquoted(parser);
    struct bytes value = buffer_bytes(&parser->value);
    if (code)
        return code;
    /* import_document_check_duplicates reports a name that occurs again. */
    (void)import_document_add_label(parser->document, name, parser->entries++);
    return import_document_add(parser->document, parser->line, name, &value);
}

int import_parse_env(struct import_document *document, char *text)
{
    struct parser parser = {.document = document, .at = text, .line = 1};
    int code = 0;
    for (const char *counted = text; !code && *(parser.at += strspn(parser.at, BLANKS "\n"));) {
        parser.line += import_count_lines(counted, (size_t)(parser.at - counted));
        counted = parser.at;
        code = import_document_check_section(document, parser.line, parser.at);
        if (!code && *parser.at != '#')
            code = parse_assignment(&parser);
        parser.at += strcspn(parser.at, "\n");
    }
    buffer_free(&parser.value);
    return code;
}
