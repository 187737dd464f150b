/* copy and move, of a key or a prefix. The source is read at one revision. A move deletes each key in
 * the transaction that writes its copy, or after it if the value is too large for a transaction, and
 * only if it has not changed. */
#include "repl/commands/functions.h"

#include "common/clock.h"
#include "repl/client/listing.h"
#include "repl/commands/keys/plan.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct copy {
    struct plan plan;
    bool is_move;
    struct listing sources, targets;
    struct buffer key;      /* the current target */
    uint64_t checked_lease; /* the last shared lease that could be used */
    bool has_source;
};

/* Gives the change the expiry of the source. */
static int keep_expiry(struct copy *copy, const struct record *source, struct change *change)
{
    const struct invocation *invocation = copy->plan.invocation;
    const struct exchange_answer *answer = &invocation->session->client.answer;
    struct error error = {""};
    char path[32];
    change->lease = source->lease;
    if (!source->lease || source->lease == copy->checked_lease)
        return EXIT_CODE_OK;
    snprintf(path, sizeof(path), "/leases/%" PRIu64, source->lease);
    struct client_request request = {.method = "GET", .path = path};
    enum client_result result = request_send(invocation, &request, &error);
    if (result == CLIENT_ANSWERED && (answer->status == 403 || answer->status == 404)) {
        bool is_gone = answer->status == 404;
        plan_report(&copy->plan, is_gone ? EXIT_PRECONDITION : EXIT_CODE_FAILURE,
                    record_key(source),
                    is_gone ? "the key has just expired or changed: try again"
                            : "the token may not use the key's TTL or lease");
        return EXIT_CODE_OK;
    }
    int exit_code = request_check(invocation, &request, result, &error);
    if (exit_code)
        return exit_code;
    cJSON *lease = client_json(answer);
    double left_s = cJSON_GetNumberValue(cJSON_GetObjectItemCaseSensitive(lease, "remaining_s"));
    cJSON_Delete(lease);
    if (!(left_s >= 0 && left_s <= UINT32_MAX))
        return request_fail_malformed(invocation);
    if (record_is_own_lease(source->lease, source->revision)) {
        change->lease = 0;
        change->expires_ms = clock_boot_ms() + (uint64_t)(left_s * 1000);
    } else {
        copy->checked_lease = source->lease;
    }
    return EXIT_CODE_OK;
}

static int add_key(struct copy *copy, const struct record *source)
{
    const struct invocation *invocation = copy->plan.invocation;
    const struct word *from = &invocation->words[1], *to = &invocation->words[2];
    struct bytes value = record_value(source);
    uint64_t revision;
    copy->has_source = true;
    copy->key.length = 0;
    buffer_append(&copy->key, to->bytes, to->length);
    buffer_append(&copy->key, source->key.bytes + from->length, source->key.length - from->length);
    struct bytes key = buffer_bytes(&copy->key);
    int exit_code = listing_seek(&copy->targets, key, &revision);
    if (exit_code)
        return exit_code;
    if (key.length > LIMIT_KEY_BYTES_CAP)
        plan_report(&copy->plan, EXIT_CODE_FAILURE, key, "the key is longer than key_bytes_max");
    if (revision && !invocation->options->overwrite)
        plan_report(&copy->plan, EXIT_PRECONDITION, key, "the key exists; --overwrite replaces it");
    struct change put = change_new(key, &value, revision);
    exit_code = keep_expiry(copy, source, &put);
    if (exit_code) {
        change_free(&put);
        return exit_code;
    }
    exit_code = plan_add(&copy->plan, put, NULL);
    if (exit_code || !copy->is_move)
        return exit_code;
    struct change removal = change_new(record_key(source), NULL, source->revision);
    removal.is_tied = true;
    return plan_add(&copy->plan, removal, NULL);
}

/* Whether only `folder` ends with a slash, and the other one with no separator at all. */
static bool lacks_slash(const struct word *word, const struct word *folder)
{
    return folder->bytes[folder->length - 1] == '/' &&
           isalnum((unsigned char)word->bytes[word->length - 1]);
}

static int check_operands(const struct invocation *invocation)
{
    const struct word *from = &invocation->words[1], *to = &invocation->words[2];
    size_t shorter = from->length < to->length ? from->length : to->length;
    if (!shorter)
        return FAIL(invocation, EXIT_CODE_USAGE, "the source or the target is empty");
    if (invocation->options->prefix && (lacks_slash(from, to) || lacks_slash(to, from)))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "only one prefix ends with a slash: add the other");
    if (lacks_slash(from, to))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "the target ends with a slash: give the whole name of the new key");
    if (memcmp(from->bytes, to->bytes, shorter) != 0)
        return EXIT_CODE_OK;
    if (from->length == to->length)
        return FAIL(invocation, EXIT_CODE_USAGE, "the source and the target are the same");
    if (invocation->options->prefix)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "the prefixes overlap, because one begins with the other: end both with a "
                    "slash, or go through a third prefix");
    return EXIT_CODE_OK;
}

static int run(const struct invocation *invocation, bool is_move)
{
    const struct word *from = &invocation->words[1];
    bool is_prefix = invocation->options->prefix;
    /* A key is the first one of those that begin with it. */
    struct listing listing = {.invocation = invocation, .limit = is_prefix ? 0 : 1};
    struct copy copy = {.plan = {.invocation = invocation},
                        .is_move = is_move,
                        .sources = listing,
                        .targets = listing};
    copy.sources.prefix = *from;
    copy.sources.leases = copy.sources.is_one_moment = true;
    copy.targets.prefix = invocation->words[2];
    copy.targets.keys_only = true;
    int exit_code = check_operands(invocation);
    while (!exit_code && !(exit_code = listing_next(&copy.sources)) && copy.sources.has_record)
        if (is_prefix || copy.sources.record.key.length == from->length)
            exit_code = add_key(&copy, &copy.sources.record);
    if (!exit_code && !copy.has_source)
        exit_code = FAIL(invocation, EXIT_NOT_FOUND,
                         is_prefix ? "no key begins with the source"
                                   : "no such key; for all keys that begin with it, add --prefix");
    if (!exit_code)
        exit_code = plan_run(&copy.plan);
    listing_free(&copy.sources);
    listing_free(&copy.targets);
    buffer_free(&copy.key);
    plan_free(&copy.plan);
    return exit_code;
}

int command_copy(const struct invocation *invocation)
{
    return run(invocation, false);
}

int command_move(const struct invocation *invocation)
{
    return run(invocation, true);
}
