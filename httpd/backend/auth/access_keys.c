/* The checks of access.h for keys. They are the same for tokens and users. */
#include "httpd/backend/auth/access_state.h"
#include "httpd/http/route.h"
#include "proto/commands/lease.h"

#include <string.h>

/* ---- the rights that a request has relied on ---- */

/* In request.needs, each is followed by the stems of its bounds. The end of a key or a prefix shares that
 * of the start. */
struct need {
    uint8_t right;
    bool has_span, shares_stem;
    int16_t start_last, end_last;
    uint32_t start_bytes, end_bytes;
};

/* A user who loses a right gets another number instead. */
static bool notes_needs(const struct request *request)
{
    return request->token && request->token < USER_NUMBER_MIN && !request->route->is_stream;
}

void access_note_right(struct request *request, uint8_t right)
{
    if (notes_needs(request))
        buffer_append(&request->needs, &(struct need){.right = right}, sizeof(struct need));
}

static void note_span(struct request *request, uint8_t right, const struct key_span *span)
{
    struct bytes start = span->start.stem;
    struct bytes end = span->end.stem;
    struct need need = {.right = right,
                        .has_span = true,
                        .shares_stem = end.bytes == start.bytes && end.length <= start.length,
                        .start_last = (int16_t)span->start.last,
                        .end_last = (int16_t)span->end.last,
                        .start_bytes = (uint32_t)start.length,
                        .end_bytes = (uint32_t)end.length};
    buffer_append(&request->needs, &need, sizeof(need));
    buffer_append(&request->needs, start.bytes, start.length);
    if (!need.shares_stem)
        buffer_append(&request->needs, end.bytes, end.length);
}

bool access_covers_needs(const struct request *request, const struct rights *rights)
{
    struct need need;
    for (size_t at = 0; at < request->needs.length;) {
        memcpy(&need, request->needs.bytes + at, sizeof(need));
        const uint8_t *start = request->needs.bytes + at + sizeof(need);
        const uint8_t *end = need.shares_stem ? start : start + need.start_bytes;
        struct key_span span = {{{start, need.start_bytes}, need.start_last},
                                {{end, need.end_bytes}, need.end_last}};
        if (need.has_span ? !rights_cover(rights, need.right, span)
                          : !((rights->others | rights->on_any) & need.right))
            return false;
        at += sizeof(need) + need.start_bytes + (need.shares_stem ? 0 : need.end_bytes);
    }
    return true;
}

/* ---- keys ---- */

/* One of the rights is enough. */
static bool is_allowed(const struct request *request, uint8_t rights, struct key_span span)
{
    return rights_cover(access_rights(request), rights, span);
}

/* The same for a right on which the request relies from now on. */
static bool use_right(struct request *request, uint8_t right, struct key_span span)
{
    if (!is_allowed(request, right, span))
        return false;
    if (notes_needs(request))
        note_span(request, right, &span);
    return true;
}

static int refuse_keys(const struct request *request, uint8_t right, const char *which,
                       size_t which_bytes, struct problem *problem)
{
    static const char all[] = "all keys";
    if (!which_bytes) { /* the empty prefix */
        which = all;
        which_bytes = sizeof(all) - 1;
    }
    problem_set(problem, HTTP_FORBIDDEN, "the token '%s' lacks the permission '%s' for %.*s",
                access_client_name(request), right == TOKEN_READ ? "read" : "write",
                (int)(which_bytes < 200 ? which_bytes : 200), which);
    problem->token_error = PROBLEM_TOKEN_LACKS_RIGHT;
    return access_deny(request, problem);
}

int access_check_key(struct request *request, uint8_t right, const uint8_t *key, size_t key_bytes,
                     struct problem *problem)
{
    if (!use_right(request, right, key_span_of_key((struct bytes){key, key_bytes})))
        return refuse_keys(request, right, (const char *)key, key_bytes, problem);
    busy_request_key(&request->busy, (struct bytes){key, key_bytes}, right == TOKEN_WRITE);
    trace_add_keys(&request->trace, (struct bytes){key, key_bytes}, NULL);
    return 0;
}

int access_check_range(struct request *request, uint8_t right, const struct scan_open *range,
                       struct problem *problem)
{
    static const char which[] = "all keys of this range; they must have a common prefix that the "
                                "token names";
    struct bytes start = {range->start, range->start_bytes}, end = {range->end, range->end_bytes};
    if (!use_right(request, right, key_span_of_range(start, end)))
        return refuse_keys(request, right, which, strlen(which), problem);
    busy_request_range(&request->busy, start, end, right == TOKEN_WRITE);
    trace_add_keys(&request->trace, start, &end);
    return 0;
}

_Static_assert((4 + LIMIT_KEY_BYTES_CAP) * TOKEN_PREFIXES_MAX <= SCAN_PREFIXES_BYTES_MAX,
               "a scan takes all prefixes of a token");

int access_check_parts(struct request *request, const struct scan_open *range,
                       struct buffer *prefixes, struct problem *problem)
{
    struct bytes start = {range->start, range->start_bytes}, end = {range->end, range->end_bytes};
    const struct access_token *own = access_token_of(request);
    const struct token *token = NULL;
    if (own && !is_allowed(request, TOKEN_READ, key_span_of_prefix(start)))
        token = &own->token;
    for (unsigned i = 0; token && i < token->prefixes_count; i++) {
        struct bytes part = {token->prefixes[i].prefix, token->prefixes[i].prefix_bytes};
        if (part.length > start.length &&
            !bytes_compare((struct bytes){part.bytes, start.length}, start) &&
            use_right(request, TOKEN_READ, key_span_of_prefix(part)))
            wire_put_blob(prefixes, part.bytes, part.length);
    }
    if (!prefixes->length)
        return access_check_range(request, TOKEN_READ, range, problem);
    busy_request_range(&request->busy, start, end, false);
    trace_add_keys(&request->trace, start, &end);
    return 0;
}

int access_check_any(struct request *request, uint8_t right, struct problem *problem)
{
    const struct rights *rights = access_rights(request);
    if (!rights->is_root && !(rights->on_any & right))
        return refuse_keys(request, right, "any key", strlen("any key"), problem);
    access_note_right(request, right);
    return 0;
}

int access_check_prefix(struct request *request, uint8_t right, struct bytes prefix,
                        struct problem *problem)
{
    return use_right(request, right, key_span_of_prefix(prefix))
               ? 0
               : refuse_keys(request, right, (const char *)prefix.bytes, prefix.length, problem);
}

int access_check_all(struct request *request, uint8_t right, struct problem *problem)
{
    return access_check_prefix(request, right, (struct bytes){0}, problem);
}

int access_check_maintenance(struct request *request, struct problem *problem)
{
    return access_rights(request)->others & TOKEN_CLUSTER
               ? access_check_right(request, TOKEN_CLUSTER, problem)
               : access_check_all(request, TOKEN_WRITE, problem);
}

/* ---- the keys of leases ---- */

int access_check_lease_keys(const struct request *request, uint8_t rights, struct message_list keys,
                            struct problem *problem)
{
    static const char which[] = "a key of this lease";
    struct lease_key key;
    while (lease_ok_next(&keys, &key))
        if (!is_allowed(request, rights, key_span_of_key((struct bytes){key.key, key.key_bytes})))
            return refuse_keys(request, TOKEN_READ, which, strlen(which), problem);
    return 0;
}

bool access_needs_key_check(const struct request *request)
{
    return !is_allowed(request, TOKEN_WRITE, key_span_of_prefix((struct bytes){0}));
}
