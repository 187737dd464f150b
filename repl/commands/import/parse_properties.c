/* Parses Java properties by the rules of java.util.Properties.load. */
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
    into->length = 0;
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

static bool split(const char *entry, struct buffer *key, struct buffer *value)
{
    const char *at = take_text(entry, BLANKS "=:", key);
    if (!at)
        return false;
    at += strspn(at, BLANKS);
    at += *at == '=' || *at == ':';
    return take_text(at + strspn(at, BLANKS), "", value);
}

/* For Spring Boot, such a comment begins the settings of another profile. */
static bool is_separator(const char *line)
{
    return strchr("#!", line[0]) && !strncmp(line + 1, "---", 3) &&
           strchr("\n", line[4 + strspn(line + 4, BLANKS)]);
}

int import_parse_properties(struct import_document *document, char *text)
{
    struct buffer key = {0}, value = {0};
    int code = 0;
    for (uint64_t next_line = 1; !code && *text;) {
        uint64_t line = next_line;
        const char *entry = text;
        bool begins_document = is_separator(text);
        text = join_lines(text, &next_line);
        code = import_document_check_section(document, line, entry);
        if (code)
            break;
        if (begins_document)
            code = import_document_fail(document, line,
                                        "for Spring Boot, a second document begins here: split the "
                                        "file, or write # --- if this is only a comment");
        else if (!split(entry, &key, &value))
            code = import_document_fail(document, line,
                                        "\\u needs four hexadecimal digits, and a surrogate needs "
                                        "its other half; for a backslash, write \\\\");
        else if (*entry)
            code = import_document_add(document, line, buffer_bytes(&key),
                                       &(struct bytes){value.bytes, value.length});
    }
    buffer_free(&key);
    buffer_free(&value);
    return code;
}
