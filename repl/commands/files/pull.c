/* pull writes each state of a prefix into a folder (pull_folder.h), with the check before the swap, and
 * then runs the command. It does one after the other, so the files do not change while a command runs.
 *
 * With --watch, a retry begins with a new list, so it never delays the correction of a bad state. */
#include "repl/commands/functions.h"

#include "common/json_writer.h"
#include "repl/client/child.h"
#include "repl/client/follower.h"
#include "repl/client/interrupt.h"
#include "repl/client/request.h"
#include "repl/commands/files/folder_path.h"
#include "repl/commands/files/pull_command.h"
#include "repl/commands/files/pull_folder.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct pull {
    const struct invocation *invocation;
    struct follower follower;
    struct pull_folder folder;
    struct pull_file *files;
    size_t count;
    bool has_completed;    /* an update */
    bool owes_command;     /* it has failed for the files in the folder, and gets a retry */
    uint64_t retries;      /* for this state */
    bool will_retry;       /* after this attempt */
    struct buffer printed; /* the last problems of the folder, which are not repeated */
};

static bool is_temporary(const char *path)
{
    return !strncmp(path, PULL_TEMPORARY, strlen(PULL_TEMPORARY)) ||
           strstr(path, "/" PULL_TEMPORARY);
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

static void print_problems(struct pull *pull)
{
    const struct buffer *lines = &pull->folder.plan.problems;
    if (!bytes_compare((struct bytes){lines->bytes, lines->length},
                       (struct bytes){pull->printed.bytes, pull->printed.length}))
        return;
    for (size_t at = 0; at < lines->length; at += strlen((const char *)lines->bytes + at) + 1)
        (void)FAIL(pull->invocation, 0, "%s", (const char *)lines->bytes + at);
    pull->printed.length = 0;
    buffer_append(&pull->printed, lines->bytes, lines->length);
}

static int open_folder(struct pull *pull)
{
    int code;
    while ((code = pull_folder_open(&pull->folder)) == -EWOULDBLOCK && !interrupt_requested) {
        print_problems(pull);
        pull_folder_close(&pull->folder);
        (void)request_pause();
    }
    return code;
}

/* The check or the command has failed. Says what happens next. */
static void plan_retry(struct pull *pull)
{
    const struct options *options = pull->invocation->options;
    pull->will_retry = pull->retries < options->retries && !interrupt_requested;
    if (pull->will_retry)
        (void)FAIL(pull->invocation, 0, "retry %" PRIu64 " of %" PRIu64 " in %u s", ++pull->retries,
                   options->retries, REPL_FOLLOW_PAUSE_MS_MAX / 1000);
    else if (options->watch && !interrupt_requested)
        (void)FAIL(pull->invocation, 0, "no retry until the next change%s",
                   options->retries ? "" : " (see --retries)");
}

/* A check that a signal has stopped has not passed, whatever its status is. */
static int check(struct pull *pull)
{
    int exit_code = pull_command_check(pull->invocation, pull->folder.preview);
    if (!exit_code && !interrupt_requested)
        return EXIT_CODE_OK;
    (void)FAIL(pull->invocation, 0, "revision %" PRIu64 " was not written",
               pull->follower.revision);
    plan_retry(pull);
    return exit_code ? exit_code : EXIT_CODE_FAILURE;
}

/* Problems of the folder are retried without a limit, because they end without a change of keys. */
static int write_files(struct pull *pull)
{
    struct pull_folder *folder = &pull->folder;
    int exit_code = EXIT_CODE_OK, code = open_folder(pull);
    if (!code)
        code = pull_folder_stage(folder, pull->files, pull->count);
    bool changes = folder->plan.steps_count || folder->plan.obsolete.length;
    if (!code && changes && pull->invocation->options->check &&
        !(code = pull_folder_preview(folder)))
        exit_code = check(pull);
    if (!code && !exit_code)
        code = pull_folder_swap(folder);
    print_problems(pull);
    pull->follower.needs_repeat = code != 0;
    return code ? EXIT_CODE_FAILURE : exit_code;
}

static int print_summary(const struct pull *pull)
{
    struct buffer text = {0};
    if (pull->invocation->options->json)
        JSON_LINE(&text, "revision", pull->follower.revision, "written", pull->folder.written,
                  "deleted", pull->folder.deleted);
    else
        buffer_printf(&text, "revision %" PRIu64 ": %" PRIu64 " written, %" PRIu64 " deleted\n",
                      pull->follower.revision, pull->folder.written, pull->folder.deleted);
    return print_result(pull->invocation, &text);
}

/* The files are complete. */
static int complete(struct pull *pull)
{
    bool is_new = !pull->has_completed || pull->folder.written || pull->folder.deleted;
    if (!is_new && !pull->owes_command)
        return EXIT_CODE_OK;
    int exit_code = is_new ? print_summary(pull) : EXIT_CODE_OK;
    pull->has_completed = true;
    pull->folder.written = pull->folder.deleted = 0;
    int command_code = pull_command_run(pull->invocation);
    if (command_code)
        plan_retry(pull);
    else if (pull->owes_command && !is_new)
        (void)FAIL(pull->invocation, 0, "the retry has succeeded");
    pull->owes_command = pull->will_retry;
    return command_code ? command_code : exit_code;
}

/* A prefix without keys is more likely a mistake than a request to empty the folder. */
static int apply(struct pull *pull)
{
    const struct invocation *invocation = pull->invocation;
    struct follower *follower = &pull->follower;
    if (!choose_files(pull))
        return FAIL(invocation, EXIT_CODE_FAILURE, "revision %" PRIu64 " was not written",
                    follower->revision);
    if (!pull->count && !invocation->options->allows_empty)
        return FAIL(invocation, follower->keys ? EXIT_CODE_FAILURE : EXIT_NOT_FOUND,
                    "no %skey begins with \"%s\"; %s (to accept that, add --allow-empty)",
                    follower->keys ? "usable " : "", (const char *)follower->prefix.bytes,
                    follower->is_patient ? "waiting for keys" : "nothing was changed");
    int exit_code = write_files(pull);
    if (!exit_code)
        exit_code = complete(pull);
    pull_folder_close(&pull->folder);
    return !exit_code && pull->count < follower->keys ? EXIT_CODE_FAILURE : exit_code;
}

/* Without --watch, a retry uses the same state. */
static int follow(struct pull *pull)
{
    struct follower *follower = &pull->follower;
    bool watches = pull->invocation->options->watch;
    int exit_code = follower_next(follower);
    while (!exit_code) {
        pull->will_retry = false;
        exit_code = apply(pull);
        if (pull->will_retry) {
            follower->needs_repeat = true;
            follower->pause_ms = REPL_FOLLOW_PAUSE_MS_MAX;
        }
        if (watches)
            exit_code = follower_next(follower);
        else if (pull->will_retry && follower_pause(follower))
            exit_code = EXIT_CODE_OK;
        else
            break;
        if (watches && follower->has_changed)
            pull->retries = 0;
    }
    return exit_code;
}

int command_pull(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    const struct word *words = invocation->words;
    struct buffer prefix = {0};
    if (invocation->words_count > PULL_COMMAND_WORD &&
        (!options->dashes_at || options->dashes_at > PULL_COMMAND_WORD))
        return FAIL(invocation, EXIT_CODE_USAGE, "put -- between DIR and the command");
    if (options->check && !strstr(options->check, PULL_COMMAND_VARIABLE))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "--check must use $" PULL_COMMAND_VARIABLE ", the folder with the new files, "
                    "because DIR still has the old ones; put the command in single quotes");
    if (options->watch && options->at)
        return FAIL(invocation, EXIT_CODE_USAGE, "--at cannot be combined with --watch");
    if (!words[1].length && !options->allows_empty)
        return FAIL(invocation, EXIT_CODE_USAGE, FOLLOWER_EMPTY_PREFIX);
    if (!words[2].length || strlen(words[2].bytes) != words[2].length)
        return FAIL(invocation, EXIT_CODE_USAGE, "the folder's name is empty or has a NUL byte");
    folder_path_append_prefix((struct bytes){(const uint8_t *)words[1].bytes, words[1].length},
                              &prefix);
    struct pull pull = {.invocation = invocation,
                        .follower = {.invocation = invocation,
                                     .prefix = {prefix.bytes, prefix.length},
                                     .at = options->at,
                                     .is_patient = options->watch},
                        .folder = {.name = words[2].bytes, .deletes_others = options->deletes}};
    child_catch(CHILD_TASK);
    int exit_code = follow(&pull);
    if (child_release() && options->watch)
        exit_code = EXIT_CODE_OK;
    pull_folder_free(&pull.folder);
    follower_free(&pull.follower);
    free(pull.files);
    buffer_free(&pull.printed);
    buffer_free(&prefix);
    return exit_code;
}
