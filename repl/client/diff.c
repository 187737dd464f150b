/* Runs the program diff, which every Debian system has: it finds small differences in long texts,
 * and other programs can read its output. All files exist only in memory. */
#include "repl/client/diff.h"

#include "common/file.h"

#include <errno.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

struct shown_side {
    struct buffer label; /* one line that ends with a NUL */
    struct buffer text;
};

static bool ends_line(const struct buffer *text)
{
    return text->length && text->bytes[text->length - 1] == '\n';
}

static int write_text(int fd, const struct buffer *text, bool adds_newline)
{
    int code = file_write_at("diff.write", fd, text->bytes, text->length, 0);
    if (!code && adds_newline && text->length)
        code = file_write_at("diff.write", fd, "\n", 1, text->length);
    return code;
}

static int read_output(int fd, struct buffer *into)
{
    uint64_t bytes;
    int code = file_size(fd, &bytes);
    if (!code)
        code = file_read_at("diff.read", fd, buffer_reserve(into, bytes), bytes, 0);
    if (!code)
        into->length += bytes;
    return code;
}

/* Waits until the program ends. Its exit code is 0 or 1 if it has compared the files. */
static int run(char *const words[], int output)
{
    posix_spawn_file_actions_t actions;
    pid_t pid;
    int status;
    int code = posix_spawn_file_actions_init(&actions);
    if (code)
        return -code;
    code = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (!code)
        code = posix_spawnp(&pid, words[0], &actions, NULL, words, environ);
    (void)posix_spawn_file_actions_destroy(&actions);
    if (code)
        return -code;
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return -errno;
    return WIFEXITED(status) && WEXITSTATUS(status) <= 1 ? 0 : -EIO;
}

/* The files 0 and 1 contain the texts, and the last one receives the output. */
static int compare(const struct shown_side sides[2], const int files[3], struct buffer *into)
{
    char paths[2][32];
    char *const words[] = {"diff",
                           "-u",
                           "--text",
                           "--label",
                           (char *)sides[0].label.bytes,
                           "--label",
                           (char *)sides[1].label.bytes,
                           paths[0],
                           paths[1],
                           NULL};
    /* Otherwise diff would say that neither has a newline at the end. */
    bool adds_newline = !ends_line(&sides[0].text) && !ends_line(&sides[1].text);
    int code = 0;
    for (unsigned i = 0; i < 2 && !code; i++) {
        snprintf(paths[i], sizeof(paths[i]), "/dev/fd/%d", files[i]);
        code = write_text(files[i], &sides[i].text, adds_newline);
    }
    if (!code)
        code = run(words, files[2]);
    return code ? code : read_output(files[2], into);
}

static struct shown_side show(const struct display *display, struct bytes key,
                              const struct diff_side *side)
{
    struct shown_side shown = {};
    display_append_escaped((const char *)key.bytes, key.length, false, &shown.label);
    buffer_append(&shown.label, side->note, strlen(side->note) + 1);
    if (display->out_is_terminal)
        display_append_escaped((const char *)side->text.bytes, side->text.length, true,
                               &shown.text);
    else
        buffer_append(&shown.text, side->text.bytes, side->text.length);
    return shown;
}

int diff_append(const struct display *display, struct bytes key, const struct diff_side sides[2],
                struct buffer *into, struct error *error)
{
    struct shown_side shown[] = {show(display, key, &sides[0]), show(display, key, &sides[1])};
    int files[3], code = 0;
    for (unsigned i = 0; i < 3; i++) {
        files[i] = memfd_create("conure-repl", 0); /* without MFD_CLOEXEC, for the program */
        if (files[i] < 0)
            code = -errno;
    }
    if (!code)
        code = compare(shown, files, into);
    for (unsigned i = 0; i < 3; i++)
        if (files[i] >= 0)
            file_close(files[i]);
    for (unsigned i = 0; i < 2; i++) {
        buffer_free(&shown[i].label);
        buffer_free(&shown[i].text);
    }
    return code ? error_set_errno(error, code, "cannot run the program diff") : 0;
}
