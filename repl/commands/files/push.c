/* push DIR PREFIX makes the keys of a prefix equal to the files of a folder. */
#include "repl/commands/functions.h"

#include "repl/commands/files/folder_path.h"
#include "repl/commands/files/push_files.h"
#include "repl/commands/plan/apply.h"
#include "repl/commands/plan/compare.h"

#include <string.h>

struct push {
    struct plan plan;
    struct buffer prefix;
    struct buffer *keys; /* of the files, sorted */
    size_t files_count;
};

/* Whether a file has this key, or one that begins with it. */
static bool has_file(const struct push *push, struct bytes key, bool is_prefix)
{
    size_t low = 0, high = push->files_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        struct bytes other = buffer_bytes(&push->keys[middle]);
        if (is_prefix && other.length > key.length)
            other.length = key.length;
        int order = bytes_compare(other, key);
        if (!order)
            return true;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

/* Whether the key and a file would need the same name as a file and as a folder. */
static bool collides(const struct push *push, struct bytes key)
{
    struct buffer folder = {0};
    buffer_append(&folder, key.bytes, key.length);
    buffer_append(&folder, "/", 1);
    bool found = has_file(push, buffer_bytes(&folder), true);
    buffer_free(&folder);
    for (size_t i = 0; i < key.length && !found; i++)
        found = key.bytes[i] == '/' && has_file(push, (struct bytes){key.bytes, i}, false);
    return found;
}

static bool on_extra(void *context, const struct record *stored)
{
    struct push *push = context;
    const struct options *options = push->plan.invocation->options;
    struct bytes key = record_key(stored);
    struct bytes path = {key.bytes + push->prefix.length, key.length - push->prefix.length};
    bool is_ignored = path.length && push_files_ignores(options, path);
    if ((is_ignored || stored->lease || !options->deletes) && collides(push, key))
        plan_report(&push->plan, EXIT_CODE_FAILURE, key,
                    "with this key, a name would be both a file and a folder: delete the key");
    return !is_ignored;
}

int command_push(const struct invocation *invocation)
{
    const struct word *folder = &invocation->words[1], *given = &invocation->words[2];
    struct push push = {.plan = {.invocation = invocation, .style = PLAN_PUSH}};
    struct buffer keys = {};
    if (!given->length)
        return FAIL(invocation, EXIT_CODE_USAGE, "the prefix is empty: name one, such as app/");
    if (!folder->length || strlen(folder->bytes) != folder->length)
        return FAIL(invocation, EXIT_CODE_USAGE, "the folder's name is empty or has a NUL byte");
    folder_path_append_prefix(word_bytes(given), &push.prefix);
    push_files_read(&push.plan, folder->bytes, buffer_bytes(&push.prefix), &keys);
    push.keys = (struct buffer *)(void *)keys.bytes;
    push.files_count = keys.length / sizeof(*push.keys);
    struct comparison comparison = {.plan = &push.plan,
                                    .prefix = buffer_bytes(&push.prefix),
                                    .on_extra = on_extra,
                                    .source = "the folder",
                                    .context = &push};
    int exit_code = push.plan.refusal ? EXIT_CODE_OK : plan_compare(&comparison);
    if (!exit_code)
        exit_code = plan_run(&push.plan);
    for (size_t i = 0; i < push.files_count; i++)
        buffer_free(&push.keys[i]);
    buffer_free(&keys);
    buffer_free(&push.prefix);
    plan_free(&push.plan);
    return exit_code;
}
