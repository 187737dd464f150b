/* The state that lasts from the first command to the last. */
#pragma once

#include "repl/client/client.h"
#include "repl/client/display.h"
#include "repl/client/options.h"
#include "repl/client/word.h"

struct session {
    struct options options; /* from the command line */
    struct display display;
    struct client client;
    struct word_list words;
    unsigned long line_number; /* of a script, from 1; 0: not a script */
    bool stdin_is_commands;    /* so `put -x` cannot read a value from it */
    bool exit_requested;
    bool is_compared; /* the clusters of the servers (clusters.h) */
    bool is_muted;    /* errors are not printed, because they repeat the last one */
    uint64_t shared_lease; /* the last one that key_ttl_is_own has found not to be a key's own */
    int exit_code;    /* of the last command that failed; 0: all succeeded */
};

/* A command about to run. words[0] is its name, the others are its operands. */
struct invocation {
    struct session *session;
    const struct options *options;
    const struct word *words;
    unsigned words_count;
};

/* True if this operand is a dash without quotes, which stands for the standard input or output. */
bool session_is_dash(const struct invocation *invocation, unsigned i);

/* -ENOMEM if libcurl cannot be set up. `options` are copied. */
int session_open(struct session *session, const struct options *options);
void session_close(struct session *session);

/* Prints one line on stderr, after the script's line number and the command's name (NULL: none).
 * Returns `exit_code`. */
int session_fail(const struct session *session, const char *command, int exit_code,
                 const char *format, ...) __attribute__((format(printf, 4, 5)));

/* The same for the command that runs. */
#define FAIL(invocation, exit_code, ...)                                                           \
    session_fail((invocation)->session, (invocation)->words[0].bytes, exit_code, __VA_ARGS__)
#define WARN(invocation, ...) (void)FAIL(invocation, EXIT_CODE_OK, "warning: " __VA_ARGS__)
