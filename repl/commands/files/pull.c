/* pull writes each state of a prefix into a folder, and then runs the command. It does one after the
 * other, so the files do not change while the command runs. */
#include "repl/commands/functions.h"

#include "repl/client/child.h"
#include "repl/client/follower.h"
#include "repl/client/interrupt.h"
#include "repl/client/request.h"
#include "repl/commands/files/folder_path.h"
#include "repl/commands/files/pull_folder.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define COMMAND_WORD 3u

struct pull {
    const struct invocation *invocation;
    struct follower follower;
    struct pull_folder folder;
    struct pull_file *files;
    size_t count;
    bool has_completed;   /* an update, with the command */
    struct error printed; /* the last error of the folder, which a retry does not repeat */
};

static bool is_temporary(const char *path)
{
    return !strncmp(path, PULL_FOLDER_TEMPORARY, strlen(PULL_FOLDER_TEMPORARY)) ||
           strstr(path, "/" PULL_FOLDER_TEMPORARY);
}

/* A key that can never be a file is left out. But if two keys exclude each other, leaving one out would
 * delete a file whose key still exists. So that returns false. */
static bool choose_files(struct pull *pull)
{
    const struct follower *follower = &pull->follower;
    struct folder_path_order order = {.last_bytes = 0};
    struct follower_pair pair;
    pull->files = memory_resize(pull->files, (follower->keys + 1) * sizeof(*pull->files));
    pull->count = 0;
    for (size_t at = 0; follower_read(follower, &at, &pair);) {
        struct bytes path;
        const char *reason = folder_path_of_key(follower->prefix, pair.key, &path);
        if (!reason && is_temporary((const char *)path.bytes))
            reason = "the name is reserved for temporary files";
        if (reason) {
            follower_refuse(follower, pair.key, reason);
        } else if ((reason = folder_path_order_add(&order, path))) {
            follower_refuse(follower, pair.key, reason);
            return false;
        } else {
            pull->files[pull->count++] = (struct pull_file){(const char *)path.bytes, pair.value};
        }
    }
    return true;
}

static void print_once(struct pull *pull, const struct error *error)
{
    if (strcmp(error->text, pull->printed.text) != 0)
        (void)FAIL(pull->invocation, 0, "%s", error->text);
    pull->printed = *error;
}

static int write_files(struct pull *pull)
{
    struct error error = {""};
    int code;
    while ((code = pull_folder_open(&pull->folder, &error)) == -EWOULDBLOCK &&
           !interrupt_requested) {
        print_once(pull, &error);
        (void)request_pause();
    }
    if (!code)
        code = pull_folder_update(&pull->folder, pull->files, pull->count, &error);
    if (code)
        print_once(pull, &error);
    else
        pull->printed.text[0] = '\0';
    return code;
}

static int print_summary(const struct pull *pull)
{
    struct buffer text = {0};
    buffer_printf(&text,
                  pull->invocation->options->json ? "{\"revision\":%" PRIu64 ",\"written\":%" PRIu64
                                                    ",\"deleted\":%" PRIu64 "}\n"
                                                  : "revision %" PRIu64 ": %" PRIu64
                                                    " written, %" PRIu64 " deleted\n",
                  pull->follower.revision, pull->folder.written, pull->folder.deleted);
    return print_result(pull->invocation, &text);
}

static int run_command(const struct invocation *invocation)
{
    const char *name = invocation->words[COMMAND_WORD].bytes;
    if (!child_start(invocation, COMMAND_WORD, environ))
        return EXIT_CODE_FAILURE;
    int status = child_wait();
    if (WIFSIGNALED(status))
        return FAIL(invocation, 128 + WTERMSIG(status), "%s was ended by signal %d", name,
                    WTERMSIG(status));
    if (WEXITSTATUS(status))
        return FAIL(invocation, WEXITSTATUS(status), "%s failed with exit code %d", name,
                    WEXITSTATUS(status));
    return EXIT_CODE_OK;
}

/* The files are complete. */
static int complete(struct pull *pull)
{
    if (pull->has_completed && !pull->folder.written && !pull->folder.deleted)
        return EXIT_CODE_OK;
    int exit_code = print_summary(pull);
    pull->has_completed = true;
    pull->folder.written = pull->folder.deleted = 0;
    int command_code =
        pull->invocation->words_count > COMMAND_WORD ? run_command(pull->invocation) : 0;
    return command_code ? command_code : exit_code;
}

/* An empty prefix at the start is more likely a mistake than a request to empty the folder. */
static int apply(struct pull *pull)
{
    const struct invocation *invocation = pull->invocation;
    struct follower *follower = &pull->follower;
    if (!choose_files(pull))
        return FAIL(invocation, EXIT_CODE_FAILURE, "revision %" PRIu64 " was not written",
                    follower->revision);
    if (!pull->count && !pull->has_completed)
        return FAIL(invocation, follower->keys ? EXIT_CODE_FAILURE : EXIT_NOT_FOUND,
                    "no %skey begins with \"%s\"; %s", follower->keys ? "usable " : "",
                    (const char *)follower->prefix.bytes,
                    follower->is_patient ? "waiting for keys" : "nothing was changed");
    follower->needs_repeat = write_files(pull) != 0;
    int exit_code = follower->needs_repeat ? EXIT_CODE_FAILURE : complete(pull);
    pull_folder_close(&pull->folder);
    return !exit_code && pull->count < follower->keys ? EXIT_CODE_FAILURE : exit_code;
}

int command_pull(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    const struct word *words = invocation->words;
    struct buffer prefix = {0};
    if (invocation->words_count > COMMAND_WORD &&
        (!options->dashes_at || options->dashes_at > COMMAND_WORD))
        return FAIL(invocation, EXIT_CODE_USAGE, "put -- between DIR and the command");
    if (options->watch && options->at)
        return FAIL(invocation, EXIT_CODE_USAGE, "--at cannot be combined with --watch");
    if (!words[2].length || strlen(words[2].bytes) != words[2].length)
        return FAIL(invocation, EXIT_CODE_USAGE, "the folder's name is empty or has a NUL byte");
    folder_path_append_prefix((struct bytes){(const uint8_t *)words[1].bytes, words[1].length},
                              &prefix);
    struct pull pull = {
        .invocation = invocation,
        .follower = {.invocation = invocation,
                     .prefix = {prefix.bytes, prefix.length},
                     .at = options->at,
                     .is_patient = options->watch},
        .folder = {.name = words[2].bytes, .deletes_others = options->deletes, .fd = -1}};
    int exit_code;
    child_catch(CHILD_TASK);
    while (!(exit_code = follower_next(&pull.follower))) {
        exit_code = apply(&pull);
        if (!options->watch)
            break;
    }
    if (child_release() && options->watch)
        exit_code = EXIT_CODE_OK;
    pull_folder_free(&pull.folder);
    follower_free(&pull.follower);
    free(pull.files);
    buffer_free(&prefix);
    return exit_code;
}
