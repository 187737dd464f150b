/* Compares the keys of the wanted moment with the current ones. Both are read at a revision, so they are
 * the same in both passes: the first pass prints the differences, the second one writes them.
 *
 * One transaction writes as many keys as the server accepts. It fails if another client has changed one
 * of them since they were compared. Such keys are then left out.
 *
 * Keys that have expired since stay deleted, because the program that renewed them has ended. */
#include "repl/commands/history/undo.h"

#include "common/text.h"
#include "repl/client/batch.h"
#include "repl/client/listing.h"
#include "repl/client/record.h"
#include "repl/client/request.h"

#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The wanted state, and the one that is replaced. */
enum { PAST, NOW, SIDES };

struct undo {
    const struct invocation *invocation;
    char revisions[SIDES][24];
    uint64_t until; /* revisions[NOW] */
    void *ended;    /* a tree of struct ended */
    struct buffer output;
    bool has_read_changes;
    char id[24]; /* of the event that is being read */
    uint64_t differences, written, deleted, left_out;
    size_t count, json_bytes; /* of the changes */
    struct change changes[REPL_BATCH_KEYS];
};

static int compare_bytes(const void *a, size_t a_bytes, const void *b, size_t b_bytes)
{
    return bytes_compare((struct bytes){a, a_bytes}, (struct bytes){b, b_bytes});
}

/* ---- the revisions ---- */

/* `at` is NULL for the current one. */
static int find_revision(struct undo *undo, const char *at, char into[24])
{
    const struct buffer *body = &undo->invocation->session->client.answer.body;
    struct record record;
    struct client_request request = {.method = "GET",
                                     .path = "/kv?prefix=",
                                     .operand = undo->invocation->words[1],
                                     .query = "&count_only=true",
                                     .at = at};
    int exit_code = request_run(undo->invocation, &request);
    if (exit_code)
        return exit_code;
    if (!record_parse((char *)body->bytes, body->length, &record) || !record.is_end)
        return request_fail_malformed(undo->invocation);
    snprintf(into, 24, "%" PRIu64, record.revision);
    return EXIT_CODE_OK;
}

/* ---- keys that do not exist any more ---- */

struct ended {
    size_t key_bytes;
    bool is_expired; /* otherwise, a client has deleted it, or created it again */
    char key[];
};

static int compare_ended(const void *a, const void *b)
{
    const struct ended *first = a, *second = b;
    return compare_bytes(first->key, first->key_bytes, second->key, second->key_bytes);
}

static struct ended *ended_new(const struct json_text *key)
{
    struct ended *ended = memory_new_zeroed(1, sizeof(*ended) + key->length);
    ended->key_bytes = key->length;
    memcpy(ended->key, key->bytes, key->length);
    return ended;
}

static bool has_expired(const struct undo *undo, const struct json_text *key)
{
    struct ended *wanted = ended_new(key);
    void *found = tfind(wanted, &undo->ended, compare_ended);
    free(wanted);
    return found && (*(struct ended **)found)->is_expired;
}

/* The last change of a key decides. */
static void note_change(struct undo *undo, const struct record *record)
{
    struct ended *ended = ended_new(&record->key);
    struct ended **found = tsearch(ended, &undo->ended, compare_ended);
    if (!found)
        abort(); /* out of memory, as in common/buffer.c */
    (*found)->is_expired = record->is_expired;
    if (*found != ended)
        free(ended);
}

/* Returns false after the last change until `until`, or if the line is malformed. */
static bool on_line(void *context, char *line, size_t length)
{
    struct undo *undo = context;
    struct record record;
    if (!line) { /* a new answer */
        undo->id[0] = '\0';
        return true;
    }
    if (length > 4 && !memcmp(line, "id: ", 4))
        snprintf(undo->id, sizeof(undo->id), "%.*s", (int)(length - 4), line + 4);
    if (length > 6 && !memcmp(line, "data: ", 6)) {
        if (!record_parse(line + 6, length - 6, &record) || !record.has_key)
            return false; /* the event `gone` has no key */
        note_change(undo, &record);
    }
    undo->has_read_changes =
        !length && !strchr(undo->id, '.') && strtoull(undo->id, NULL, 10) >= undo->until;
    return !undo->has_read_changes;
}

/* Reads the changes between the two revisions. */
static int find_expired(struct undo *undo)
{
    struct lines lines = {.on_line = on_line, .context = undo};
    struct error error = {""};
    char query[64];
    uint64_t from = strtoull(undo->revisions[PAST], NULL, 10) + 1;
    if (from > undo->until)
        return EXIT_CODE_OK;
    snprintf(query, sizeof(query), "&from=%" PRIu64 "&until=%" PRIu64, from, undo->until);
    struct client_request request = {.method = "GET",
                                     .path = "/watch?prefix=",
                                     .operand = undo->invocation->words[1],
                                     .query = query,
                                     .on_data = lines_on_data,
                                     .on_data_context = &lines};
    enum client_result result = request_send(undo->invocation, &request, &error);
    int exit_code =
        undo->has_read_changes ? 0 : request_check(undo->invocation, &request, result, &error);
    buffer_free(&lines.text);
    return exit_code || undo->has_read_changes ? exit_code
                                               : request_fail_malformed(undo->invocation);
}

/* ---- comparing ---- */

static struct listing listing_of(const struct undo *undo, const char *at)
{
    return (struct listing){
        .invocation = undo->invocation, .prefix = undo->invocation->words[1], .at = at};
}

static bool is_same(const struct record *old, const struct record *current)
{
    return old && current &&
           (old->revision == current->revision ||
            !compare_bytes(old->value.bytes, old->value.length, current->value.bytes,
                           current->value.length));
}

/* Either record may be NULL: the key did not exist then, or does not exist now. */
typedef int difference_fn(struct undo *undo, const struct record *old,
                          const struct record *current);

static int compare(struct undo *undo, difference_fn *fn)
{
    struct listing past = listing_of(undo, undo->revisions[PAST]);
    struct listing now = listing_of(undo, undo->revisions[NOW]);
    int exit_code = listing_next(&past);
    if (!exit_code)
        exit_code = listing_next(&now);
    while (!exit_code && (past.has_record || now.has_record)) {
        const struct json_text *a = &past.record.key, *b = &now.record.key;
        int order = !now.has_record    ? -1
                    : !past.has_record ? 1
                                       : compare_bytes(a->bytes, a->length, b->bytes, b->length);
        const struct record *old = order <= 0 ? &past.record : NULL;
        const struct record *current = order >= 0 ? &now.record : NULL;
        if (!is_same(old, current) && (current || !has_expired(undo, a)))
            exit_code = fn(undo, old, current);
        if (!exit_code && old)
            exit_code = listing_next(&past);
        if (!exit_code && current)
            exit_code = listing_next(&now);
    }
    listing_free(&past);
    listing_free(&now);
    return exit_code;
}

/* ---- showing ---- */

static int print_difference(struct undo *undo, const struct record *old,
                            const struct record *current)
{
    const struct options *options = undo->invocation->options;
    struct record shown = old ? *old : *current;
    undo->differences++;
    shown.has_value = old != NULL;
    if (options->json) {
        buffer_printf(&undo->output, "{\"type\":\"%s\",", old ? "put" : "delete");
        json_append_bytes(&undo->output, "key", shown.key.bytes, shown.key.length);
        if (old) {
            buffer_printf(&undo->output, ",");
            json_append_bytes(&undo->output, "value", old->value.bytes, old->value.length);
        }
        buffer_printf(&undo->output, "}\n");
    } else {
        buffer_printf(&undo->output, old ? "put\t" : "delete\t");
        record_append(&shown, options->format, &undo->output);
    }
    return print_result(undo->invocation, &undo->output);
}

/* ---- writing ---- */

static void drop_changes(struct undo *undo)
{
    while (undo->count)
        change_free(&undo->changes[--undo->count]);
    undo->json_bytes = 0;
}

/* Leaves out the changes whose keys have another revision now. Both lists are in the order of the keys. */
static int leave_out_changed(struct undo *undo)
{
    struct listing now = listing_of(undo, NULL);
    int exit_code = EXIT_CODE_OK;
    size_t kept = 0;
    now.keys_only = true;
    for (size_t i = 0; i < undo->count; i++) {
        struct change *change = &undo->changes[i];
        uint64_t revision = 0;
        if (!exit_code)
            exit_code = listing_seek(&now, buffer_bytes(&change->key), &revision);
        if (revision == change->revision)
            undo->changes[kept++] = *change;
        else
            change_free(change);
    }
    undo->left_out += undo->count - kept;
    undo->count = kept;
    listing_free(&now);
    return exit_code;
}

static int write_changes(struct undo *undo)
{
    bool has_succeeded = false;
    int exit_code = EXIT_CODE_OK;
    while (!exit_code && !has_succeeded && undo->count) {
        exit_code = batch_write(undo->invocation, undo->changes, undo->count, &has_succeeded);
        if (!exit_code && !has_succeeded)
            exit_code = leave_out_changed(undo);
    }
    for (size_t i = 0; !exit_code && i < undo->count; i++)
        *(undo->changes[i].is_delete ? &undo->deleted : &undo->written) += 1;
    drop_changes(undo);
    return exit_code;
}

static int write_difference(struct undo *undo, const struct record *old,
                            const struct record *current)
{
    const struct record *record = old ? old : current;
    struct bytes value = record_value(record);
    struct change change =
        change_new(record_key(record), old ? &value : NULL, current ? current->revision : 0);
    int exit_code = EXIT_CODE_OK;
    if (undo->count == REPL_BATCH_KEYS || undo->json_bytes + change.json_bytes > REPL_BATCH_BYTES)
        exit_code = write_changes(undo);
    undo->changes[undo->count++] = change;
    undo->json_bytes += change.json_bytes;
    return exit_code;
}

static int print_counts(const struct undo *undo)
{
    struct buffer text = {0};
    if (undo->invocation->options->json)
        buffer_printf(&text,
                      "{\"written\":%" PRIu64 ",\"deleted\":%" PRIu64 ",\"skipped\":%" PRIu64 "}\n",
                      undo->written, undo->deleted, undo->left_out);
    else
        buffer_printf(&text,
                      "%-16s %" PRIu64 "\n%-16s %" PRIu64 "\n%-16s %" PRIu64
                      " (changed by others in the meantime)\n",
                      "written", undo->written, "deleted", undo->deleted, "skipped",
                      undo->left_out);
    return print_result(undo->invocation, &text);
}

/* ---- the command ---- */

static int run(struct undo *undo, const char *at)
{
    int exit_code = find_revision(undo, at, undo->revisions[PAST]);
    if (!exit_code)
        exit_code = find_revision(undo, NULL, undo->revisions[NOW]);
    undo->until = strtoull(undo->revisions[NOW], NULL, 10);
    if (!exit_code)
        exit_code = find_expired(undo);
    if (!exit_code)
        exit_code = compare(undo, print_difference);
    if (!exit_code && !undo->differences)
        return FAIL(undo->invocation, EXIT_CODE_OK, "nothing to do: the keys are the same");
    if (exit_code || undo->invocation->options->dry_run)
        return exit_code;
    exit_code = compare(undo, write_difference);
    if (!exit_code)
        exit_code = write_changes(undo);
    if (exit_code && undo->written + undo->deleted)
        (void)FAIL(undo->invocation, exit_code,
                   "%" PRIu64 " keys were restored; you can repeat the command with --at %s",
                   undo->written + undo->deleted, undo->revisions[PAST]);
    return exit_code ? exit_code : print_counts(undo);
}

int undo_prefix(const struct invocation *invocation, const char *at)
{
    struct undo *undo = memory_new_zeroed(1, sizeof(*undo));
    undo->invocation = invocation;
    int exit_code = run(undo, at);
    tdestroy(undo->ended, free);
    buffer_free(&undo->output);
    drop_changes(undo);
    free(undo);
    return exit_code;
}
