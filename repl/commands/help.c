#include "repl/commands/help.h"

#include "common/config/usage.h"
#include "repl/commands/help_texts.h"

#include <stdio.h>
#include <string.h>

#define TEXT_COLUMN 23

/* What an option means for these commands, where the text in the table of options is too general. */
static const struct meaning {
    const char *option, *commands, *help;
} meanings[] = {
    {"--at", "get scan du export pull", "read the data as it was at " OPTIONS_MOMENT},
    {"--at", "watch", "start with past changes, from " OPTIONS_MOMENT},
    {"--at", "diff", "compare the current value with the value at " OPTIONS_MOMENT},
    {"--at", "revert", "restore the state at " OPTIONS_MOMENT},
    {"--since", "log", "with --prefix or --glob: list the changes since " OPTIONS_MOMENT},
    {"--limit", "du", "show the N largest folders (default 20)"},
    {"--limit", "log", "list only the newest N changes"},
    {"--delimiter", "du", "the separator that ends a folder's name (default: a slash or a colon)"},
    {"--authors", "log", "show who made each change (the default on a terminal)"},
    {"--stale", "backup", "if no server has a quorum, save the data of the most up-to-date one"},
    {"--ttl", "token", "let a new token expire after this time (default: never)"},
    {"--prefix", "get", "list the keys that begin with KEY, as \"scan\" does"},
    {"--ttl", "put",
     "delete the key after this time, unless it is written again or renewed (default: never)"},
    {"--ttl", "increment",
     "if the key is new, delete it after this time; an existing key keeps its expiry"},
    {"--ttl", "lock elect",
     "if this client dies, the lock is released after this time (default 10s)"},
    {"--prefix", "scan watch du export locks", "optional, because the operand is always a prefix"},
    {"--prefix", "import", "store the keys in a folder, as in \"--prefix app/\""},
    {"--author", "revert",
     "restore only keys whose last change was made by this client, such as token:alice; "
     "implies --glob"},
    {"--deleted", "log", "list only deletions; implies --glob"},
    {"--deleted", "revert",
     "restore only keys that existed at the --at moment and no longer exist; implies --glob"},
    {"--if-absent", "put", "write only if the key does not exist; otherwise exit with 4"},
    {"--yes", "token",
     "delete the token named \"salvage\" without asking, even if clients then have full "
     "access without a token"},
    {"--yes", "import",
     "go on after a warning, for example that something in the file cannot be kept"},
    {"--yes", "finish-upgrade", "go on even if all members run an older release than the shell"},
    {"--raw", "scan watch log revert", "print values unchanged, without escaping any bytes"},
    {"--keys", "copy move import push revert", "list every changed key, even if the plan is long"},
    {"--delete", "import", "also delete the keys under --prefix or --only that the file lacks"},
    {"--delete", "push", "also delete the keys under PREFIX for which DIR contains no file"},
    {"--delete", "pull",
     "also delete all other files in DIR, except links and folders such as .git"},
    {"--exclude", "env", "leave out the keys whose path below PREFIX matches a pattern"},
    {"--watch", "env", "restart the program when its variables change"},
};

static const char option_values[] =
    "Options may precede or follow a command. A DURATION is a number with the unit ms, s, m, h "
    "or d, and a number alone means seconds. A MOMENT is a revision, a time, or an age: \"--at "
    "10m\" means ten minutes ago. A time is in this machine's time zone, unless it ends with Z "
    "or an offset such as +01:00.\n\n"
    "A URL without a scheme, such as 10.0.0.1:8081, means HTTPS if it belongs to another machine "
    "and the shell has a token, --cacert or --cert. Otherwise, it means HTTP.";

static const struct variable {
    const char *name, *help;
} variables[] = {
    {"CONURE_SETTINGS", "the default for --settings"},
    {"CONURE_SERVERS", "the default for --server"},
    {"CONURE_SERVER", "the same; if both are set, CONURE_SERVERS must include these servers"},
    {"CONURE_TOKEN", "the access token, unless --token-file is given"},
    {"CONURE_CACERT", "the default for --cacert"},
    {"CONURE_CLIENT_CERT", "the default for --cert"},
    {"CONURE_CLIENT_KEY", "the default for --key"},
    {"XDG_CONFIG_HOME", "the directory of \"conure/shell.yaml\" (default ~/.config)"},
    {"XDG_STATE_HOME", "the directory for the history of the prompt (default ~/.local/state)"},
    {"TMPDIR", "the directory in which a large plan is sorted (default /tmp)"},
    {"NO_COLOR", "if set to any text, errors are not shown in red"},
    {"CONURE_FENCE", "set by \"lock\" and \"elect\" for their program: a fencing token, which "
                     "increases with each owner"},
    {"CONURE_NEW", "set by \"pull\" for its --check command: the folder with the new files"},
};

struct buffer *help_wrap(struct buffer *text)
{
    struct buffer wrapped = {0};
    size_t width = display_of_process().out_is_terminal ? display_size().columns : USAGE_COLUMNS;
    buffer_append(text, "", 1);
    usage_wrap((const char *)text->bytes, width, &wrapped);
    buffer_free(text);
    *text = wrapped;
    return text;
}

void help_append_variables(struct buffer *into)
{
    for (size_t i = 0; i < sizeof(variables) / sizeof(*variables); i++)
        buffer_printf(into, "  %-*s\t%s\n", TEXT_COLUMN - 2, variables[i].name, variables[i].help);
}

void help_append_usage(const struct command *command, struct buffer *into)
{
    size_t name_bytes = strlen(command->name);
    int usage_width = name_bytes > 8 ? 28 - (int)name_bytes : 20;
    buffer_printf(into, "  %-8s %-*s  \t%s\n", command->name, usage_width, command->usage,
                  command->help);
}

static void append_option(const struct option_row *option, const char *text, struct buffer *into)
{
    char names[64];
    snprintf(names, sizeof(names), "%s%s%s %s", option->name, option->also ? ", " : "",
             option->also ? option->also : "", option->value ? option->value : "");
    buffer_printf(into, "  %-*s  \t%s\n", TEXT_COLUMN - 4, names, text);
}

static const char *describe(const struct option_row *option, const struct command *command)
{
    for (size_t i = 0; i < sizeof(meanings) / sizeof(*meanings); i++)
        if (!strcmp(option->name, meanings[i].option) &&
            word_is_listed(command->name, meanings[i].commands))
            return meanings[i].help;
    return option->help;
}

void help_append_command(const struct command *command, struct buffer *into)
{
    help_append_usage(command, into);
    if (help_texts_of_command(command->name))
        buffer_printf(into, "\n%s\n", help_texts_of_command(command->name));
    if (command->options[0])
        buffer_printf(into, "\noptions:\n");
    for (unsigned i = 0; options_row(i); i++)
        if (word_is_listed(options_row(i)->name, command->options))
            append_option(options_row(i), describe(options_row(i), command), into);
    buffer_printf(
        into, "\n\"help options\" also shows the options for every command, such as --server.\n");
}

void help_append_users(const struct option_row *option, struct buffer *into)
{
    size_t begin = into->length;
    for (unsigned i = 0; command_row(i); i++)
        if (word_is_listed(option->name, command_row(i)->options))
            buffer_printf(into, "%s%s", into->length > begin ? ", " : "", command_row(i)->name);
}

void help_append_subjects(struct buffer *into)
{
    for (unsigned i = 0; command_row(i); i++) {
        const struct command *command = command_row(i), *next = command_row(i + 1);
        if (command->subject)
            buffer_printf(into, "  %-*s\t", TEXT_COLUMN - 2, command->subject);
        buffer_printf(into, "%s%s", command->name, next && !next->subject ? ", " : "\n");
    }
}

void help_append_overview(struct buffer *into)
{
    for (unsigned i = 0; command_row(i); i++)
        if (word_is_listed(command_row(i)->name, "put get delete scan"))
            help_append_usage(command_row(i), into);
    buffer_printf(into, "\nall commands:\n");
    help_append_subjects(into);
    buffer_printf(into, "\n");
    help_append_topics(into);
}

void help_append_topics(struct buffer *into)
{
    buffer_printf(into, "more help:\n"
                        "  help COMMAND         \twhat a command does, and its options\n"
                        "  help commands        \tone line for each command\n"
                        "  help TOPIC           \toptions, variables, settings, scripts, "
                        "exit-codes, quoting or plans\n");
}

void help_append_options(const char *names, struct buffer *into)
{
    for (unsigned i = 0; options_row(i); i++)
        if (word_is_listed(options_row(i)->name, names))
            append_option(options_row(i), options_row(i)->help, into);
}

void help_append_all_options(struct buffer *into)
{
    buffer_printf(into, "%s\n\noptions of all commands:\n", option_values);
    for (unsigned i = 0; options_row(i); i++)
        if (options_row(i)->scope != OPTION_OF_COMMANDS)
            append_option(options_row(i), options_row(i)->help, into);
    buffer_printf(into, "\noptions of some commands:\n");
    for (unsigned i = 0; options_row(i); i++) {
        if (options_row(i)->scope != OPTION_OF_COMMANDS)
            continue;
        struct buffer text = {};
        help_append_users(options_row(i), &text);
        buffer_printf(&text, ": %s", options_row(i)->help);
        buffer_append(&text, "", 1);
        append_option(options_row(i), (const char *)text.bytes, into);
        buffer_free(&text);
    }
}
