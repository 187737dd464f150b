/* The checks of access.h for keys. They are the same for tokens and users. */
#include "httpd/backend/auth/access.h"
#include "proto/commands/lease.h"

#include <string.h>

/* One of the rights is enough. */
static bool is_allowed(const struct request *request, uint8_t rights, struct key_span span)
{
    return rights_cover(access_rights(request), rights, span);
}

static bool is_key_allowed(const struct request *request, uint8_t rights, struct bytes key)
{
    return is_allowed(request, rights, key_span_of_key(key));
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
    if (!is_key_allowed(request, right, (struct bytes){key, key_bytes}))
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
    if (!is_allowed(request, right, key_span_of_range(start, end)))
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
    const struct token *token = NULL;
    if (!is_allowed(request, TOKEN_READ, key_span_of_prefix(start)))
        token = access_token_of(request);
    for (unsigned i = 0; token && i < token->prefixes_count; i++) {
        struct bytes part = {token->prefixes[i].prefix, token->prefixes[i].prefix_bytes};
        if (is_allowed(request, TOKEN_READ, key_span_of_prefix(part)) &&
            part.length > start.length &&
            !bytes_compare((struct bytes){part.bytes, start.length}, start))
            wire_put_blob(prefixes, part.bytes, part.length);
    }
    if (!prefixes->length)
        return access_check_range(request, TOKEN_READ, range, problem);
    busy_request_range(&request->busy, start, end, false);
    trace_add_keys(&request->trace, start, &end);
    return 0;
}

int access_check_any(const struct request *request, uint8_t right, struct problem *problem)
{
    const struct rights *rights = access_rights(request);
    return rights->is_root || (rights->on_any & right)
               ? 0
               : refuse_keys(request, right, "any key", strlen("any key"), problem);
}

int access_check_prefix(const struct request *request, uint8_t right, struct bytes prefix,
                        struct problem *problem)
{
    return is_allowed(request, right, key_span_of_prefix(prefix))
               ? 0
               : refuse_keys(request, right, (const char *)prefix.bytes, prefix.length, problem);
}

int access_check_all(const struct request *request, uint8_t right, struct problem *problem)
{
    return access_check_prefix(request, right, (struct bytes){0}, problem);
}

int access_check_maintenance(const struct request *request, struct problem *problem)
{
    return access_rights(request)->others & TOKEN_CLUSTER
               ? 0
               : access_check_all(request, TOKEN_WRITE, problem);
}

/* ---- the keys of leases ---- */

int access_check_lease_keys(const struct request *request, uint8_t rights, struct message_list keys,
                            struct problem *problem)
{
    static const char which[] = "a key of this lease";
    struct lease_key key;
    while (lease_ok_next(&keys, &key))
        if (!is_key_allowed(request, rights, (struct bytes){key.key, key.key_bytes}))
            return refuse_keys(request, TOKEN_READ, which, strlen(which), problem);
    return 0;
}

bool access_needs_key_check(const struct request *request)
{
    return !is_allowed(request, TOKEN_WRITE, key_span_of_prefix((struct bytes){0}));
}
