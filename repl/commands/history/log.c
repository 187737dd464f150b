/* The server sends the oldest version of a key, or the oldest change of a prefix, first. The log keeps
 * the last ones of each response, and prints them in the opposite order. */
#include "repl/commands/history/log.h"

#include "common/config/moment.h"
#include "common/json_writer.h"
#include "repl/client/changes.h"
#include "repl/commands/functions.h"
#include "repl/commands/history/pattern.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

struct log {
    const struct invocation *invocation;
    struct buffer *versions; /* what is printed for version i is at i % versions_max */
    uint64_t versions_max, count;
    struct buffer text;     /* the newest version first */
    uint64_t total;         /* versions in the responses that the text was made from */
    uint64_t newest;        /* the revision of the last version */
    struct pattern pattern; /* for the changes of many keys */
    bool is_complete, is_malformed;
    bool takes_all; /* of a response, however many changes it has */
};

/* The length of the text that is shown of a long value. */
static size_t short_length(const struct json_text *value)
{
    size_t length = REPL_LOG_VALUE_BYTES;
    if (value->length <= length)
        return value->length;
    while (length > REPL_LOG_VALUE_BYTES - 3 && (value->bytes[length] & 0xc0) == 0x80)
        length--; /* within a character */
    return length;
}

/* Programs take everything after the third tab as the value, so they get the author only on request. */
static bool shows_authors(const struct invocation *invocation)
{
    return invocation->options->authors || (invocation->session->display.out_is_terminal &&
                                            invocation->options->format == FORMAT_AUTO);
}

static void append_head(const struct record *record, struct buffer *into)
{
    static const char *const kinds[] = {"put", "delete", "expire"};
    buffer_printf(into, "%" PRIu64 "\t%-20.*s\t%s", record->revision, (int)record->time.length,
                  record->time.length ? (const char *)record->time.bytes : "",
                  kinds[record->is_deleted + record->is_expired]);
}

static void append_version(const struct invocation *invocation, const struct record *record,
                           struct buffer *into)
{
    enum display_format format = invocation->options->format;
    const char *value = (const char *)record->value.bytes;
    size_t length = format == FORMAT_AUTO ? short_length(&record->value) : record->value.length;
    append_head(record, into);
    if (shows_authors(invocation)) {
        buffer_append(into, "\t", 1);
        record_append_author(record, &invocation->session->display, into);
    }
    if (record->has_value)
        buffer_append(into, "\t", 1);
    if (format == FORMAT_AUTO)
        display_append_escaped(value, length, false, into);
    else
        display_append_bytes(format, value, length, into);
    buffer_printf(into, length < record->value.length ? "...\n" : "\n");
}

/* Replaces the oldest version if there are too many. Takes the memory of the text. */
static void log_add(struct log *log, struct buffer *text)
{
    struct buffer *slot = &log->versions[log->count++ % log->versions_max];
    buffer_free(slot);
    *slot = *text;
    *text = (struct buffer){0};
}

static bool log_on_line(void *context, char *line, size_t length)
{
    struct log *log = context;
    const struct options *options = log->invocation->options;
    struct buffer text = {0};
    struct record record;
    if (!line) { /* a new answer */
        log->count = 0;
        log->is_complete = log->is_malformed = false;
        return true;
    }
    if (options->json)
        buffer_append(&text, line, length + 1); /* record_parse changes it */
    if (log->is_complete || !record_parse(line, length, &record) ||
        !(record.has_key || record.is_end)) {
        log->is_malformed = true;
    } else if (record.has_key) {
        if (!options->json)
            append_version(log->invocation, &record, &text);
        log_add(log, &text);
        log->newest = record.revision;
    } else {
        log->is_complete = true;
    }
    buffer_free(&text);
    return !log->is_malformed;
}

/* The versions of the response must be older than those in the text. */
static void log_keep_response(struct log *log)
{
    for (uint64_t i = 1; i <= log->count && log->total + i <= log->versions_max; i++) {
        const struct buffer *version = &log->versions[(log->count - i) % log->versions_max];
        buffer_append(&log->text, version->bytes, version->length);
    }
    log->total += log->count;
}

static int log_request(struct log *log)
{
    const struct invocation *invocation = log->invocation;
    struct error error = {""};
    struct lines lines = {.on_line = log_on_line, .context = log};
    struct client_request request = {
        .method = "GET",
        .path = "/kv?key=",
        .operand = invocation->words[1],
        .query = invocation->options->stale ? "&versions=true&stale=true" : "&versions=true",
        .on_data = lines_on_data,
        .on_data_context = &lines};
    enum client_result result = request_send(invocation, &request, &error);
    int exit_code = log->is_malformed ? 0 : request_check(invocation, &request, result, &error);
    buffer_free(&lines.text);
    if (!exit_code && (log->is_malformed || !log->is_complete))
        return request_fail_malformed(invocation);
    if (!exit_code && !log->count)
        return FAIL(invocation, EXIT_NOT_FOUND, "no such key, and there was none in the history%s",
                    pattern_is_likely(&request.operand)
                        ? "; for many keys, \"log PATTERN --glob\" lists the changes, and \"revert "
                          "PATTERN --deleted --at MOMENT\" undoes deletions"
                        : "");
    log_keep_response(log);
    return exit_code;
}

static void log_open(struct log *log, const struct invocation *invocation, uint64_t versions_max)
{
    *log = (struct log){.invocation = invocation, .versions_max = versions_max};
    log->versions = memory_new_zeroed(versions_max, sizeof(*log->versions));
}

static void log_close(struct log *log)
{
    for (uint64_t i = 0; i < log->versions_max; i++)
        buffer_free(&log->versions[i]);
    free(log->versions);
    buffer_free(&log->text);
}

int log_find_newest(const struct invocation *invocation, uint64_t *ret_revision)
{
    struct log log;
    log_open(&log, invocation, 1);
    int exit_code = log_request(&log);
    *ret_revision = log.newest;
    log_close(&log);
    return exit_code;
}

/* ---- the changes of many keys ---- */

static void append_text_or_null(const char *name, const struct json_text *text, struct buffer *into)
{
    if (text->length)
        json_add_bytes(into, name, text->bytes, text->length);
    else
        JSON_ADD(into, name, nullptr);
}

static bool is_crowded(const struct log *log)
{
    return !log->takes_all && log->count > log->versions_max + REPL_LOG_SURPLUS_CHANGES;
}

static bool log_on_change(void *context, const struct record *record)
{
    struct log *log = context;
    const struct options *options = log->invocation->options;
    struct buffer text = {0};
    if (!pattern_matches(&log->pattern, record_key(record)) ||
        !record_is_by(record, options->author) || (options->deleted && !record->is_deleted))
        return true;
    if (options->json) { /* like a version, without its value */
        json_begin_object(&text, JSON_ALONE);
        json_add_bytes(&text, "key", record->key.bytes, record->key.length);
        if (record->is_deleted)
            JSON_ADD(&text, "deleted", true);
        if (record->is_expired)
            JSON_ADD(&text, "expired", true);
        JSON_ADD(&text, "revision", record->revision);
        append_text_or_null("time", &record->time, &text);
        append_text_or_null("author", &record->author, &text);
        json_end_line(&text);
    } else {
        append_head(record, &text);
        buffer_append(&text, "\t", 1);
        record_append_author(record, &log->invocation->session->display, &text);
        buffer_append(&text, "\t", 1);
        record_append(record, options->format, &text);
    }
    log_add(log, &text);
    return !is_crowded(log);
}

static int log_read(struct log *log, const struct changes *changes, bool takes_all,
                    uint64_t *ret_oldest)
{
    log->count = 0;
    log->takes_all = takes_all;
    return changes_read(changes, ret_oldest);
}

/* The first revision is crowded by itself, as after a range delete. Searches how many of its changes
 * can be skipped. */
static int log_read_end(struct log *log, struct changes changes, uint64_t *ret_oldest)
{
    for (uint64_t too_few = 0, too_many = UINT32_MAX;;) {
        bool is_last = too_many - too_few <= REPL_LOG_SURPLUS_CHANGES;
        changes.skip =
            is_last ? too_few
                    : MIN((too_few + too_many) / 2, 4 * (too_few + REPL_LOG_SURPLUS_CHANGES));
        int exit_code = log_read(log, &changes, is_last, ret_oldest);
        if (exit_code || *ret_oldest || is_last)
            return exit_code;
        if (is_crowded(log))
            too_few = changes.skip;
        else if (log->count <= log->versions_max)
            too_many = changes.skip;
        else
            return EXIT_CODE_OK;
    }
}

/* Reads the revisions after `since` in parts, the newest part first, until it has more changes than it
 * shows. The parts grow until one is crowded, and then the search bisects that one. A part cannot begin
 * among the revisions that a restore has skipped, but a wider one can pass them. If the history begins
 * after `since`, the search ends and sets *ret_oldest, unless that is nullptr. */
static int log_search(struct log *log, struct changes *changes, uint64_t since,
                      uint64_t *ret_oldest)
{
    uint64_t next = changes->until; /* the next part must begin earlier */
    uint64_t crowded = UINT64_MAX;  /* where the last crowded part began */
    for (uint64_t revisions = REPL_LOG_FIRST_REVISIONS;;) {
        uint64_t oldest;
        bool is_bisecting = crowded < next;
        changes->after = is_bisecting               ? crowded + (next - crowded) / 2
                         : next > since + revisions ? next - revisions
                                                    : since;
        int exit_code = log_read(log, changes, false, &oldest);
        if (!exit_code && is_crowded(log) && next - changes->after == 1)
            exit_code = log_read_end(log, *changes, &oldest);
        if (exit_code)
            return exit_code;
        if (is_crowded(log)) {
            crowded = changes->after;
            continue;
        }
        next = changes->after;
        if (!oldest) {
            log_keep_response(log);
            changes->until = next;
            if (next == since || log->total > log->versions_max)
                return EXIT_CODE_OK;
        }
        if (next > since) {
            revisions = MIN(16 * revisions, next);
        } else if (ret_oldest) {
            *ret_oldest = oldest;
            return EXIT_CODE_OK;
        } else { /* the changes of that revision may be available, too */
            since = MAX(oldest - 1, since + 1);
            next = changes->until;
            crowded = UINT64_MAX;
        }
    }
}

static int log_request_changes(struct log *log)
{
    const struct invocation *invocation = log->invocation;
    const char *moment = invocation->options->since;
    log->pattern = invocation->words_count > 1
                       ? pattern_of(invocation->options, invocation->words[1])
                       : (struct pattern){.is_prefix = true};
    struct buffer prefix = {0};
    struct changes changes = {.invocation = invocation,
                              .prefix = pattern_prefix(&log->pattern, &prefix),
                              .query = "&keys_only=true&times=true&authors=true",
                              .on_change = log_on_change,
                              .context = log};
    struct moment parsed;
    uint64_t since = 0, oldest = 0;
    int exit_code = changes_find_revision(invocation, changes.prefix, NULL, &changes.until, NULL);
    if (!exit_code && moment)
        exit_code = changes_find_revision(invocation, changes.prefix, moment, &since, &oldest);
    /* The changes since a revision may be available although the keys at that revision are not. */
    if (oldest && moment_parse(moment, &parsed) && parsed.kind == MOMENT_REVISION) {
        since = parsed.value;
        oldest = 0;
    }
    if (!exit_code && oldest <= 1) /* before revision 1, nothing has changed */
        exit_code = log_search(log, &changes, since, moment && !oldest ? &oldest : nullptr);
    if (!exit_code && oldest > 1)
        exit_code = FAIL(invocation, EXIT_CODE_FAILURE,
                         "the history begins later, at revision %" PRIu64
                         "; to list what it has, use --limit N instead of --since",
                         oldest);
    buffer_free(&prefix);
    if (!exit_code && !log->total)
        return FAIL(invocation, EXIT_NOT_FOUND,
                    "the history has no such change after revision %" PRIu64 "%s%s%s",
                    changes.after, log->pattern.is_glob ? "" : "; for a pattern with *, use --glob",
                    log->pattern.is_prefix || strchr(log->pattern.text.bytes, '*')
                        ? ""
                        : "; a pattern for many keys ends with / or *",
                    pattern_advise_on_author(invocation->options->author));
    return exit_code;
}

int command_log(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    bool has_many = options_contain(options->typed, "--prefix") || options_have_patterns(options);
    uint64_t limit = options->limit                ? options->limit
                     : has_many && !options->since ? REPL_LOG_CHANGES_DEFAULT
                                                   : REPL_LOG_VERSIONS_MAX;
    struct log log;
    if (!has_many && invocation->words_count == 1)
        return FAIL(invocation, EXIT_CODE_USAGE, "name a key, or add --prefix for all keys");
    if (!has_many && options_contain(options->typed, "--since"))
        return FAIL(invocation, EXIT_CODE_USAGE, "--since needs --prefix or --glob");
    log_open(&log, invocation, limit < REPL_LOG_VERSIONS_MAX ? limit : REPL_LOG_VERSIONS_MAX);
    int exit_code = has_many ? log_request_changes(&log) : log_request(&log);
    bool is_cut = has_many && log.total > log.versions_max && options->limit != log.versions_max;
    if (!exit_code && is_cut && limit >= REPL_LOG_VERSIONS_MAX)
        exit_code = FAIL(invocation, EXIT_CODE_FAILURE,
                         "there are more than %" PRIu64 " changes: name fewer keys, or filter with "
                         "--deleted or --author; --limit %" PRIu64 " shows only the newest",
                         log.versions_max, log.versions_max);
    if (!exit_code)
        exit_code = print_result(invocation, &log.text);
    if (!exit_code && is_cut)
        (void)FAIL(invocation, EXIT_CODE_OK,
                   "there are older changes than these %" PRIu64 ": use --since or --limit",
                   log.versions_max);
    log_close(&log);
    return exit_code;
}
