#include "repl/commands/command.h"

#include "common/clock.h"
#include "common/config/config.h"
#include "common/progress.h"
#include "repl/client/request.h"
#include "repl/commands/functions.h"
#include "repl/commands/help.h"
#include "repl/commands/help_texts.h"
#include "repl/commands/misuse.h"

#include <stdio.h>
#include <string.h>

static int command_help(const struct invocation *invocation);

static int command_exit(const struct invocation *invocation)
{
    invocation->session->exit_requested = true;
    return EXIT_CODE_OK;
}

#define FORMATS "--json --raw --hex --base64"
#define PLANS "--dry-run --exit-code --diff --no-diff --keys "

static const struct command table[] = {
    {"put", "KEY VALUE | KEY -x", "store a value",
     "-x --ttl --lease --if-absent --if-exists --if-revision --json", 1, 2, command_put, true, true,
     .subject = "keys"},
    {"get", "KEY", "print the value of a key", "--at --stale --prefix " FORMATS, 1, 1, command_get,
     true},
    {"delete", "KEY [--prefix]", "delete a key, or all keys with a prefix",
     "--prefix --if-exists --if-revision --dry-run --yes --json", 1, 1, command_delete, true, true},
    {"increment", "KEY [AMOUNT]", "add to the integer in a key, and print it", "--ttl --json", 1, 2,
     command_increment, true, true},
    {"ttl", "KEY", "print the seconds until a key expires", "--json", 1, 1, command_ttl, true},
    {"renew", "KEY", "restart the TTL of a key without writing it", "--json", 1, 1, command_renew,
     true, true},
    {"copy", "FROM TO", "copy a key, or all keys with a prefix",
     "--prefix --overwrite " PLANS "--json", 2, 2, command_copy, true, true},
    {"move", "FROM TO", "rename a key, or all keys with a prefix",
     "--prefix --overwrite " PLANS "--json", 2, 2, command_move, true, true},
    {"scan", "[PREFIX]", "list the keys that begin with PREFIX",
     "--at --stale --limit --keys --delimiter --search --prefix " FORMATS, 0, 1, command_scan,
     true},
    {"watch", "[PREFIX]", "show each change to the keys with a prefix",
     "--at --authors --prefix " FORMATS, 0, 1, command_watch, true},
    {"du", "[PREFIX]", "show which folders use the most space",
     "--at --since --depth --limit --delimiter --stale --prefix --json", 0, 1, command_du, true},
    {"export", "[PREFIX]", "print keys and values as JSON lines",
     "--at --stale --keys --search --prefix --json", 0, 1, command_export, true,
     .subject = "files"},
    {"import", "[FILE]", "store the keys of a file, export or backup",
     "--format --encoding --document --only --prefix --delete --if-absent --assume-ttl " PLANS
     "--yes --csv --json",
     0, 1, command_import, false, true},
    {"push", "DIR PREFIX", "store the files of a folder as keys",
     "--delete --exclude " PLANS "--yes --json", 2, 2, command_push, true, true},
    {"pull", "PREFIX DIR [-- COMMAND ...]", "write keys as files, and then run a command",
     "--watch --delete --allow-empty --at --check --command-timeout --retries --json", 2,
     REPL_WORDS_MAX, command_pull, true},
    {"env", "PREFIX -- COMMAND ...", "run a program with keys as environment variables",
     "--watch --allow --exclude --allow-empty --require-keys", 2, REPL_WORDS_MAX, command_env,
     true},
    {"log", "KEY", "list the changes to a key, and their authors",
     "--stale --limit --authors --prefix --glob --deleted --author --since " FORMATS, 0, 1,
     command_log, true, .subject = "history"},
    {"diff", "KEY [OLD [NEW]]", "compare two revisions of a key", "--at --json", 1, 3, command_diff,
     true},
    {"revert", "KEY [REVISION]", "restore the earlier state of one or many keys",
     "--at --prefix --glob --deleted --author --revisions --assume-ttl " PLANS "--yes " FORMATS, 1,
     REPL_WORDS_MAX, command_revert, true, true},
    {"erase-history", "REVISION", "erase old values from the history", "--yes --json", 1, 1,
     command_erase_history, false, true},
    {"lease", "ACTION [TTL|ID]", "manage leases, which make keys expire together", "--limit --json",
     1, 2, command_lease, false, true, "create list renew show delete",
     .subject = "leases and locks"},
    {"lock", "NAME -- COMMAND ...", "run a program while holding a lock",
     "--ttl --wait --hold --conflict-exit-code --client", 2, REPL_WORDS_MAX, command_lock, false,
     true},
    {"locks", "[PREFIX]", "list locks, their owners and waiting clients", "--limit --prefix --json",
     0, 1, command_locks, false},
    {"elect", "NAME -- COMMAND ...", "run a program on only one of several machines",
     "--ttl --client", 2, REPL_WORDS_MAX, command_elect, false, true},
    {"token", "ACTION [ID]", "manage access tokens",
     "--read --write --cluster --tokens --all --ttl --yes --json", 1, 2, command_token, false, true,
     "create change list delete", .subject = "administration"},
    {"backup", "FILE", "save a snapshot of the cluster", "--stale --json", 1, 1, command_backup,
     false},
    {"scrub", "", "check the nodes' data on disk for damage", "--json", 0, 0, command_scrub, false},
    {"status", "", "show the status of a node", "--json", 0, 0, command_status, false,
     .subject = "cluster"},
    {"members", "", "list the members and their replication lag", "--json", 0, 0, command_members,
     false},
    {"wait", "[N]", "wait until the cluster is healthy", "--json", 0, 1, command_wait, false},
    {"top", "", "show the load and the state of all nodes", "", 0, 0, command_top, false},
    {"join", "ID ADDR", "add a node to the cluster", "--json", 2, 2, command_change, false, true},
    {"remove", "ID", "remove a node from the cluster", "--json", 1, 1, command_change, false, true},
    {"transfer", "[ID]", "transfer leadership to another node", "--json", 0, 1, command_change,
     false, true},
    {"reset-clock", "", "make timestamps follow the nodes' clocks again", "--json", 0, 0,
     command_change, false, true},
    {"finish-upgrade", "", "enable all features of this release", "--yes --json", 0, 0,
     command_change, false, true},
    {"help", "[COMMAND|TOPIC]", "explain a command or a topic", "", 0, 1, command_help, false,
     .actions = "commands options variables settings scripts exit-codes quoting plans",
     .subject = "shell"},
    {"exit", "", "leave the shell", "", 0, 0, command_exit, false},
};

#define COMMANDS_COUNT (sizeof(table) / sizeof(*table))

const struct command *command_row(unsigned index)
{
    return index < COMMANDS_COUNT ? &table[index] : NULL;
}

bool command_accepts(const struct command *command, const struct option_row *option)
{
    return option->scope != OPTION_OF_COMMANDS || word_is_listed(option->name, command->options);
}

static const char *const *command_names(void)
{
    static const char *names[COMMANDS_COUNT + 1];
    for (size_t i = 0; i < COMMANDS_COUNT; i++)
        names[i] = table[i].name;
    return names;
}

#define REVERTS "\"revert\" restores keys from the history"
#define CHECKS_HEALTH "use \"status\" for one node, and \"members\" or \"wait\" for the cluster"

/* Commands of Redis, etcdctl and Consul. Those with an equivalent here are aliases; for the others,
 * an error with `advice` says what to type. */
static const struct alias {
    const char *name, *command, *advice;
} aliases[] = {
    {"set", "put", NULL},
    {"del", "delete", NULL},
    {"incr", "increment", nullptr},
    {"incrby", "increment", nullptr},
    {"ls", "scan", NULL},
    {"list", "scan", NULL},
    {"info", "status", NULL},
    {"quit", "exit", NULL},
    {"rm", NULL, "\"delete KEY\" removes a key, \"remove ID\" removes a node"},
    {"keys", NULL, "\"scan PREFIX --keys\" lists the keys that begin with PREFIX"},
    {"exists", NULL, "\"get KEY\" exits with code 3 if the key does not exist"},
    {"decr", nullptr, "use \"increment KEY -1\""},
    {"expire", nullptr,
     "\"put KEY VALUE --ttl DURATION\" sets a TTL, and \"renew KEY\" restarts it"},
    {"kv", NULL, "type the command without kv, for example \"get KEY\""},
    {"member", NULL, "use \"members\", \"join ID ADDR\" or \"remove ID\""},
    {"undo", NULL, "\"log --prefix\" shows recent changes, and \"revert\" undoes them"},
    {"undelete", NULL, "\"revert PATTERN --deleted --at MOMENT\" restores deleted keys"},
    {"restore", NULL, REVERTS ", and \"conure-launch restore\" a cluster from a backup"},
    {"recover", NULL, REVERTS ", and \"conure-launch recover\" a cluster that lost its quorum"},
    {"rollback", NULL, REVERTS},
    {"snapshot", NULL, "\"backup FILE\" saves one, and \"conure-launch restore\" restores it"},
    {"doctor", NULL, "run \"conure-launch doctor\" on the machine of a node"},
    {"endpoint", NULL, CHECKS_HEALTH},
    {"health", NULL, CHECKS_HEALTH},
    {"txn", NULL, "use the HTTP API: POST /txn"},
};

#define ALIASES_COUNT (sizeof(aliases) / sizeof(*aliases))

static const struct alias *alias_find(const struct word *name)
{
    for (size_t i = 0; i < ALIASES_COUNT; i++)
        if (word_is(name, aliases[i].name))
            return &aliases[i];
    return NULL;
}

const struct command *command_find(const struct word *typed)
{
    const struct alias *alias = alias_find(typed);
    struct word name = *typed;
    if (alias && alias->command)
        name = (struct word){.bytes = alias->command, .length = strlen(alias->command)};
    for (size_t i = 0; i < COMMANDS_COUNT; i++)
        if (word_is(&name, table[i].name))
            return &table[i];
    return NULL;
}

static int fail_unknown(const struct invocation *invocation, const struct word *name)
{
    const char *near = config_suggest(name->bytes, command_names());
    const struct alias *alias = alias_find(name);
    if (alias)
        return session_fail(invocation->session, NULL, EXIT_CODE_USAGE,
                            "there is no command \"%s\": %s", alias->name, alias->advice);
    return session_fail(
        invocation->session, NULL, EXIT_CODE_USAGE, "unknown command \"%.60s\"%s%s%s", name->bytes,
        near ? ": did you mean " : "", near ? near : "", near ? "?" : " (see help)");
}

static void command_append_help(struct buffer *into)
{
    for (size_t i = 0; i < COMMANDS_COUNT; i++) {
        if (table[i].subject)
            buffer_printf(into, "%s:\n", table[i].subject);
        help_append_usage(&table[i], into);
    }
    buffer_printf(into, "\n");
    help_append_topics(into);
    buffer_printf(into, "\nAliases:");
    for (size_t i = 0; i < ALIASES_COUNT; i++)
        if (aliases[i].command)
            buffer_printf(into, "%s %s (%s)", i ? "," : "", aliases[i].name, aliases[i].command);
    buffer_printf(into, ".\n");
}

static int command_help(const struct invocation *invocation)
{
    struct buffer text = {0};
    const struct word *topic = &invocation->words[1];
    if (invocation->words_count == 1 && invocation->session->display.out_is_terminal)
        help_append_overview(&text);
    else if (invocation->words_count == 1 || word_is(topic, "commands"))
        command_append_help(&text);
    else if (word_is(topic, "options"))
        help_append_all_options(&text);
    else if (word_is(topic, "variables"))
        help_append_variables(&text);
    else if (help_texts_of_topic(topic))
        buffer_printf(&text, "%s\n", help_texts_of_topic(topic));
    else if (command_find(topic))
        help_append_command(command_find(topic), &text);
    else
        return fail_unknown(invocation, topic);
    return print_result(invocation, help_wrap(&text));
}

static int run_timed(const struct command *command, const struct invocation *invocation)
{
    uint64_t began_us = clock_monotonic_us();
    /* With --watch, a command waits anyway, and reports that at once. */
    invocation->session->client.awaits_start =
        invocation->options->timeout_ms && !invocation->options->watch;
    int exit_code = command->fn(invocation);
    progress_end();
    if (invocation->options->timing) {
        (void)fflush(stdout);
        fprintf(stderr, "%.3f ms\n", (double)(clock_monotonic_us() - began_us) / 1000);
    }
    return exit_code;
}

/* For a session, and for commands that last or concern the cluster, a further round trip does not matter. */
static int compare_clusters(const struct command *command, const struct invocation *invocation)
{
    static const char names[] =
        "watch lock elect import export backup status members wait join remove transfer";
    const struct options *options = invocation->options;
    struct session *session = invocation->session;
    struct client *client = &session->client;
    struct error error = {""};
    bool begins_session = (session->stdin_is_commands || session->line_number) &&
                          !session->is_compared && command->fn != command_help &&
                          command->fn != command_exit;
    if (options->servers.count < 2 ||
        !(begins_session || options->watch || word_is_listed(command->name, names)))
        return EXIT_CODE_OK;
    session->is_compared = true;
    if (!clusters_check(&client->clusters, client->exchange, &options->servers, options->token,
                        REPL_SERVERS_MAX, &error))
        return FAIL(invocation, EXIT_CODE_FAILURE, "%s", error.text);
    if (client->clusters.has_stray) /* it refuses keys, but would list its own members */
        strcpy(client->preferred, client->clusters.seen.urls[0]);
    return EXIT_CODE_OK;
}

int command_run(const struct invocation *invocation)
{
    const struct command *command = command_find(&invocation->words[0]);
    unsigned operands = invocation->words_count - 1;
    if (!command)
        return fail_unknown(invocation, &invocation->words[0]);
    if (invocation->options->help) {
        struct buffer text = {0};
        help_append_command(command, &text);
        return print_result(invocation, help_wrap(&text));
    }
    if (operands < command->operands_min || operands > command->operands_max)
        return session_fail(
            invocation->session, NULL, EXIT_CODE_USAGE, "usage: %s%s%s%s", command->name,
            command->usage[0] ? " " : "", command->usage,
            operands > command->operands_max && command->operands_max ? WORD_QUOTES_HINT : "");
    if (command->fn == command_get && options_contain(invocation->options->typed, "--prefix"))
        command = command_find(&(struct word){.bytes = "scan", .length = 4});
    int exit_code = misuse_check(command, invocation);
    if (!exit_code)
        exit_code = compare_clusters(command, invocation);
    return exit_code ? exit_code : run_timed(command, invocation);
}

static int run_words(struct session *session)
{
    struct options options = session->options;
    struct error error = {""};
    struct word *words = session->words.words;
    unsigned count = session->words.count;
    if (options_parse(&options, words, &count, &error))
        return session_fail(session, NULL, EXIT_CODE_USAGE, "%s", error.text);
    if (count == 0)
        return EXIT_CODE_OK;
    for (unsigned i = 0; i < count; i++)
        if (words[i].is_damaged_json)
            return session_fail(session, nullptr, EXIT_CODE_USAGE,
                                "the operand that begins with %c is not valid JSON, and would lose "
                                "its quotes: correct it, or put it in '...' to keep it as it is",
                                words[i].bytes[0]);
    struct invocation invocation = {
        .session = session, .options = &options, .words = words, .words_count = count};
    return command_run(&invocation);
}

int command_run_line(struct session *session, const char *line, size_t length)
{
    struct error error = {""};
    int exit_code;
    size_t start = 0;
    while (start < length && (line[start] == ' ' || line[start] == '\t'))
        start++;
    if (start < length && line[start] == '#')
        return EXIT_CODE_OK;
    if (word_split(&session->words, line, length, &error))
        exit_code = session_fail(session, NULL, EXIT_CODE_USAGE, "%s", error.text);
    else
        exit_code = run_words(session);
    if (exit_code)
        session->exit_code = exit_code;
    return exit_code;
}
