#include "deploy/admin/init/merge.h"

#include "common/file.h"
#include "common/text_file.h"
#include "deploy/admin/init/init_limits.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define KEY_BYTES 64u /* with a space on each side */

struct output {
    const struct merge *merge;
    struct buffer *into;
    const char *line_break;
};

static int length_of(const char *line)
{
    return (int)strcspn(line, "\r\n");
}

static const char *next_line(const char *line)
{
    line += length_of(line);
    line += *line == '\r';
    return line + (*line == '\n');
}

/* False if no setting begins in this line; `into` is then unchanged. */
static bool read_key(const char *line, char into[KEY_BYTES])
{
    const char *name = line + strspn(line, "\"'");
    size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyz_");
    const char *colon = name + length + strspn(name + length, "\"' \t");
    if (!length || colon[0] != ':' || !strchr(" \t\r\n", colon[1]))
        return false;
    snprintf(into, KEY_BYTES, " %.*s ", (int)length, name);
    return true;
}

/* The line with this key, or NULL. */
static const char *find(const char *text, const char *key)
{
    char other[KEY_BYTES];
    for (const char *line = text; *line; line = next_line(line))
        if (read_key(line, other) && !strcmp(other, key))
            return line;
    return NULL;
}

static void put_line(const struct output *output, const char *line)
{
    buffer_printf(output->into, "%.*s%s", length_of(line), line, output->line_break);
}

static void report(const struct merge *merge, const char *verb, const char *line)
{
    buffer_printf(merge->changes, "  %s: %s %.*s\n", merge->path, verb, length_of(line), line);
}

/* Returns false if the setting in this line stays. Otherwise it writes the one in its place. */
static bool supersede(const struct output *output, const char *line, const char *key)
{
    const struct merge *merge = output->merge;
    const char *fresh = find(merge->fresh, key);
    if (!strstr(merge->outdated, key) && !(fresh && strstr(merge->replaced, key)))
        return false;
    if (fresh && !strncmp(line, fresh, (size_t)length_of(fresh)))
        return false;
    if (fresh)
        put_line(output, fresh);
    report(merge, fresh ? "set" : "removed", fresh ? fresh : line);
    return true;
}

/* False if the layout is another one. The values that are superseded cannot contain '#'. */
static bool put_settings(const struct output *output, const char *old)
{
    char key[KEY_BYTES] = "";
    bool is_superseded = false;
    for (const char *line = old; *line; line = next_line(line)) {
        const char *content = strncmp(line, "---", 3) != 0 ? line : line + 3;
        const char *comment = line + strcspn(line, "#\r\n");
        bool has_content = content + strspn(content, " \t") < comment;
        if (read_key(line, key))
            is_superseded = supersede(output, line, key);
        if (has_content && !key[0])
            return false;
        if (!strncmp(line, "...", 3))
            continue; /* no setting could follow the end of the document */
        if (!is_superseded || !has_content)
            put_line(output, line);
        else if (*comment == '#')
            put_line(output, comment);
    }
    for (const char *line = output->merge->fresh; *line; line = next_line(line))
        if (read_key(line, key) && !find(old, key)) {
            put_line(output, line);
            report(output->merge, "set", line);
        }
    return true;
}

int merge_file(const struct merge *merge, struct buffer *into, struct error *error)
{
    static char old[INIT_SETTINGS_BYTES_MAX + 1];
    struct error reason = {"not a text file"};
    size_t length;
    int fd, code = file_open("init.read", merge->path, O_RDONLY, 0, &fd);
    if (code == -ENOENT) {
        buffer_printf(into, "%s", merge->fresh);
        return 0;
    }
    if (code)
        return error_set_errno(error, code, "cannot read %s", merge->path);
    code = text_file_load(fd, old, sizeof(old), &length, &reason);
    file_close(fd);
    if (code || strlen(old) != length)
        return error_set(error, code ? code : -EINVAL, "cannot read %s: %s", merge->path,
                         reason.text);
    struct output output = {merge, into, strstr(old, "\r\n") ? "\r\n" : "\n"};
    if (!put_settings(&output, old))
        return error_set(
            error, -EINVAL,
            "%s: cannot keep its settings: begin each with its key in the first column, "
            "or move the file away",
            merge->path);
    return 0;
}
