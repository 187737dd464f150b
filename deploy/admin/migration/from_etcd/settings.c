#include "deploy/admin/migration/from_etcd/settings.h"

#include "deploy/admin/migration/from_etcd/reasons.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static char *copy_of(const char *text, size_t length)
{
    return memcpy(memory_new_zeroed(1, length + 1), text, length);
}

static struct setting *find(struct settings *settings, const char *name)
{
    for (size_t i = 0; i < settings->count; i++)
        if (!strcmp(settings->list[i].name, name))
            return &settings->list[i];
    return NULL;
}

/* etcd 3.6 has renamed its experimental flags. The name of a variable becomes that of its flag. */
static char *name_of(const char *text)
{
    static const char old[] = "experimental";
    if (!strncasecmp(text, old, strlen(old)) && text[strlen(old)])
        text += sizeof(old);
    char *name = copy_of(text, strcspn(text, "="));
    for (char *at = name; *at; at++)
        *at = (char)(isalnum((unsigned char)*at) ? tolower((unsigned char)*at) : '-');
    return name;
}

static void add(struct settings *settings, const char *text, const char *value, bool is_flag)
{
    char *name = name_of(text);
    struct setting *setting = find(settings, name);
    if (setting) {
        free(name);
    } else {
        settings->list = memory_resize(settings->list, (settings->count + 1) * sizeof(*setting));
        setting = &settings->list[settings->count++];
        *setting = (struct setting){.name = name};
    }
    if (setting->is_flag && !is_flag)
        return;
    free(setting->value);
    setting->value = copy_of(value, strlen(value));
    setting->is_flag = is_flag;
}

void settings_set(struct settings *settings, const char *name, const char *value)
{
    add(settings, name, value, true);
}

void settings_add_variable(struct settings *settings, const char *assignment)
{
    static const char prefix[] = "ETCD_";
    const char *equals = strchr(assignment, '=');
    if (equals && !strncmp(assignment, prefix, strlen(prefix)))
        add(settings, assignment + strlen(prefix), equals + 1, false);
}

int settings_add_flags(struct settings *settings, char *const *words, size_t count,
                       struct error *error)
{
    for (size_t i = 0; i < count; i++) {
        const char *name = words[i] + strspn(words[i], "-"), *equals = strchr(name, '=');
        if (name == words[i])
            return error_set(error, -EINVAL, "expected a flag of etcd, but found \"%s\"", name);
        if (!*name)
            continue;
        bool takes_next = !equals && i + 1 < count && words[i + 1][0] != '-';
        add(settings, name, equals ? equals + 1 : takes_next ? words[++i] : "true", true);
    }
    return 0;
}

bool settings_has(struct settings *settings, const char *name)
{
    return find(settings, name) != NULL;
}

const char *settings_get(struct settings *settings, const char *name)
{
    const struct setting *setting = find(settings, name);
    return setting && setting->value[0] ? setting->value : NULL;
}

const char *settings_take(struct settings *settings, const char *name, const char *fallback)
{
    struct setting *setting = find(settings, name);
    if (!setting)
        return fallback;
    setting->is_taken = true;
    return setting->value[0] ? setting->value : fallback;
}

bool settings_are_of_etcd(const struct settings *settings)
{
    for (size_t i = 0; i < settings->count; i++)
        if (reason_is_known(settings->list[i].name))
            return true;
    return false;
}

void settings_to_do(struct settings *settings, const char *name, const char *format, ...)
{
    char text[ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    text[strcspn(text, "\r\n")] = '\0'; /* the rest would not be a comment */
    buffer_printf(&settings->to_do, "# - %s: %s\n", name, text);
}

bool settings_is_program(const char *path)
{
    return !fnmatch("etcd?(?([-_])?(v)[0-9]*)", basename(path), FNM_EXTMATCH);
}

void settings_free(struct settings *settings)
{
    for (size_t i = 0; i < settings->count; i++) {
        free(settings->list[i].name);
        free(settings->list[i].value);
    }
    free(settings->list);
    buffer_free(&settings->to_do);
    *settings = (struct settings){0};
}
