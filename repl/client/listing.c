#include "repl/client/listing.h"

#include "common/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

static uint64_t page_keys_max(const struct listing *listing)
{
    return listing->at ? REPL_PAGE_KEYS_AT : REPL_PAGE_KEYS;
}

static void append_query(const struct listing *listing, struct buffer *into)
{
    uint64_t left = listing->limit ? listing->limit - listing->keys : UINT64_MAX;
    uint64_t keys = listing->page_keys < left ? listing->page_keys : left;
    buffer_printf(into, "&limit=%" PRIu64, keys);
    if (listing->after.length) {
        buffer_printf(into, "&after=");
        url_append_encoded(into, (const char *)listing->after.bytes, listing->after.length);
    }
    url_append_parameter(into, "delimiter", listing->delimiter);
    url_append_parameter(into, "search", listing->search);
    if (listing->keys_only)
        buffer_printf(into, "&keys_only=true");
    if (listing->leases)
        buffer_printf(into, "&leases=true");
    if (listing->stale)
        buffer_printf(into, "&stale=true");
    buffer_append(into, "", 1);
}

/* It is in the last line. 0: the page is malformed. */
static uint64_t revision_of_page(const struct buffer *page)
{
    const uint8_t *newline = page->length ? memrchr(page->bytes, '\n', page->length - 1) : nullptr;
    struct buffer line = {};
    struct record end;
    if (newline)
        buffer_append(&line, newline + 1, (size_t)(page->bytes + page->length - newline - 1));
    else
        buffer_append(&line, page->bytes, page->length);
    bool is_valid = line.length && record_parse((char *)line.bytes, line.length, &end);
    buffer_free(&line);
    return is_valid ? end.revision : 0;
}

/* Whether the page must be requested in another way, which this prepares. A stale read cannot name a moment, so
 * it goes on only while the node's revision stays the same, as in an outage. */
static bool is_to_be_repeated(struct listing *listing, enum client_result result)
{
    const struct exchange_answer *answer = &listing->invocation->session->client.answer;
    long status = result == CLIENT_ANSWERED ? answer->status : 0;
    if (result == CLIENT_FAILED && listing->page_keys > 1) { /* the answer was too large */
        listing->page_keys = listing->page_keys > 16 ? listing->page_keys / 16 : 1;
    } else if ((status == 410 || result == CLIENT_UNAVAILABLE) && listing->may_leave_moment &&
               listing->at) {
        /* An answer breaks off if the history loses the moment while it is being sent. */
        listing->at = nullptr;
        listing->is_one_moment = false;
    } else if (status == 200 && listing->stale && listing->is_one_moment &&
               listing->first_revision &&
               revision_of_page(&answer->body) != listing->first_revision) {
        listing->at = listing->revision;
        listing->stale = false;
    } else {
        return false;
    }
    return true;
}

static int request_page(struct listing *listing)
{
    const struct exchange_answer *answer = &listing->invocation->session->client.answer;
    const struct buffer *body = &answer->body;
    struct error error = {""};
    struct buffer query = {};
    struct client_request request;
    enum client_result result;
    if (!listing->page_keys)
        listing->page_keys = page_keys_max(listing);
    do {
        query.length = 0;
        append_query(listing, &query);
        request = (struct client_request){.method = "GET",
                                          .path = "/kv?prefix=",
                                          .operand = listing->prefix,
                                          .query = (const char *)query.bytes,
                                          .at = listing->at,
                                          .is_large = listing->page_keys == 1};
        result = request_send(listing->invocation, &request, &error);
    } while (is_to_be_repeated(listing, result));
    int exit_code = request_check(listing->invocation, &request, result, &error);
    buffer_free(&query);
    listing->page.length = listing->next = 0;
    buffer_append(&listing->page, body->bytes, body->length);
    if (!listing->first_revision) {
        struct event_id id;
        listing->first_revision = revision_of_page(body);
        listing->tag = event_id_read(answer->event_id, &id) ? id.tag : 0;
    }
    listing->page_begin = listing->keys;
    listing->is_in_page = true;
    return exit_code;
}

/* Half of an answer is expected to be full, if the next values are as large as those of this page. */
static void choose_page_keys(struct listing *listing)
{
    uint64_t keys = listing->keys - listing->page_begin, max = page_keys_max(listing);
    uint64_t fitting = keys * (REPL_ANSWER_BYTES_MAX / 2) / (listing->page.length + 1) + 1;
    uint64_t useful = listing->seeks > 1 ? listing->seeks * REPL_SEEK_KEYS
                      : listing->seeks   ? REPL_SEEK_KEYS_ALONE
                                         : max;
    listing->page_keys = MIN(MIN(fitting, max), useful);
    listing->seeks = 0;
}

static int end_page(struct listing *listing)
{
    const struct record *end = &listing->record;
    listing->is_in_page = false;
    listing->is_last_page = !end->more || !end->next.length || listing->keys == listing->limit;
    listing->after.length = 0;
    buffer_append(&listing->after, end->next.bytes, end->next.length);
    snprintf(listing->revision, sizeof(listing->revision), "%" PRIu64, end->revision);
    if ((listing->is_one_moment && !listing->stale) || listing->at)
        listing->at = listing->revision;
    choose_page_keys(listing);
    return listing->on_page ? listing->on_page(listing->context) : EXIT_CODE_OK;
}

/* Reads the next line of the page: a key or the end. */
static bool read_line(struct listing *listing)
{
    struct record *record = &listing->record;
    char *line = (char *)listing->page.bytes + listing->next;
    size_t left = listing->page.length - listing->next;
    const char *newline = left ? memchr(line, '\n', left) : NULL;
    size_t length = newline ? (size_t)(newline - line) : 0;
    listing->json.length = 0;
    if (listing->keeps_json && newline) /* record_parse changes the line */
        buffer_append(&listing->json, line, length + 1);
    listing->next += length + 1;
    if (!newline || !record_parse(line, length, record))
        return false;
    return record->has_key ? !listing->limit || listing->keys < listing->limit
                           : record->is_end && listing->next == listing->page.length;
}

/* Lets the next page begin shortly before the key. */
static void skip_to(struct listing *listing, struct bytes key)
{
    struct buffer before = {};
    buffer_append(&before, key.bytes, key.length);
    if (!before.bytes[before.length - 1]--)
        before.length--;
    if (bytes_begin_with(buffer_bytes(&before), word_bytes(&listing->prefix)) &&
        bytes_compare(buffer_bytes(&before), buffer_bytes(&listing->after)) > 0) {
        listing->after.length = 0;
        buffer_append(&listing->after, before.bytes, before.length);
    }
    buffer_free(&before);
}

/* `sought` may be nullptr. */
static int advance(struct listing *listing, const struct bytes *sought)
{
    int exit_code = EXIT_CODE_OK;
    listing->has_record = false;
    while (!exit_code && !listing->has_record && (listing->is_in_page || !listing->is_last_page)) {
        if (!listing->is_in_page && sought)
            skip_to(listing, *sought);
        if (!listing->is_in_page)
            exit_code = request_page(listing);
        else if (!read_line(listing))
            exit_code = request_fail_malformed(listing->invocation);
        else if (listing->record.has_key)
            listing->has_record = true;
        else
            exit_code = end_page(listing);
    }
    listing->keys += listing->has_record;
    if (listing->has_record)
        progress_count("keys read", listing->keys, 0);
    return exit_code;
}

int listing_next(struct listing *listing)
{
    return advance(listing, nullptr);
}

int listing_seek(struct listing *listing, struct bytes key, uint64_t *ret_revision)
{
    const struct record *record = &listing->record;
    int exit_code = listing->has_record ? EXIT_CODE_OK : advance(listing, &key);
    while (!exit_code && listing->has_record && bytes_compare(record_key(record), key) < 0)
        exit_code = advance(listing, &key);
    listing->seeks++;
    bool exists = listing->has_record && !bytes_compare(record_key(record), key);
    *ret_revision = exists ? record->revision : 0;
    return exit_code;
}

void listing_free(struct listing *listing)
{
    buffer_free(&listing->json);
    buffer_free(&listing->page);
    buffer_free(&listing->after);
}
