#include "repl/client/options.h"

#include "common/config/config.h"
#include "common/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DEFAULT_SERVER "http://localhost:8081"

typedef int option_fn(struct options *options, const char *value, struct error *error);

struct option {
    const char *name;  /* with its dashes */
    const char *also;  /* a second name, or NULL */
    const char *value; /* its name in --help; NULL: takes no value */
    const char *help;
    option_fn *fn;              /* NULL: sets one of the following */
    size_t offset;              /* of a member of struct options */
    enum display_format format; /* FORMAT_AUTO: none */
};

static int set_server(struct options *options, const char *value, struct error *error)
{
    return url_parse_servers(value, &options->servers, error);
}

static int set_data_dir(struct options *options, const char *value, struct error *error)
{
    return url_use_socket(value, &options->servers, error);
}

/* The text must not be part of an error message, because it is a secret. */
static int use_token(struct options *options, const char *text, size_t length, struct error *error)
{
    size_t begin;
    if (!text_find_begin(text, length, &begin))
        return error_set(error, -EINVAL, TEXT_IS_UTF16);
    text += begin;
    length -= begin;
    while (length && strchr(" \t\r\n", text[length - 1]))
        length--;
    if (!length || length > REPL_TOKEN_BYTES_MAX || strncmp(text, "conure_", 7) ||
        strcspn(text, " \t\r\n") < length)
        return error_set(error, -EINVAL, "it must contain one token, conure_ID_SECRET");
    memcpy(options->token, text, length);
    options->token[length] = '\0';
    return 0;
}

static int set_token_file(struct options *options, const char *value, struct error *error)
{
    char text[REPL_TOKEN_BYTES_MAX + 64] = ""; /* editors may add spaces and lines */
    FILE *file = fopen(value, "re");
    if (!file)
        return error_set_errno(error, -errno, "cannot read it");
    size_t length = fread(text, 1, sizeof(text) - 1, file);
    (void)fclose(file);
    return use_token(options, text, length, error);
}

static int add_prefix(struct options *options, const char *value, bool may_write,
                      struct error *error)
{
    struct options_rights *rights = &options->rights;
    if (rights->prefixes_count == REPL_PREFIXES_MAX)
        return error_set(error, -EINVAL, "at most %u prefixes are allowed", REPL_PREFIXES_MAX);
    rights->may_write[rights->prefixes_count] = may_write;
    rights->prefixes[rights->prefixes_count++] = value;
    return 0;
}

static int add_read(struct options *options, const char *value, struct error *error)
{
    return add_prefix(options, value, false, error);
}

static int add_write(struct options *options, const char *value, struct error *error)
{
    return add_prefix(options, value, true, error);
}

static int set_all(struct options *options, const char *value, struct error *error)
{
    (void)value;
    options->rights.cluster = options->rights.tokens = true;
    int code = add_prefix(options, "", false, error);
    return code ? code : add_prefix(options, "", true, error);
}

static int set_duration(const char *value, uint64_t ms_min, const char *allowed, uint64_t *ret_ms,
                        struct error *error)
{
    uint64_t ms;
    int code = config_parse_time_ms(value, &ms, error);
    if (!code && (ms < ms_min || ms > REPL_TIMEOUT_MS_MAX))
        code = error_set(error, -EINVAL, "allowed: %s", allowed);
    if (!code)
        *ret_ms = ms;
    return code;
}

static int set_timeout(struct options *options, const char *value, struct error *error)
{
    return set_duration(value, 1, "1ms to 1h", &options->timeout_ms, error);
}

static int set_wait(struct options *options, const char *value, struct error *error)
{
    return set_duration(value, 0, "0s to 1h", &options->wait_ms, error);
}

static int set_limit(struct options *options, const char *value, struct error *error)
{
    return text_read_number(value, strlen(value), &options->limit) && options->limit
               ? 0
               : error_set(error, -EINVAL, "allowed: numbers from 1");
}

/* A member that only gets the value, or true for an option without a value. */
#define SET(member) NULL, offsetof(struct options, member)

static const struct option table[] = {
    {"--server", NULL, "URL[,URL]",
     "endpoints; the shell fails over to the next one\n"
     "                       (default " DEFAULT_SERVER ")",
     set_server},
    {"--data-dir", NULL, "DIR",
     "use the node with this data directory, with all rights; only for root and\n"
     "                       the user of the node",
     set_data_dir},
    {"--token-file", NULL, "FILE", "token for authentication (default: CONURE_TOKEN)",
     set_token_file},
    {"--timeout", NULL, "DURATION",
     "timeout of a command\n"
     "                       (default 10s; for join, remove and transfer 75s)",
     set_timeout},
    {"--cacert", NULL, "FILE",
     "TLS: CAs that verify the nodes\n"
     "                       (default: system CAs)",
     SET(tls.authorities)},
    {"--cert", NULL, "FILE", "mTLS: client certificate", SET(tls.certificate)},
    {"--key", NULL, "FILE", "mTLS: private key of --cert", SET(tls.key)},
    {"--stale", NULL, NULL, "get, scan, log: serializable read from any node; may be stale",
     SET(stale)},
    {"--at", NULL, "MOMENT",
     "get, scan, diff, revert: read what was stored at this revision or time,\n"
     "                       for example '2026-12-01 14:00'",
     SET(at)},
    {"--limit", NULL, "N", "scan, log, locks: list at most N keys, versions or locks", set_limit},
    {"--keys", NULL, NULL, "scan: list keys without values", SET(keys_only)},
    {"--delimiter", NULL, "TEXT",
     "scan: list one level of a tree: instead of the keys in a folder, only\n"
     "                       its name, which ends with TEXT, for example /",
     SET(delimiter)},
    {"--search", NULL, "TEXT",
     "scan, export: only keys that contain TEXT, or whose value does; upper\n"
     "                       and lower case are the same",
     SET(search)},
    {"--wait", NULL, "DURATION",
     "lock: how long to wait for a lock that is held (default: do not\n"
     "                       wait)",
     set_wait},
    {"--json", NULL, NULL, "print results as JSON, one line each", SET(json)},
    {"--raw", NULL, NULL, "print values unchanged and without a newline", .format = FORMAT_RAW},
    {"--hex", NULL, NULL, "print values in hexadecimal", .format = FORMAT_HEX},
    {"--base64", NULL, NULL, "print values in base64", .format = FORMAT_BASE64},
    {"-x", NULL, NULL, "put: read the value from standard input", SET(value_from_stdin)},
    {"--ttl", NULL, "DURATION",
     "put: delete the key after this time, unless it is written again\n"
     "                       lock, elect: if the owner of the lock dies, it is free after this "
     "time\n"
     "                       (default 10s)",
     SET(ttl)},
    {"--client", NULL, "TEXT",
     "lock, elect: name this client for others who look at the lock\n"
     "                       (default: user, host and process; \"\": no text)",
     SET(client)},
    {"--lease", NULL, "ID", "put: attach the key to this lease", SET(lease)},
    {"--prefix", NULL, NULL, "delete, revert: all keys that begin with KEY", SET(prefix)},
    {"--if-absent", NULL, NULL, "import: do not change keys that exist", SET(if_absent)},
    {"--dry-run", NULL, NULL, "import, revert: only show what would change", SET(dry_run)},
    {"--csv", NULL, NULL, "import: the file has two columns, also without the header \"key,value\"",
     SET(csv)},
    {"--read", NULL, "PREFIX", "token create: allow reading the keys that begin with PREFIX",
     add_read},
    {"--write", NULL, "PREFIX", "token create: the same for writing", add_write},
    {"--cluster", NULL, NULL, "token create: allow membership changes and leadership transfer",
     SET(rights.cluster)},
    {"--tokens", NULL, NULL, "token create: allow listing, creating and deleting tokens",
     SET(rights.tokens)},
    {"--all", NULL, NULL, "token create: allow everything", set_all},
    {"-e", "--escapes", NULL, "replace escapes (\\xNN, \\n, ...) in the operands, and in CSV",
     SET(escapes)},
    {"--timing", NULL, NULL, "print how long each command took, on stderr", SET(timing)},
    {"--help", "-h", NULL, "show this help", SET(help)},
    {"--version", NULL, NULL, "show the version", SET(version)},
};

#define OPTIONS_COUNT (sizeof(table) / sizeof(*table))

int options_default(struct options *ret_options, struct error *error)
{
    const char *token = getenv("CONURE_TOKEN");
    struct error reason = {""};
    *ret_options = (struct options){.format = FORMAT_AUTO};
    strcpy(ret_options->servers.urls[0], DEFAULT_SERVER);
    ret_options->servers.count = 1;
    if (token && token[0] && use_token(ret_options, token, strlen(token), &reason))
        return error_set(error, -EINVAL, "CONURE_TOKEN: %s", reason.text);
    return 0;
}

/* Finds the option in a word of the form NAME or NAME=VALUE. */
static const struct option *option_find(const struct word *word, const char **ret_inline_value)
{
    const char *equals = memchr(word->bytes, '=', word->length);
    size_t length = equals ? (size_t)(equals - word->bytes) : word->length;
    *ret_inline_value = equals ? equals + 1 : NULL;
    for (size_t i = 0; i < OPTIONS_COUNT; i++) {
        const struct option *option = &table[i];
        if (!strncmp(option->name, word->bytes, length) && !option->name[length])
            return option;
        if (option->also && !strncmp(option->also, word->bytes, length) && !option->also[length])
            return option;
    }
    return NULL;
}

static int option_fail_unknown(const struct word *word, struct error *error)
{
    const char *names[OPTIONS_COUNT + 1] = {NULL};
    for (size_t i = 0; i < OPTIONS_COUNT; i++)
        names[i] = table[i].name;
    const char *near = config_suggest(word->bytes, names);
    return error_set(error, -EINVAL, "unknown option %.60s: %s%s", word->bytes,
                     near ? "did you mean " : "to use it as a key or value, put -- before it",
                     near ? near : "");
}

static int option_set(const struct option *option, struct options *options, const char *value,
                      struct error *error)
{
    void *member = (char *)options + option->offset;
    if (option->fn)
        return option->fn(options, value, error);
    if (option->format)
        options->format = option->format;
    else if (option->value)
        *(const char **)member = value;
    else
        *(bool *)member = true;
    return 0;
}

/* Applies the option at words[*at] and advances *at past the option and its value. */
static int option_parse(struct options *options, const struct word *words, unsigned count,
                        unsigned *at, struct error *error)
{
    struct error reason = {""};
    const char *value;
    const struct option *option = option_find(&words[*at], &value);
    if (!option)
        return option_fail_unknown(&words[*at], error);
    (*at)++;
    if (!option->value && value)
        return error_set(error, -EINVAL, "%s: takes no value", option->name);
    if (option->value && !value) {
        if (*at == count)
            return error_set(error, -EINVAL, "%s: the value is missing", option->name);
        value = words[(*at)++].bytes;
    }
    if (option_set(option, options, value, &reason))
        return error_set(error, -EINVAL, "%s: invalid value \"%.200s\": %s", option->name, value,
                         reason.text);
    return 0;
}

static bool is_option(const struct word *word)
{
    const char *inline_value;
    if (word->quoted || word->length < 2 || word->bytes[0] != '-')
        return false;
    return word->bytes[1] == '-' || option_find(word, &inline_value);
}

int options_parse(struct options *options, struct word *words, unsigned *count, struct error *error)
{
    unsigned kept = 0, at = 0;
    bool ended = false;
    while (at < *count) {
        if (!ended && !words[at].quoted && word_is(&words[at], "--")) {
            ended = true;
            at++;
        } else if (!ended && is_option(&words[at])) {
            int code = option_parse(options, words, *count, &at, error);
            if (code)
                return code;
        } else {
            words[kept++] = words[at++];
        }
    }
    *count = kept;
    return 0;
}

void options_print_help(void)
{
    for (size_t i = 0; i < OPTIONS_COUNT; i++) {
        char left[64];
        const struct option *option = &table[i];
        snprintf(left, sizeof(left), "%s%s%s%s%s", option->name, option->also ? ", " : "",
                 option->also ? option->also : "", option->value ? " " : "",
                 option->value ? option->value : "");
        printf("  %-20s %s\n", left, option->help);
    }
}
