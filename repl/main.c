/* conure-repl runs one command from the command line, an interactive session, or a script from
 * standard input. */
#include "repl/client/interrupt.h"
#include "repl/client/options.h"
#include "repl/client/session.h"
#include "repl/client/settings.h"
#include "repl/commands/command.h"
#include "repl/commands/help.h"
#include "repl/shell/characters.h"
#include "repl/shell/complete.h"
#include "repl/shell/prompt.h"
#include "repl/shell/script.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int show_help(void)
{
    struct buffer text = {0};
    buffer_printf(
        &text,
        "usage: conure-repl [options] [command ...]\n"
        "conure-repl is the shell of ConureDB. Without a command, it opens an interactive "
        "prompt, where Tab completes commands, options and keys. If standard input is not a "
        "terminal, it runs a script from there, with one command on each line. Lines that begin "
        "with # are comments.\n\n"
        "commands:\n");
    help_append_subjects(&text);
    buffer_printf(&text, "\ncommon options:\n");
    help_append_options("--settings --server --data-dir --token-file --version", &text);
    buffer_printf(&text, "\n");
    help_append_topics(&text);
    bool is_written = display_write(help_wrap(&text));
    buffer_free(&text);
    return is_written ? EXIT_CODE_OK : EXIT_CODE_FAILURE;
}

static int show_completions(const struct options *options)
{
    struct buffer lines = {0};
    complete_for_shell(options, options->complete, &lines);
    bool is_written = display_write(&lines);
    buffer_free(&lines);
    return is_written ? EXIT_CODE_OK : EXIT_CODE_FAILURE;
}

static int words_of(char **arguments, unsigned count, struct word *words)
{
    if (count > REPL_WORDS_MAX)
        return -1;
    for (unsigned i = 0; i < count; i++)
        words[i] = (struct word){.bytes = arguments[i], .length = strlen(arguments[i])};
    return 0;
}

/* Replaces the escapes in the words (-e). The memory is never freed. */
static int unescape(struct word *words, unsigned count, struct error *error)
{
    for (unsigned i = 0; i < count; i++) {
        struct buffer text = {0};
        int code = word_unescape(words[i].bytes, words[i].length, &text, error);
        if (code)
            return code;
        words[i].length = text.length;
        buffer_append(&text, "", 1);
        words[i].bytes = (const char *)text.bytes;
        words[i].quoted = true;
    }
    return 0;
}

static int fail_usage(const char *text)
{
    fprintf(stderr, "conure-repl: %s\n", text);
    return EXIT_CODE_USAGE;
}

static int run(const struct options *options, struct word *words, unsigned count)
{
    static struct session session;
    bool interactive = count == 0 && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
    if (session_open(&session, options)) {
        fprintf(stderr, "conure-repl: cannot set up libcurl\n");
        return EXIT_CODE_FAILURE;
    }
    int exit_code;
    if (count > 0) {
        struct invocation invocation = {
            .session = &session, .options = options, .words = words, .words_count = count};
        exit_code = command_run(&invocation);
    } else {
        exit_code = interactive ? prompt_run(&session) : script_run(&session, stdin);
    }
    session_close(&session);
    return exit_code;
}

int main(int argc, char **argv)
{
    static struct word words[REPL_WORDS_MAX];
    struct options options;
    struct error error = {""};
    unsigned count = argc > 0 ? (unsigned)argc - 1 : 0;
    characters_start();
    interrupt_start();
    (void)signal(SIGPIPE, SIG_IGN);
    if (words_of(argv + 1, count, words))
        return fail_usage("too many arguments" WORD_QUOTES_HINT);
    if (options_default(&options, &error) || options_parse(&options, words, &count, &error))
        return fail_usage(error.text);
    if (options.complete)
        return show_completions(&options);
    bool shows_help = options.help && !(count && command_find(&words[0]));
    if (options.version && !count) {
        printf("conure-repl %s\n", CONURE_VERSION);
        return fflush(stdout) ? EXIT_CODE_FAILURE : EXIT_CODE_OK;
    }
    if (shows_help)
        return show_help();
    if (settings_apply(&options, &error) || (options.escapes && unescape(words, count, &error)))
        return fail_usage(error.text);
    return run(&options, words, count);
}
