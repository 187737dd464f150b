#include "repl/commands/misuse.h"

#include "repl/commands/help.h"

#include <string.h>

#define FORMATS "--raw --hex --base64"
#define RIGHTS "--read --write --cluster --tokens --all"

/* Release 0.3 accepted each of these options with each of these commands, unless limits_change. Its
 * scripts must keep working, so these pairs only cause a warning. The lists never grow. */
static const char tolerant_commands[] =
    "put get delete scan export import watch log diff revert lease lock locks elect token backup "
    "status members top join remove transfer finish-upgrade help exit";
static const char tolerated_options[] =
    "--stale --at --limit --keys --delimiter --search --wait --json -x --ttl --client --lease "
    "--prefix --if-absent --dry-run --csv --cacert --cert --key --version " FORMATS " " RIGHTS;

/* What to do instead. For other pairs, the message names the commands that accept the option. */
static const struct hint {
    const char *commands, *options, *advice;
} hints[] = {
    {"export", "--limit --delimiter", "use \"scan PREFIX --json\""},
    {"watch", "--limit --delimiter --search --keys", "filter its output, or use \"scan PREFIX\""},
    {"log", "--at", "use \"get KEY --at MOMENT\", or \"log PREFIX --prefix --since MOMENT\""},
    {"diff", "--prefix", "use \"log PREFIX --prefix\""},
    {"log revert", "--delete", "did you mean --deleted?"},
    {"revert", "--authors", "did you mean --author NAME?"},
    {"revert", "--since", "name the moment with --at"},
    {"backup", "--at --prefix --search", "use \"export PREFIX\""},
    {"delete scan export watch", "--lease", "use \"lease show ID\" or \"lease delete ID\""},
    {"revert", "--ttl --lease", "a restored key does not expire, so use \"put\""},
    {"token", "--ttl --lease", "a token is valid until \"token delete ID\""},
    {"elect", "--wait", "use \"lock NAME --wait DURATION\""},
};

static const struct hint *find_hint(const struct command *command, const char *option)
{
    for (size_t i = 0; i < sizeof(hints) / sizeof(*hints); i++)
        if (word_is_listed(command->name, hints[i].commands) &&
            word_is_listed(option, hints[i].options))
            return &hints[i];
    return NULL;
}

/* True if the command would change more than was asked for by ignoring the option. */
static bool limits_change(const struct command *command, const struct options *options,
                          const char *option)
{
    return command->changes &&
           (word_is_listed(option, "--dry-run --if-absent --if-exists --if-revision --delimiter "
                                   "--search --deleted --author") ||
            ((options->prefix || options_have_patterns(options)) && !strcmp(option, "--limit")) ||
            (!strcmp(command->name, "import") && word_is_listed(option, "--ttl --lease")));
}

/* Why an option that the command accepts has no effect this time, or NULL. */
static const char *find_obstacle(const struct command *command, const struct invocation *invocation,
                                 const struct option_row *option)
{
    const struct options *options = invocation->options;
    if (option->scope == OPTION_AT_START && invocation->session->stdin_is_commands)
        return "it works only on the command line";
    if (option->format && (options->json || options->format != option->format))
        return "another option sets the format";
    if (option->format && !strcmp(command->name, "revert") && !options->prefix &&
        !options_have_patterns(options))
        return "it needs --prefix";
    if (!strcmp(option->name, "--prefix") && !strcmp(command->name, "import"))
        return "it needs a value, such as app/";
    if (word_is_listed(option->name, RIGHTS) && !word_is(&invocation->words[1], "create"))
        return "it is for token create";
    if (!strcmp(option->name, "--limit") && !strcmp(command->name, "lease") &&
        !word_is(&invocation->words[1], "list"))
        return "it is for lease list";
    if (word_is_listed(option->name, "--command-timeout --retries") && !options->check &&
        invocation->words_count == 3)
        return "there is no command and no --check";
    if (!strcmp(option->name, "--at") && word_is_listed(command->name, "diff revert") &&
        invocation->words_count > 2 && !options_have_patterns(options) &&
        (!command->changes || options->prefix))
        return "an operand names the revision";
    return NULL;
}

/* Prints an error or a warning about an option that the command does not accept. */
static int report(const struct command *command, const struct invocation *invocation,
                  const struct option_row *option, int exit_code)
{
    const struct hint *hint = find_hint(command, option->name);
    struct buffer advice = {0};
    if (hint) {
        buffer_printf(&advice, "%s", hint->advice);
    } else {
        buffer_printf(&advice, "it is for ");
        help_append_users(option, &advice);
    }
    (void)FAIL(invocation, exit_code,
               exit_code ? "%s is not possible with this command%s: %.*s"
                         : "warning: %s is ignored%s: %.*s",
               option->name, exit_code && command->changes ? "; nothing was changed" : "",
               (int)advice.length, (const char *)advice.bytes);
    buffer_free(&advice);
    return exit_code;
}

static bool is_refused(const struct command *command, const struct options *options,
                       const char *option)
{
    if (options_contain(options->given, option) && limits_change(command, options, option))
        return true;
    return options_contain(options->typed, option) &&
           (!word_is_listed(command->name, tolerant_commands) ||
            !word_is_listed(option, tolerated_options));
}

int misuse_check(const struct command *command, const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    for (unsigned i = 0; options->given && options_row(i); i++) {
        const struct option_row *option = options_row(i);
        if (!command_accepts(command, option) && is_refused(command, options, option->name))
            return report(command, invocation, option, EXIT_CODE_USAGE);
    }
    for (unsigned i = 0; options->typed && options_row(i); i++) {
        const struct option_row *option = options_row(i);
        if (!options_contain(options->typed, option->name))
            continue;
        if (!command_accepts(command, option)) {
            (void)report(command, invocation, option, EXIT_CODE_OK);
            continue;
        }
        const char *obstacle = find_obstacle(command, invocation, option);
        if (obstacle)
            (void)FAIL(invocation, EXIT_CODE_OK, "warning: %s is ignored: %s", option->name,
                       obstacle);
    }
    return EXIT_CODE_OK;
}
