#include "common/config/usage.h"

#include "common/config/value.h"

#include <stdio.h>
#include <string.h>

constexpr size_t NARROW_COLUMNS = 60; /* with fewer, a description begins below its name */
constexpr size_t NARROW_INDENT = 6;
constexpr int FLAG_COLUMNS = 20; /* of the first column of a table */
constexpr int SETTING_COLUMNS = 22;

static const char settings_sources[] =
    "A node reads its settings from the YAML file that --config or CONURE_CONFIG names. The "
    "installed service uses /etc/conuredb/conuredb.yaml. Each setting is also a flag and an "
    "environment variable: for example, you can set node_id with --node-id or CONURE_NODE_ID. "
    "Flags override the environment, which overrides the file. An empty variable is ignored, "
    "except that it empties a list such as \"seeds\". An unknown setting or an invalid value is "
    "an error.";

static const char settings_values[] =
    "A duration uses the units ms, s, m, h or d, as in \"1h30m\". A size is a number of bytes, "
    "KiB, MiB or GiB. In a flag or a variable, a list has commas between its items.\n\n"
    "An address has the form \"host:port\", with brackets around an IPv6 address. If you omit "
    "the host, as in \":8081\", the node listens on all IPv4 and IPv6 addresses. In node_id, "
    "addresses and http_hosts, {hostname} stands for the host name up to its first dot.\n\n"
    "A relative path refers to the working directory. In the file, a path may instead begin with "
    "{config_dir}, the directory of the file, or with {state_dir}. That is /var/lib/conuredb for "
    "a file in /etc/conuredb, and otherwise {config_dir}/data. YAML needs quotes around a value "
    "with braces or brackets:\n\n"
    "    node_id: \"{hostname}\"\n"
    "    data_dir: \"{state_dir}\"\n"
    "    raft_addr: \"[fd00::1]:7001\"\n"
    "    cluster_key_file: \"{config_dir}/secrets/cluster.key\"\n"
    "    seeds: [http://node1:8081, http://node2:8081, http://node3:8081]";

/* Appends the line that begins at `text`, and returns the next one. */
static const char *wrap_line(const char *text, size_t width, struct buffer *into)
{
    size_t column = 0, indent = strspn(text, " ");
    while (*text && *text != '\n') {
        size_t gap = strspn(text, " ");
        bool has_tab = text[gap] == '\t', is_below = has_tab && width < NARROW_COLUMNS;
        text += gap + has_tab;
        size_t length = strcspn(text, " \t\n");
        if (has_tab)
            indent = is_below ? NARROW_INDENT : column + gap;
        if (is_below || (column && column + gap + length > width)) {
            buffer_printf(into, "\n");
            column = 0;
            gap = indent;
        }
        gap = gap + length > width ? 0 : gap;
        buffer_printf(into, "%*s%.*s", (int)gap, "", (int)length, text);
        column += gap + length;
        text += length;
    }
    buffer_printf(into, "\n");
    return text + (*text == '\n');
}

void usage_wrap(const char *text, size_t width, struct buffer *into)
{
    while (*text)
        text = wrap_line(text, width, into);
}

int usage_print(const char *text)
{
    struct buffer wrapped = {};
    usage_wrap(text, USAGE_COLUMNS, &wrapped);
    bool is_written =
        fwrite(wrapped.bytes, 1, wrapped.length, stdout) == wrapped.length && !fflush(stdout);
    buffer_free(&wrapped);
    return is_written ? EXIT_CODE_OK : EXIT_CODE_FAILURE;
}

static int print_and_free(struct buffer *text)
{
    buffer_append(text, "", 1);
    int exit_code = usage_print((const char *)text->bytes);
    buffer_free(text);
    return exit_code;
}

/* Ends the row of a setting: its meaning, its default, and the range of a number. */
static void append_meaning(const struct config_key *key, struct buffer *into)
{
    const char *fallback = key->fallback ? key->fallback : key->derived;
    buffer_printf(into, "%s (default %s", key->help, fallback ? fallback : "none");
    if (key->max) {
        buffer_printf(into, "; allowed ");
        config_append_range(key, into);
    }
    buffer_printf(into, ")\n");
}

/* Begins the row of a flag. */
static void append_flag(const char *name, const char *value, struct buffer *into)
{
    char left[64];
    (void)snprintf(left, sizeof(left), "--%s %s", name, value ? value : "");
    buffer_printf(into, "  %-*s  \t", FLAG_COLUMNS, left);
}

static const char *kind_word(enum config_kind kind)
{
    static const char *const words[] = {
        [KIND_NAME] = "NAME",    [KIND_PATH] = "DIR",          [KIND_ADDRESS] = "ADDR",
        [KIND_BOOL] = nullptr,   [KIND_DURATION] = "DURATION", [KIND_SIZE] = "SIZE",
        [KIND_FILE] = "FILE",    [KIND_MODE] = "MODE",         [KIND_AUDIT] = "WHAT",
        [KIND_URLS] = "URL,URL", [KIND_HOSTS] = "NAME,NAME",   [KIND_FOLDER] = "DIR",
        [KIND_COUNT] = "COUNT",  [KIND_QUORUM] = "WHO"};
    return words[kind];
}

int usage_print_program(const struct config_program *program)
{
    struct buffer text = {};
    const char *const *names = config_key_names('-');
    const char *operands = program->operands ? program->operands : "";
    buffer_printf(&text, "usage: %s [flags]%s%s\n%s\n\nflags:\n", program->name,
                  operands[0] ? " " : "", operands, program->purpose);
    for (const struct config_flag *flag = program->flags; flag && flag->name; flag++) {
        if (!flag->help)
            continue;
        append_flag(flag->name, flag->value, &text);
        buffer_printf(&text, "%s\n", flag->help);
    }
    append_flag("config", "FILE", &text);
    buffer_printf(&text, "the YAML file with the node's settings\n");
    for (size_t i = 0; names[i]; i++) {
        if (program->shown_settings && !strstr(program->shown_settings, names[i]))
            continue;
        append_flag(names[i], kind_word(config_keys[i].kind), &text);
        append_meaning(&config_keys[i], &text);
    }
    append_flag("help", nullptr, &text);
    buffer_printf(&text, "show this help\n");
    append_flag("version", nullptr, &text);
    buffer_printf(&text, "show the version\n\nEach setting is also a flag, and a variable such as "
                         "CONURE_SEEDS. \"conure-launch help settings\" lists the settings.\n");
    return print_and_free(&text);
}

static void append_restarts(struct buffer *into)
{
    buffer_printf(into, "\"conure-launch reload\" applies a change to any setting except these, "
                        "which need a restart of the node:");
    const char *separator = " ";
    for (const struct config_key *key = config_keys; key->name; key++) {
        if (key->scope != SCOPE_NODE)
            continue;
        buffer_printf(into, "%s\"%s\"", separator, key->name);
        separator = ", ";
    }
    buffer_printf(into, ". A restart is also needed if you change raft_addr without having set "
                        "raft_advertise_addr, or if \"seeds\" was empty or becomes empty.\n");
}

int usage_print_settings(void)
{
    struct buffer text = {};
    buffer_printf(&text, "%s\n\n", settings_sources);
    append_restarts(&text);
    buffer_printf(&text, "\n%s\n", settings_values);
    for (const struct config_key *key = config_keys; key->name; key++) {
        if (key->subject)
            buffer_printf(&text, "\n%s:\n", key->subject);
        buffer_printf(&text, "  %-*s  \t", SETTING_COLUMNS, key->name);
        append_meaning(key, &text);
    }
    return print_and_free(&text);
}
