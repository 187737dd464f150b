#include "repl/client/follower.h"

#include "common/clock.h"
#include "common/progress.h"
#include "repl/client/events.h"
#include "repl/client/interrupt.h"
#include "repl/client/listing.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HTTP_GONE 410
constexpr long HTTP_UNAUTHORIZED = 401;

/* ---- pairs ---- */

static void append_bytes(struct buffer *into, struct json_text text)
{
    buffer_append(into, &text.length, sizeof(text.length));
    buffer_append(into, text.bytes, text.length);
    buffer_append(into, "", 1);
}

static struct bytes read_bytes(const struct buffer *from, size_t *at)
{
    struct bytes bytes = {from->bytes + *at + sizeof(size_t), 0};
    memcpy(&bytes.length, from->bytes + *at, sizeof(size_t));
    *at += sizeof(size_t) + bytes.length + 1;
    return bytes;
}

bool follower_read(const struct follower *follower, size_t *at, struct follower_pair *ret_pair)
{
    if (*at == follower->pairs.length)
        return false;
    ret_pair->key = read_bytes(&follower->pairs, at);
    ret_pair->value = read_bytes(&follower->pairs, at);
    return true;
}

void follower_refuse(const struct follower *follower, struct bytes key, const char *reason)
{
    struct buffer name = {0};
    display_append_escaped((const char *)key.bytes, key.length, false, &name);
    buffer_append(&name, "", 1);
    (void)FAIL(follower->invocation, 0, "%.600s: %s", (const char *)name.bytes, reason);
    buffer_free(&name);
}

/* ---- waiting ---- */

static struct word prefix_of(const struct follower *follower)
{
    return (struct word){.bytes = (const char *)follower->prefix.bytes,
                         .length = follower->prefix.length};
}

bool follower_pause(struct follower *follower)
{
    if (follower->pause_ms < REPL_FOLLOW_PAUSE_MS_MAX)
        follower->pause_ms += REPL_RETRY_MS;
    for (uint64_t ms = 0; ms < follower->pause_ms && !interrupt_requested; ms += REPL_RETRY_MS)
        (void)request_pause();
    return !interrupt_requested;
}

struct news {
    struct event_id id; /* of the last event */
    bool is_endless;    /* the request is cancelled at the first event */
    bool has_event;
    unsigned
        requests; /* the second one goes to another server, which is used only after a new list */
};

static bool news_on_line(void *context, char *line, size_t length)
{
    struct news *news = context;
    news->requests += !line;
    if (!line || news->requests > 1)
        return news->requests == 1;
    line[length] = '\0';
    if (!strncmp(line, "id: ", 4))
        (void)event_id_read(line + 4, &news->id);
    news->has_event = news->has_event || !strncmp(line, "event: ", 7);
    return !news->has_event || !news->is_endless;
}

/* Returns whether there was an event after news->id. */
static bool watch(const struct follower *follower, struct news *news)
{
    char id[EVENT_ID_BYTES], header[sizeof(EVENT_ID_HEADER) + EVENT_ID_BYTES];
    struct error error = {""};
    struct lines lines = {.on_line = news_on_line, .context = news};
    struct client_request request = {.method = "GET",
                                     .path = "/watch?prefix=",
                                     .operand = prefix_of(follower),
                                     .query = news->is_endless ? "&keys_only=true"
                                                               : "&keys_only=true&until=now",
                                     .header = header,
                                     .is_watch = true,
                                     .on_data = lines_on_data,
                                     .on_data_context = &lines};
    news->id.ordinal = 0; /* one event of a transaction is enough */
    snprintf(header, sizeof(header), EVENT_ID_HEADER "%s", event_id_format(news->id, id));
    news->has_event = false;
    news->requests = 0;
    (void)request_send(follower->invocation, &request, &error);
    buffer_free(&lines.text);
    return news->has_event;
}

/* Returns after a group of changes, or when the watch has ended or was refused. */
static void wait_for_changes(struct follower *follower)
{
    const struct invocation *invocation = follower->invocation;
    struct news news = {.id = {.tag = follower->tag, .revision = follower->revision},
                        .is_endless = true};
    uint64_t began_ms = clock_monotonic_ms();
    if (watch(follower, &news) || clock_monotonic_ms() > began_ms + REPL_FOLLOW_PAUSE_MS_MAX)
        follower->pause_ms = 0;
    if (!news.has_event) {
        if (news.requests == 1)
            client_prefer_next(&invocation->session->client, &invocation->options->servers);
        (void)follower_pause(follower);
        return;
    }
    news.is_endless = false;
    began_ms = clock_monotonic_ms();
    while (!interrupt_requested && request_pause() && watch(follower, &news) &&
           clock_monotonic_ms() < began_ms + REPL_FOLLOW_GROUP_MS_MAX)
        ;
}

/* ---- listing ---- */

/* A cluster that has lost its data must not empty the folders of its clients. */
static bool is_lost(struct follower *follower, uint64_t keys, uint64_t revision, uint64_t tag)
{
    bool is_other = revision < follower->revision || (tag && follower->tag && tag != follower->tag);
    if (!keys && is_other && !follower->is_replaced)
        (void)FAIL(
            follower->invocation, 0,
            "the cluster was replaced, and the new one has none of the keys; waiting for keys");
    follower->is_replaced = !keys && (follower->is_replaced || is_other);
    return follower->is_replaced;
}

/* Returns whether the state is to be yielded. Frees the pairs or keeps them. */
static bool take(struct follower *follower, const struct listing *listing, struct buffer *pairs,
                 uint64_t keys)
{
    uint64_t revision = strtoull(listing->revision, NULL, 10);
    bool is_new = !follower->has_state ||
                  bytes_compare((struct bytes){pairs->bytes, pairs->length},
                                (struct bytes){follower->pairs.bytes, follower->pairs.length});
    if (is_lost(follower, keys, revision, listing->tag) || !is_new) {
        is_new = false;
        buffer_free(pairs);
    } else {
        buffer_free(&follower->pairs);
        follower->pairs = *pairs;
        follower->keys = keys;
    }
    follower->revision = revision;
    follower->tag = listing->tag;
    follower->has_state = true;
    follower->has_changed = is_new;
    return is_new || follower->needs_repeat;
}

static bool is_folder(const struct record *record)
{
    struct bytes key = record_key(record);
    return !record->value.length && key.length && key.bytes[key.length - 1] == '/';
}

static int list(struct follower *follower, bool is_muted, bool *ret_yields)
{
    struct session *session = follower->invocation->session;
    struct buffer pairs = {0};
    uint64_t keys = 0;
    struct listing listing = {.invocation = follower->invocation,
                              .prefix = prefix_of(follower),
                              .at = follower->at,
                              .is_one_moment = true};
    session->is_muted = is_muted;
    int exit_code = listing_next(&listing);
    for (; !exit_code && listing.has_record; exit_code = listing_next(&listing)) {
        if (is_folder(&listing.record))
            continue;
        keys++;
        append_bytes(&pairs, listing.record.key);
        append_bytes(&pairs, listing.record.value);
    }
    session->is_muted = false;
    progress_end();
    if (exit_code)
        buffer_free(&pairs);
    else
        *ret_yields = take(follower, &listing, &pairs, keys);
    listing_free(&listing);
    return exit_code;
}

/* HTTP_GONE: the history was trimmed between two pages. */
static bool is_retried(const struct follower *follower, int exit_code)
{
    long status = follower->invocation->session->client.answer.status;
    return follower->has_state ||
           (follower->is_patient && (exit_code == EXIT_UNAVAILABLE || status == HTTP_GONE));
}

/* A follower runs for months, so its token may be rotated. A file that cannot be read changes nothing. */
static void reread_token(struct follower *follower)
{
    struct options options = *follower->invocation->options;
    struct error ignored = {""};
    if (!options.token[0] || !options.token_file ||
        options_read_token(&options, options.token_file, &ignored))
        return;
    follower->renewed_options = options;
    follower->renewed = *follower->invocation;
    follower->renewed.options = &follower->renewed_options;
    follower->invocation = &follower->renewed;
}

/* An error is printed when it begins, and again when its kind changes. */
static int list_patiently(struct follower *follower, bool *ret_yields)
{
    int printed = EXIT_CODE_OK;
    while (!interrupt_requested) {
        int exit_code = list(follower, printed, ret_yields);
        if (printed && exit_code && exit_code != printed && !interrupt_requested)
            exit_code = list(follower, false, ret_yields);
        if (printed && !exit_code)
            (void)FAIL(follower->invocation, 0, "continuing at revision %" PRIu64,
                       follower->revision);
        if (!exit_code || !is_retried(follower, exit_code))
            return exit_code;
        printed = exit_code;
        if (follower->invocation->session->client.answer.status == HTTP_UNAUTHORIZED)
            reread_token(follower);
        (void)follower_pause(follower);
    }
    return EXIT_CODE_FAILURE;
}

int follower_next(struct follower *follower)
{
    int exit_code = EXIT_CODE_OK;
    for (bool yields = false; !exit_code && !yields;) {
        if (follower->needs_repeat)
            (void)follower_pause(follower);
        else if (follower->has_state)
            wait_for_changes(follower);
        exit_code = list_patiently(follower, &yields);
    }
    follower->needs_repeat = false;
    return exit_code;
}

void follower_free(struct follower *follower)
{
    buffer_free(&follower->pairs);
}
