#include "deploy/admin/migration/from_etcd/unit.h"

#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define WORDS_MAX 512u /* etcd has about 120 flags */
#define BLANKS " \t"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

char *unit_next(const struct buffer *list, char *previous)
{
    size_t at = previous ? (size_t)(previous - (char *)list->bytes) + strlen(previous) + 1 : 0;
    return at < list->length ? (char *)list->bytes + at : NULL;
}

static char *after(char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

static bool matches(const char *pattern, const char *text)
{
    return !fnmatch(pattern, text, FNM_EXTMATCH);
}

/* ---- expansion ---- */

static const char *value_of(const struct unit *unit, const char *name, size_t length)
{
    const struct buffer *lists[] = {&unit->environment, &unit->variables};
    const char *value = NULL;
    for (size_t i = 0; i < 2; i++)
        for (char *entry = NULL; (entry = unit_next(lists[i], entry));)
            if (!strncmp(entry, name, length) && entry[length] == '=')
                value = entry + length + 1;
    return value;
}

/* Appends the text and a NUL, with the values of $NAME, ${NAME} and Kubernetes' $(NAME). */
static void expand(const struct unit *unit, const char *text, struct buffer *into)
{
    while (*text) {
        bool has_bracket = *text == '$' && (text[1] == '{' || text[1] == '(');
        const char *name = text + 1 + has_bracket;
        size_t length = *text == '$' ? strspn(name, NAME_CHARACTERS) : 0;
        bool is_whole = length && (!has_bracket || name[length] == '}' || name[length] == ')');
        bool has_room = into->length + unit->variables.length < UNIT_BYTES_MAX;
        const char *value = is_whole && has_room ? value_of(unit, name, length) : NULL;
        buffer_append(into, value ? value : text, value ? strlen(value) : 1);
        text = value ? name + length + has_bracket : text + 1;
    }
    buffer_append(into, "", 1);
}

void unit_assign(struct unit *unit, const char *name, const char *value)
{
    struct buffer expanded = {0};
    expand(unit, value, &expanded);
    buffer_printf(&unit->variables, "%s=%s%c", name, (const char *)expanded.bytes, 0);
    buffer_free(&expanded);
}

/* Appends the text and a NUL, with the values of systemd's %H, %l and %p. */
static void specify(const struct unit *unit, const char *text, struct buffer *into)
{
    char host[HOST_NAME_MAX + 1] = "";
    (void)gethostname(host, sizeof(host));
    for (; *text; text++) {
        int letter = *text == '%' ? text[1] : 0;
        const char *value = letter == 'p'                    ? unit->prefix
                            : letter == 'H' || letter == 'l' ? host
                                                             : "";
        buffer_append(into, *value ? value : text,
                      *value ? strcspn(value, letter == 'l' ? "." : "") : 1);
        text += *value != 0;
    }
    buffer_append(into, "", 1);
}

/* ---- lines ---- */

/* Appends the words without their quotes, up to a comment. false: a quote is not closed. */
static bool split(const char *text, struct buffer *into)
{
    char quote = 0;
    while (*(text += strspn(text, BLANKS)) && *text != '#') {
        for (; *text && (quote || !strchr(BLANKS, *text)); text++)
            if (*text == quote)
                quote = 0;
            else if (!quote && strchr("\"'", *text))
                quote = *text;
            else
                buffer_append(into, text, 1);
        buffer_append(into, "", 1);
    }
    return !quote;
}

static bool is_assignment(const char *word)
{
    size_t length = strspn(word, NAME_CHARACTERS);
    return length && word[length] == '=';
}

/* In a unit, an empty value resets the list. */
static bool read_list(const struct unit *unit, const char *text, struct buffer *list)
{
    struct buffer specified = {0};
    specify(unit, text, &specified);
    if (!*text)
        list->length = 0;
    bool is_valid = split((const char *)specified.bytes, list);
    buffer_free(&specified);
    return is_valid;
}

/* Assignments as systemd or a shell reads them, and perhaps the command of etcd. */
static bool read_statement(struct unit *unit, char *line)
{
    struct buffer words = {0};
    if (matches("+([A-Z_])=-*", line)) { /* systemd needs no quotes around several words */
        buffer_append(&unit->variables, line, strlen(line) + 1);
        return true;
    }
    /* After the blank in "A=a=x, b=y", systemd continues the value, and a shell sets b. */
    bool is_valid = split(line, &words) && !matches("+([A-Z_])=*([!\"'#]),+([ \t])[!#]*", line);
    char *word = unit_next(&words, NULL);
    for (; word && (is_assignment(word) || matches("@(export|exec)", word));
         word = unit_next(&words, word)) {
        char *equals = strchr(word, '=');
        if (equals) {
            *equals = '\0';
            unit_assign(unit, word, equals + 1);
            *equals = '=';
        }
    }
    is_valid = is_valid && (!word || (settings_is_program(word) && !unit->command.length));
    for (; word; word = unit_next(&words, word))
        buffer_append(&unit->command, word, strlen(word) + 1);
    buffer_free(&words);
    return is_valid;
}

/* false: it is not understood. */
static bool read_line(struct unit *unit, char *line, bool is_in_unit)
{
    char *rest;
    if ((rest = after(line, "ExecStart="))) {
        unit->command.length = 0;
        return read_list(unit, rest + strspn(rest, "-+!"), &unit->command);
    }
    if ((rest = after(line, "Environment=")))
        return read_list(unit, rest, &unit->environment);
    if ((rest = after(line, "EnvironmentFile=")))
        return read_list(unit, rest, &unit->named_files);
    if (matches("@(Pass|Unset)Environment=*", line))
        return false;
    if (matches("@(\\[*\\]|set [-+]+([a-z])?( pipefail))", line))
        return true;
    return (is_in_unit && !matches("+([A-Z_])=*", line)) || read_statement(unit, line);
}

/* systemd allows blanks around the equals sign. */
static void close_up(char *line)
{
    char *end = line + strcspn(line, "=" BLANKS), *equals = end + strspn(end, BLANKS);
    if (*equals != '=')
        return;
    char *value = equals + 1 + strspn(equals + 1, BLANKS);
    *end = '=';
    memmove(end + 1, value, strlen(value) + 1);
}

int unit_read(struct unit *unit, const char *path, char *text, struct error *error)
{
    bool is_in_unit = false, is_unit = false;
    const char *name = basename(path);
    if (matches("*.service", name))
        (void)snprintf(unit->prefix, sizeof(unit->prefix), "%.*s", (int)strcspn(name, "@."), name);
    for (char *at = text; (at = strstr(at, "\\\n"));)
        memmove(at, at + 2, strlen(at + 2) + 1);
    for (char *line; (line = strsep(&text, "\n"));) {
        line += strspn(line, BLANKS);
        close_up(line);
        if (*line == '[')
            is_in_unit = matches("\\[@(Unit|Service|Install)\\]", line);
        is_unit = is_unit || is_in_unit || matches("@(ExecStart|Environment?(File))=*", line);
        if (!read_line(unit, line, is_in_unit))
            return error_set(error, -EINVAL,
                             "the line \"%.80s\" is not understood, and scripts are not "
                             "run: " SETTINGS_OTHER_WAY,
                             line);
    }
    unit->variable_files += !is_unit;
    return 0;
}

/* ---- the result ---- */

/* Only a command tells whether etcd gets the flags in a variable. Debian's takes DAEMON_ARGS. */
static int add_variables(const struct buffer *list, bool has_command, struct settings *settings,
                         struct error *error)
{
    for (char *entry = NULL; (entry = unit_next(list, entry));) {
        if (!has_command && matches("*[= ]-?(-)[a-z][a-z]*", entry) &&
            !after(entry, "DAEMON_ARGS="))
            return error_set(
                error, -EINVAL,
                "%.*s contains flags: pass the unit that uses it, too, or " SETTINGS_OTHER_WAY,
                (int)strcspn(entry, "="), entry);
        if (!matches("*([!=])=-?(-)[a-z]*", entry))
            settings_add_variable(settings, entry);
    }
    return 0;
}

/* A word that is only $NAME becomes any number of words. */
static int expand_command(const struct unit *unit, struct buffer *into, struct error *error)
{
    for (char *word = NULL; (word = unit_next(&unit->command, word));) {
        if (*word != '$' || word[1 + strspn(word + 1, NAME_CHARACTERS)]) {
            expand(unit, word, into);
            continue;
        }
        const char *value = value_of(unit, word + 1, strlen(word + 1));
        if (value ? into->length > UNIT_BYTES_MAX || !split(value, into)
                  : strcmp(word, "$DAEMON_ARGS") != 0)
            return error_set(
                error, -EINVAL,
                "cannot expand %s: pass the file that sets it, too, or " SETTINGS_OTHER_WAY, word);
    }
    return 0;
}

static int add_command(const struct buffer *command, struct settings *settings, struct error *error)
{
    char *words[WORDS_MAX];
    size_t count = 0;
    for (char *word = NULL; (word = unit_next(command, word)); words[count++] = word)
        if (count == WORDS_MAX)
            return error_set(error, -EINVAL, "the command has more than %u words", WORDS_MAX);
    bool has_program = count && words[0][0] != '-';
    if (has_program && !settings_is_program(words[0]))
        return error_set(error, -EINVAL, "the command is %s, not etcd: " SETTINGS_OTHER_WAY,
                         words[0]);
    return settings_add_flags(settings, words + has_program, count - has_program, error);
}

int unit_apply(struct unit *unit, struct settings *settings, struct error *error)
{
    struct buffer command = {0};
    bool has_command = unit->command.length;
    if (!has_command)
        buffer_append(&unit->command, "$DAEMON_ARGS", sizeof("$DAEMON_ARGS"));
    int code = add_variables(&unit->environment, has_command, settings, error);
    if (!code)
        code = add_variables(&unit->variables, has_command, settings, error);
    if (!code)
        code = expand_command(unit, &command, error);
    if (!code)
        code = add_command(&command, settings, error);
    buffer_free(&command);
    return code;
}

void unit_free(struct unit *unit)
{
    buffer_free(&unit->command);
    buffer_free(&unit->environment);
    buffer_free(&unit->variables);
    buffer_free(&unit->named_files);
}
