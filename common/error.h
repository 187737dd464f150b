/* Error handling in all folders.
 *
 * A function returns 0 for success; a negative errno for unexpected errors, which callers forward
 * until one of them can end the operation; or a positive value of an enum in its header for
 * outcomes that every caller must handle. It changes its outputs (`ret_*`) only if it returns 0.
 *
 * If a user will read the reason, the function also sets a `struct error` to one line, without a
 * full stop, that says what is wrong and what is allowed. */
#pragma once

#define ERROR_TEXT_BYTES 512

struct error {
    char text[ERROR_TEXT_BYTES];
};

/* Sets the text, truncated if it is too long, and returns `code`, for `return error_set(...)`.
 * `error` may be NULL. */
int error_set(struct error *error, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Like error_set, and appends ": " and the description of `code`, a negative errno. */
int error_set_errno(struct error *error, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Returns the text as one word of a shell, for a command in a message. Valid until the next call. */
const char *error_word(const char *text);

/* Appends why the process may not use the path: systemd hides some directories from a service, a sandbox
 * hides most files, or the service's files belong to root. `code` is the error of the attempt. Returns it. */
int error_explain(struct error *error, int code, const char *path);

/* Returns the exit code for a program that cannot start because of `code`, a negative errno:
 * EXIT_CODE_PERMANENT, or EXIT_CODE_FAILURE if the error may be temporary. */
int error_exit_code(int code);

/* The exit codes of all programs. The launcher restarts a daemon unless it exits with
 * EXIT_CODE_USAGE, EXIT_CODE_PERMANENT, or 0 after it was asked to stop. */
enum exit_code {
    EXIT_CODE_OK = 0,
    EXIT_CODE_FAILURE = 1, /* possibly temporary: the launcher tries again */
    EXIT_CODE_USAGE = 2,   /* wrong flags or configuration */
    EXIT_CODE_PERMANENT =
        125, /* damaged data, missing permissions and the like: an operator must correct it */
};
