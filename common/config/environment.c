#include "common/config/environment.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PREFIX "CONURE_"

struct variable {
    char name[64];
};

static struct variable variable_of(const char *key_name)
{
    struct variable variable;
    snprintf(variable.name, sizeof(variable.name), PREFIX "%s", key_name);
    for (char *at = variable.name; *at; at++)
        *at = (char)toupper((unsigned char)*at);
    return variable;
}

const char *environment_get(const char *name)
{
    const char *text = getenv(variable_of(name).name);
    return text && text[0] ? text : NULL;
}

int environment_read(struct config *config, struct error *error)
{
    for (const struct config_key *key = config_keys; key->name; key++) {
        struct variable variable = variable_of(key->name);
        struct error reason = {""};
        const char *text = getenv(variable.name);
        if (text && (text[0] || key->kind >= KIND_URLS) && config_set(config, key, text, &reason))
            return error_set(error, -EINVAL, "%s: invalid value \"%s\": %s", variable.name, text,
                             reason.text);
    }
    return 0;
}

static bool is_variable_of(const char *entry, const char *key_name)
{
    struct variable variable = variable_of(key_name);
    size_t length = strlen(variable.name);
    return !strncmp(entry, variable.name, length) && entry[length] == '=';
}

bool environment_is_setting(const char *entry)
{
    const struct config_key *key = config_keys;
    while (key->name && !is_variable_of(entry, key->name))
        key++;
    return key->name || is_variable_of(entry, "config");
}

void environment_clear(void)
{
    (void)unsetenv(variable_of("config").name);
    for (const struct config_key *key = config_keys; key->name; key++)
        (void)unsetenv(variable_of(key->name).name);
}

/* ---- typos ---- */

/* Whether an element of `environ` is empty, was derived by Kubernetes from the name of a Service, or
 * belongs to the shell and the clients. */
static bool has_other_purpose(const char *entry)
{
    static const char *const patterns[] = {
        "+([!=])=", "*_@(PORT=*://|PORT_[0-9]|SERVICE_HOST=|SERVICE_PORT)*",
        PREFIX "@(TOKEN|SERVER|SERVERS|SETTINGS|CACERT|CLIENT_CERT|CLIENT_KEY)=*"};
    for (size_t i = 0; i < sizeof(patterns) / sizeof(*patterns); i++)
        if (!fnmatch(patterns[i], entry, FNM_EXTMATCH))
            return true;
    return false;
}

/* Whether `longer` is `name` with one more word, at its beginning or at its end. */
static bool has_further_word(const char *longer, const char *name)
{
    const char *first = strchr(longer, '_'), *last = strrchr(longer, '_');
    return first && (!strcmp(first + 1, name) || (strlen(name) == (size_t)(last - longer) &&
                                                  !strncmp(longer, name, strlen(name))));
}

/* As TLS_CERT_FILE or INITIAL_TOKEN does. A single word, such as DATA, says too little. */
static bool differs_by_word(const char *name, const char *key_name)
{
    return has_further_word(name, key_name) ||
           (strchr(name, '_') && has_further_word(key_name, name));
}

/* The key, or "config", that a name in lower case was probably meant for. NULL: there is none. */
static const char *intended_key(const char *name)
{
    static const char *const file[] = {"config", NULL};
    const char *const *lists[] = {config_key_names('_'), file};
    const char *near = NULL;
    for (size_t i = 0; i < 2 && !near; i++) {
        near = config_suggest(name, lists[i]);
        for (const char *const *key_name = lists[i]; *key_name && !near; key_name++)
            near = differs_by_word(name, *key_name) ? *key_name : NULL;
    }
    return near;
}

int environment_check(struct error *error)
{
    for (char **entry = environ; *entry; entry++) {
        struct variable lower;
        int length = (int)strcspn(*entry, "=");
        snprintf(lower.name, sizeof(lower.name), "%.*s", length, *entry);
        for (char *at = lower.name; *at; at++)
            *at = (char)tolower((unsigned char)*at);
        if (fnmatch("conure?(db)_*", lower.name, FNM_EXTMATCH) || environment_is_setting(*entry) ||
            has_other_purpose(*entry))
            continue;
        const char *key_name = intended_key(strchr(lower.name, '_') + 1);
        if (key_name)
            return error_set(error, -EINVAL, "unknown variable %.*s: did you mean %s?", length,
                             *entry, variable_of(key_name).name);
    }
    return 0;
}
