#include "repl/commands/import/import_format.h"

#include <regex.h>

/* The first row that matches counts. */
static const struct import_format formats[] = {
    {"json", import_parse_json, "\\.json$", "^\\{"},
    {"yaml", import_parse_yaml, "\\.ya?ml$", "^(---|%YAML|[^=,;\t]+:( |$))"},
    {"env", import_parse_env, "\\.env$|(^|/)\\.env\\.[^/]*$", "^(export +)?[a-z_][a-z0-9_]*="},
    {"properties", import_parse_properties, "\\.properties$", "^(!|[^ =,;\t]+[ \t]*=)"},
    {"consul", NULL, NULL, NULL},
    {"csv", NULL, NULL, "[,;\t]"},
    {NULL, NULL, NULL, NULL},
};

static bool matches(const char *pattern, const char *text)
{
    regex_t regex;
    if (!pattern || regcomp(&regex, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB))
        return false;
    bool is_match = !regexec(&regex, text, 0, NULL, 0);
    regfree(&regex);
    return is_match;
}

const struct import_format *import_format_named(const char *name)
{
    const struct import_format *format = formats;
    while (format->name && strcmp(format->name, name))
        format++;
    return format->name ? format : NULL;
}

const struct import_format *import_format_of_path(const char *path)
{
    const struct import_format *format = formats;
    while (format->name && !matches(format->files, path))
        format++;
    return format->name ? format : NULL;
}

const struct import_format *import_format_of_text(const struct text_file *file)
{
    const struct import_format *format = formats;
    char text[sizeof(file->bytes) + 1], *rest = text, *line;
    memcpy(text, file->bytes + file->at, file->end - file->at);
    text[file->end - file->at] = '\0';
    while ((line = strsep(&rest, "\r\n")) && strchr("#", *(line += strspn(line, " \t"))))
        continue;
    while (line && format->name && !matches(format->lines, line))
        format++;
    return line && format->name ? format : NULL;
}
