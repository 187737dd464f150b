/* push DIR PREFIX compares the files of a folder with the keys of a prefix, both in the order of the
 * keys. Deletes come last, so that no file is missing while a push of several revisions runs.
 *
 * Keys that expire belong to the program that renews them, and are neither written nor deleted. */
#include "repl/commands/functions.h"

#include "common/utf8.h"
#include "repl/client/listing.h"
#include "repl/commands/files/folder_path.h"
#include "repl/commands/files/push_files.h"
#include "repl/commands/history/diff.h"

#include <string.h>

struct push {
    struct plan plan;
    struct change *files;
    size_t files_count;
    struct buffer deletes; /* struct change */
    size_t extra;          /* keys without a file, except those that expire */
    size_t matched;        /* keys with a file */
    unsigned diffs;
};

/* ---- files ---- */

static bool is_text(struct bytes bytes)
{
    return !bytes.length ||
           (!memchr(bytes.bytes, '\0', bytes.length) && utf8_is_valid(bytes.bytes, bytes.length));
}

/* The lines are only an explanation, so push also works without the program diff. */
static void append_diff(struct push *push, const struct record *stored, const struct change *file,
                        struct buffer *into)
{
    const struct invocation *invocation = push->plan.invocation;
    struct bytes texts[] = {record_value(stored), buffer_bytes(&file->value)};
    struct diff_side sides[2] = {0};
    struct error error = {""};
    if (push->diffs == REPL_PUSH_DIFFS_MAX || !is_text(texts[0]) || !is_text(texts[1]))
        return;
    for (unsigned i = 0; i < 2; i++) {
        display_append_escaped((const char *)file->key.bytes, file->key.length, false,
                               &sides[i].label);
        buffer_printf(&sides[i].label, "%s%c", i ? " in the folder" : " in the store", '\0');
        if (invocation->session->display.out_is_terminal)
            display_append_escaped((const char *)texts[i].bytes, texts[i].length, true,
                                   &sides[i].text);
        else
            buffer_append(&sides[i].text, texts[i].bytes, texts[i].length);
    }
    push->diffs++;
    if (diff_append(sides, into, &error)) {
        (void)FAIL(invocation, EXIT_CODE_OK, "only names are shown: %s", error.text);
        push->diffs = REPL_PUSH_DIFFS_MAX;
    }
    for (unsigned i = 0; i < 2; i++) {
        buffer_free(&sides[i].label);
        buffer_free(&sides[i].text);
    }
}

/* `stored` is NULL if there is no key for the file. */
static int add_file(struct push *push, struct change *file, const struct record *stored)
{
    struct buffer diff = {0};
    struct bytes key = buffer_bytes(&file->key), value = buffer_bytes(&file->value);
    push->matched += stored != NULL;
    if (stored && !bytes_compare(record_value(stored), value)) {
        push->plan.unchanged++;
        return EXIT_CODE_OK;
    }
    if (stored && stored->lease) {
        plan_report(&push->plan, EXIT_CODE_FAILURE, key,
                    "the key has a TTL or a lease: delete it first to replace it with a file");
        return EXIT_CODE_OK;
    }
    if (stored && !push->plan.invocation->options->no_diff)
        append_diff(push, stored, file, &diff);
    int exit_code =
        plan_add(&push->plan, change_new(key, &value, stored ? stored->revision : 0), &diff);
    buffer_free(&file->value);
    buffer_free(&diff);
    return exit_code;
}

/* ---- keys without a file ---- */

/* Whether a file has this key, or one that begins with it. */
static bool has_file(const struct push *push, struct bytes key, bool is_prefix)
{
    size_t low = 0, high = push->files_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        struct bytes other = buffer_bytes(&push->files[middle].key);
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

static void add_extra(struct push *push, const struct record *stored, size_t prefix_bytes)
{
    const struct options *options = push->plan.invocation->options;
    struct bytes key = record_key(stored);
    bool is_ignored = key.length > prefix_bytes &&
                      push_files_ignores(options, (struct bytes){key.bytes + prefix_bytes,
                                                                 key.length - prefix_bytes});
    bool deletes = options->deletes && !is_ignored;
    push->extra += !stored->lease && !is_ignored;
    if (deletes && !stored->lease) {
        struct change change = change_new(key, NULL, stored->revision);
        buffer_append(&push->deletes, &change, sizeof(change));
    } else if (collides(push, key)) {
        plan_report(&push->plan, EXIT_CODE_FAILURE, key,
                    "with this key, a name would be both a file and a folder: delete the key");
    } else if (deletes) {
        plan_report(&push->plan, EXIT_CODE_OK, key, "not deleted, because it has a TTL or a lease");
    }
}

/* Also frees the deletes after a failure. */
static int add_deletes(struct push *push, int exit_code)
{
    struct change *deletes = (struct change *)(void *)push->deletes.bytes;
    for (size_t i = 0; i < push->deletes.length / sizeof(*deletes); i++)
        if (exit_code)
            change_free(&deletes[i]);
        else
            exit_code = plan_add(&push->plan, deletes[i], NULL);
    buffer_free(&push->deletes);
    return exit_code;
}

/* ---- the command ---- */

static int compare(struct push *push, struct bytes prefix)
{
    struct listing keys = {.invocation = push->plan.invocation,
                           .prefix = {.bytes = (const char *)prefix.bytes, .length = prefix.length},
                           .leases = true};
    size_t next = 0;
    int exit_code = listing_next(&keys);
    while (!exit_code && (keys.has_record || next < push->files_count)) {
        int order = next == push->files_count ? 1
                    : !keys.has_record        ? -1
                                              : bytes_compare(buffer_bytes(&push->files[next].key),
                                                              record_key(&keys.record));
        if (order <= 0)
            exit_code = add_file(push, &push->files[next++], order ? NULL : &keys.record);
        else
            add_extra(push, &keys.record, prefix.length);
        if (!exit_code && order >= 0)
            exit_code = listing_next(&keys);
    }
    listing_free(&keys);
    return add_deletes(push, exit_code);
}

static void check_extra(struct push *push, struct bytes prefix)
{
    const struct invocation *invocation = push->plan.invocation;
    if (push->extra && !invocation->options->deletes)
        (void)FAIL(invocation, EXIT_CODE_OK, "keys without a file: %zu; --delete deletes them",
                   push->extra);
    else if (push->extra && !push->matched)
        plan_report(&push->plan, EXIT_CODE_FAILURE, prefix,
                    push->files_count
                        ? "no key has a file in the folder, so --delete would delete all of them; "
                          "if both names are right, push without --delete first"
                        : "the folder is empty; to delete all keys, use delete --prefix");
}

int command_push(const struct invocation *invocation)
{
    const struct word *folder = &invocation->words[1], *given = &invocation->words[2];
    struct push push = {.plan = {.invocation = invocation}};
    struct buffer prefix = {0}, files = {0};
    if (!given->length)
        return FAIL(invocation, EXIT_CODE_USAGE, "the prefix is empty: name one, such as app/");
    if (!folder->length || strlen(folder->bytes) != folder->length)
        return FAIL(invocation, EXIT_CODE_USAGE, "the folder's name is empty or has a NUL byte");
    folder_path_append_prefix((struct bytes){(const uint8_t *)given->bytes, given->length},
                              &prefix);
    push_files_read(&push.plan, folder->bytes, buffer_bytes(&prefix), &files);
    push.files = (struct change *)(void *)files.bytes;
    push.files_count = files.length / sizeof(*push.files);
    int exit_code = push.plan.refusal ? EXIT_CODE_OK : compare(&push, buffer_bytes(&prefix));
    if (!exit_code) {
        check_extra(&push, buffer_bytes(&prefix));
        exit_code = plan_run(&push.plan);
    }
    for (size_t i = 0; i < push.files_count; i++)
        change_free(&push.files[i]);
    buffer_free(&files);
    buffer_free(&prefix);
    plan_free(&push.plan);
    return exit_code;
}
