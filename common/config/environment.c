#include "common/config/environment.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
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

/* Those that Kubernetes sets for a Service, and those of the shell, the clients and the tests that
 * resemble a key. */
static bool has_other_purpose(const char *name)
{
    static const char *const patterns[] = {
        "*_PORT",        "*_PORT_*",           "*_SERVICE_HOST",    PREFIX "SEED",
        PREFIX "KEEP",   PREFIX "TOKEN",       PREFIX "SERVER",     PREFIX "SETTINGS",
        PREFIX "CACERT", PREFIX "CLIENT_CERT", PREFIX "CLIENT_KEY", PREFIX "SERVERS"};
    for (size_t i = 0; i < sizeof(patterns) / sizeof(*patterns); i++)
        if (!fnmatch(patterns[i], name, 0))
            return true;
    return false;
}

/* The key that the variable was probably meant for. NULL: there is none, or it is spelled correctly. */
static const char *intended_key(const struct variable *variable)
{
    struct variable lower = *variable;
    for (char *at = lower.name; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    const char *near = config_suggest(lower.name + strlen(PREFIX), config_key_names('_'));
    return near && strcmp(variable_of(near).name, variable->name) != 0 ? near : NULL;
}

void environment_warn(const char *program, FILE *into)
{
    for (char **entry = environ; *entry; entry++) {
        struct variable variable;
        snprintf(variable.name, sizeof(variable.name), "%.*s", (int)strcspn(*entry, "="), *entry);
        if (strncmp(variable.name, PREFIX, strlen(PREFIX)) != 0 || has_other_purpose(variable.name))
            continue;
        const char *key_name = intended_key(&variable);
        if (key_name)
            fprintf(into, "%s: warning: %s is ignored: did you mean %s?\n", program, variable.name,
                    variable_of(key_name).name);
    }
}
