/* Parses Java properties by the rules of java.util.Properties.load, with two exceptions. A line #---
 * or !--- begins another document, as in Spring Boot. A line such as [db] is refused, because it
 * suggests TOML or INI. */
#include "repl/commands/import/import_document.h"

#define BLANKS " \t\f"

/* Joins the continued lines of an entry in place, and ends them with a NUL. Returns the next line. */
static char *join_lines(char *text, uint64_t *line)
{
    char *into = text, *at = text + strspn(text, BLANKS);
    while (*at && *at != '\n') {
        if (into == text && (*at == '#' || *at == '!')) {
            at += strcspn(at, "\n");
        } else if (*at == '\\' && (at[1] == '\n' || !at[1])) {
            *line += at[1] == '\n';
            at += 1 + (at[1] == '\n');
            at += strspn(at, BLANKS);
        } else {
            if (*at == '\\')
                *into++ = *at++;
            *into++ = *at++;
        }
    }
    at += *at == '\n';
    *into = '\0';
    ++*line;
    return at;
}

/* \uXXXX is the same as in JSON: one escape, or two for a surrogate pair. Returns their end, or NULL. */
static const char *take_unicode(const char *at, struct buffer *into)
{
    for (int length = 6; length <= 12; length += 6) {
        char string[16];
        struct json_text text;
        struct json_reader reader = json_reader_of(
            string, (size_t)snprintf(string, sizeof(string), "\"%.*s\"", length, at));
        if (json_read_string(&reader, &text)) {
            buffer_append(into, text.bytes, text.length);
            return at + length;
        }
    }
    return NULL;
}

/* Unescapes the text up to one of the bytes in `ends`. Returns its end, or NULL. */
static const char *take_text(const char *at, const char *ends, struct buffer *into)
{
    static const char escapes[] = "tnrf", bytes[] = "\t\n\r\f";
    while (at && !strchr(ends, *at)) {
        const char *escape = *at == '\\' ? strchr(escapes, at[1]) : NULL;
        if (*at == '\\' && at[1] == 'u') {
            at = take_unicode(at, into);
        } else {
            at += *at == '\\';
            buffer_append(into, escape ? &bytes[escape - escapes] : at, 1);
            at++;
        }
    }
    return at;
}

static int add_entry(struct import_document *document, uint64_t line, const char *entry)
{
    struct buffer key = {}, value = {};
    const char *at = take_text(entry, BLANKS "=:", &key);
    if (at) {
        at += strspn(at, BLANKS);
        at += *at == '=' || *at == ':';
        at = take_text(at + strspn(at, BLANKS), "", &value);
    }
    int code = at ? import_document_add(document, line, buffer_bytes(&key),
                                        &(struct bytes){value.bytes, value.length})
                  : import_document_fail(document, line,
                                         "\\u needs four hexadecimal digits, and a surrogate needs "
                                         "its other half; for a backslash, write \\\\");
    buffer_free(&key);
    buffer_free(&value);
    return code;
}

/* For Spring Boot, such a comment begins the settings of another profile. */
static bool is_separator(const char *line)
{
    return strchr("#!", line[0]) && !strncmp(line + 1, "---", 3) &&
           strchr("\n", line[4 + strspn(line + 4, BLANKS)]);
}

int import_parse_properties(struct import_document *document, char *text)
{
    uint64_t begin = 1; /* the line of a document that has no entry yet, or 0 */
    bool is_wanted = false;
    int code = 0;
    for (uint64_t next_line = 1; !code && *text;) {
        uint64_t line = next_line;
        const char *entry = text;
        if (is_separator(text))
            begin = line;
        text = join_lines(text, &next_line);
        if (!*entry)
            continue;
        if (begin)
            is_wanted = import_document_begin(document, begin);
        begin = 0;
        code = import_document_check_section(document, line, entry);
        if (!code && is_wanted)
            code = add_entry(document, line, entry);
    }
    return code ? code
                : import_document_check_selection(document,
                                                  "; if this line is only a comment, write # ---");
}
