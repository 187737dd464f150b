/* Runs another program. Its stdin and stdout are a socket to this process, unless files are named. */
#pragma once

#include "common/error.h"

#include <stdbool.h>
#include <sys/types.h>

#define PROGRAM_WORDS_MAX 10u
/* The exit code if `file` cannot be executed, as in a shell. One of ConureDB's programs is instead
 * reported on its stderr, with the exit code 1. */
#define PROGRAM_NOT_FOUND 127

struct program {
    const char *file; /* as for execvp; NULL: words[0], in the folder of ConureDB's programs */
    const char *words[PROGRAM_WORDS_MAX + 1]; /* its name and its arguments; ends with NULL */
    const char *input, *output;               /* files for stdin and stdout; NULL: none */
    int log_fd;                               /* stdout and stderr instead; 0: none */
    bool shows_output;                        /* stdout is that of this process */
    bool joins_errors;                        /* stderr is the socket, too */
    bool hides_settings;                      /* it gets no variables with settings of a node */
    /* It has its own session and the working directory `directory_fd`. Otherwise it is killed when this
     * process ends. */
    bool is_detached;
    int directory_fd;
};

/* Returns the pid, or a negative errno. *ret_fd is the socket; ret_fd may be NULL. */
pid_t program_start(struct program program, int *ret_fd, struct error *error);
/* Returns the status of waitpid. */
int program_wait(pid_t pid);
/* Does both, and returns the status or a negative errno. `output` gets the beginning of what the program
 * writes to the socket, as a string. It may be NULL if `output_bytes` is 0. */
int program_run(struct program program, char *output, size_t output_bytes, struct error *error);
