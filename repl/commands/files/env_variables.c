#include "repl/commands/files/env_variables.h"

#include "common/text.h"
#include "repl/commands/files/exclude.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Variables that choose which code runs, where it connects to, or whom it trusts. With them, the right
 * to write a key would be the right to run programs. No list can be complete. */
// clang-format off
static const char *const protected_names[] = {
    /* the loader and libc */
    "PATH", "LD_*", "DYLD_*", "GLIBC_*", "MALLOC_*", "GCONV_PATH", "GETCONF_DIR", "LOCPATH",
    "NLSPATH", "TZDIR", "HOSTALIASES", "LOCALDOMAIN", "RES_OPTIONS", "RESOLV_*",
    /* the user and shells */
    "HOME", "USER", "LOGNAME", "SHELL", "PWD", "OLDPWD", "TMPDIR", "XDG_*", "ENV", "BASH*", "IFS",
    "CDPATH", "FPATH", "GLOBIGNORE", "SHELLOPTS", "PS[0-4]", "PROMPT_COMMAND", "ZDOTDIR",
    /* helper programs */
    "EDITOR", "VISUAL", "*PAGER", "BROWSER", "LESSOPEN", "LESSCLOSE", "*ASKPASS", "GIT_*", "SSH_*",
    "SUDO_*", "TERMINFO*", "TERMCAP", "MAKEFLAGS", "TAR_OPTIONS", "AWKPATH", "AWKLIBPATH",
    /* runtimes */
    "PYTHON*", "PIP_*", "NODE_OPTIONS", "NODE_PATH", "NODE_EXTRA_CA_CERTS", "NODE_TLS_*",
    "NPM_CONFIG_*", "PERL*", "RUBY*", "GEM_*", "BUNDLE_*", "LUA_*", "PHPRC", "PHP_INI_*", "TCLLIBPATH",
    "CLASSPATH", "JAVA_*", "_JAVA_*", "JDK_*", "DOTNET_*", "CORECLR_*", "ERL_*", "GODEBUG", "GOFLAGS",
    /* proxies and trust */
    "HTTP_PROXY", "HTTPS_PROXY", "FTP_PROXY", "GRPC_PROXY", "ALL_PROXY", "NO_PROXY", "SSL_CERT_*",
    "SSLKEYLOGFILE", "*_CA_BUNDLE", "OPENSSL_*", "GNUTLS_*", "KRB5*", "CURL_HOME", "WGETRC",
    /* this program and its supervisor */
    "CONURE_*", "LISTEN_FDS", "LISTEN_PID", "NOTIFY_SOCKET",
};
// clang-format on

struct variable {
    char *name;
    struct follower_pair pair;
};

/* ---- names ---- */

/* NULL: the text has no name. The case does not depend on the locale. */
static char *name_of(const char *text, size_t length)
{
    static const char from[] = "abcdefghijklmnopqrstuvwxyz/-._ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    static const char to[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ____ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    if (!length || strspn(text, from) != length || (text[0] >= '0' && text[0] <= '9'))
        return NULL;
    char *name = memory_copy_string(text);
    for (size_t i = 0; i < length; i++)
        name[i] = to[strchr(from, name[i]) - from];
    return name;
}

static bool is_allowed(const struct options *options, const char *name)
{
    for (unsigned i = 0; i < options->allowed.count; i++)
        if (!strcmp(options->allowed.names[i], name))
            return true;
    return false;
}

static bool is_protected(const char *name)
{
    for (size_t i = 0; i < sizeof(protected_names) / sizeof(*protected_names); i++)
        if (!fnmatch(protected_names[i], name, 0))
            return true;
    return false;
}

#define NAMES_PER_KEY_MAX 2u

/* Adds the variables that the key sets: one in upper case, and one more if --allow has its spelling. False
 * after an error was printed. */
static bool name_key(const struct follower *follower, struct follower_pair pair,
                     struct variable *variables, size_t *count)
{
    const struct options *options = follower->invocation->options;
    struct bytes key = pair.key;
    size_t skipped = key.length < follower->prefix.length ? key.length : follower->prefix.length;
    struct bytes path = {key.bytes + skipped, key.length - skipped};
    char reason[ERROR_TEXT_BYTES];
    const char *spelled = (const char *)path.bytes;
    if (exclude_covers(options, path))
        return true;
    char *name = name_of(spelled, path.length);
    if (!name) {
        follower_refuse(follower, key,
                        "a variable's name consists of letters, digits and _ / - . and does not "
                        "begin with a digit: rename the key, or leave it out with --exclude");
        return false;
    }
    bool keeps_spelling = strcmp(name, spelled) != 0 && is_allowed(options, spelled);
    if (keeps_spelling)
        variables[(*count)++] = (struct variable){memory_copy_string(spelled), pair};
    if (is_allowed(options, name) || !is_protected(name)) {
        variables[(*count)++] = (struct variable){name, pair};
        return true;
    }
    snprintf(reason, sizeof(reason),
             "the variable is protected: pass it with --allow %.200s, or leave the key out with "
             "--exclude",
             name);
    if (!keeps_spelling)
        follower_refuse(follower, key, reason);
    free(name);
    return keeps_spelling;
}

static int compare_variables(const void *a, const void *b)
{
    return strcmp(((const struct variable *)a)->name, ((const struct variable *)b)->name);
}

/* ---- values ---- */

/* Editors add a line ending, and some a byte order mark, to a file with one host name or password.
 * Longer texts, such as certificates, remain unchanged. */
static struct bytes trim_single_line(struct bytes value)
{
    const uint8_t *newline = memchr(value.bytes, '\n', value.length);
    size_t begin = 0, end = newline ? (size_t)(newline - value.bytes) : value.length;
    if (end + 1 < value.length || !text_find_begin((const char *)value.bytes, end, &begin))
        return value;
    if (newline && end > begin && value.bytes[end - 1] == '\r')
        end--;
    return (struct bytes){value.bytes + begin, end - begin};
}

bool env_variables_is_unchanged(struct bytes name, struct bytes value)
{
    struct buffer text = {0};
    buffer_printf(&text, "%.*s%c", (int)name.length, (const char *)name.bytes, '\0');
    char *passed = name_of((const char *)text.bytes, name.length);
    bool is_same = passed && !strcmp(passed, (const char *)text.bytes) && !is_protected(passed);
    free(passed);
    buffer_free(&text);
    return is_same && trim_single_line(value).length == value.length;
}

/* previous: in the order of names; NULL: there is none. */
static bool append_variable(const struct follower *follower, const struct variable *variable,
                            const struct variable *previous, struct buffer *into)
{
    char reason[ERROR_TEXT_BYTES] = "";
    struct bytes value = trim_single_line(variable->pair.value);
    size_t value_bytes_max = REPL_VARIABLE_BYTES_MAX - strlen(variable->name) - 2;
    if (previous && !compare_variables(previous, variable))
        snprintf(reason, sizeof(reason), "the key %.200s also has the name %.200s",
                 (const char *)previous->pair.key.bytes, variable->name);
    else if (memchr(value.bytes, '\0', value.length))
        snprintf(reason, sizeof(reason), "the value has a NUL byte, which a variable cannot have");
    else if (value.length > value_bytes_max)
        snprintf(reason, sizeof(reason), "the value has %zu bytes, the limit for it is %zu",
                 value.length, value_bytes_max);
    if (reason[0]) {
        follower_refuse(follower, variable->pair.key, reason);
        return false;
    }
    buffer_printf(into, "%s=", variable->name);
    buffer_append(into, value.bytes, value.length);
    buffer_append(into, "", 1);
    return true;
}

static bool is_overridden(const char *inherited, const struct variable *variables, size_t count)
{
    struct variable wanted = {.name = memory_copy_string(inherited)};
    wanted.name[strcspn(wanted.name, "=")] = '\0';
    bool is_found = bsearch(&wanted, variables, count, sizeof(*variables), compare_variables);
    free(wanted.name);
    return is_found;
}

static char **list_all(const struct buffer *text, const struct variable *variables, size_t count)
{
    size_t inherited = 0, length = 0;
    while (environ[inherited])
        inherited++;
    char **all = memory_new_zeroed(inherited + count + 1, sizeof(*all));
    for (size_t i = 0; i < inherited; i++)
        if (!is_overridden(environ[i], variables, count))
            all[length++] = environ[i];
    for (size_t at = 0; at < text->length; at += strlen((char *)text->bytes + at) + 1)
        all[length++] = (char *)text->bytes + at;
    return all;
}

/* execve would fail, but only after the running program was stopped. It also counts the path of the
 * program, and that of its interpreter. */
static bool fits(const struct invocation *invocation, char *const *all)
{
    size_t bytes = 2 * (size_t)PATH_MAX, bytes_max = (size_t)sysconf(_SC_ARG_MAX);
    if (bytes_max > REPL_ENVIRONMENT_BYTES_MAX)
        bytes_max = REPL_ENVIRONMENT_BYTES_MAX;
    for (; *all; all++)
        bytes += strlen(*all) + 1 + sizeof(char *);
    for (unsigned i = 0; i < invocation->words_count; i++)
        bytes += invocation->words[i].length + 1 + sizeof(char *);
    if (bytes > bytes_max)
        (void)FAIL(invocation, 0, "the environment needs %zu bytes, the limit is %zu", bytes,
                   bytes_max);
    return bytes <= bytes_max;
}

bool env_variables_make(const struct follower *follower, struct env_variables *ret_variables)
{
    struct variable *variables =
        memory_new_zeroed(NAMES_PER_KEY_MAX * (follower->keys + 1), sizeof(*variables));
    struct env_variables made = {0};
    struct follower_pair pair;
    size_t count = 0;
    bool is_valid = true;
    for (size_t at = 0; follower_read(follower, &at, &pair);)
        is_valid &= name_key(follower, pair, variables, &count);
    qsort(variables, count, sizeof(*variables), compare_variables);
    for (size_t i = 0; i < count; i++)
        if (!append_variable(follower, &variables[i], i ? &variables[i - 1] : NULL, &made.text))
            is_valid = false;
    made.all = list_all(&made.text, variables, count);
    is_valid = is_valid && fits(follower->invocation, made.all);
    for (size_t i = 0; i < count; i++)
        free(variables[i].name);
    free(variables);
    if (is_valid)
        *ret_variables = made;
    else
        env_variables_free(&made);
    return is_valid;
}

bool env_variables_equal(const struct env_variables *a, const struct env_variables *b)
{
    return !bytes_compare((struct bytes){a->text.bytes, a->text.length},
                          (struct bytes){b->text.bytes, b->text.length});
}

void env_variables_free(struct env_variables *variables)
{
    buffer_free(&variables->text);
    free(variables->all);
    variables->all = NULL;
}
