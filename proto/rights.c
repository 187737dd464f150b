#include "proto/rights.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define NO_BYTE (-1)
#define NO_END ((struct key_bound){.last = UINT8_MAX + 1})

struct grant {
    struct key_span span;
    uint8_t rights;
};

/* ---- spans ---- */

struct key_span key_span_of_key(struct bytes key)
{
    return (struct key_span){{key, NO_BYTE}, {key, 0}};
}

struct key_span key_span_of_prefix(struct bytes prefix)
{
    struct key_span span = {{prefix, NO_BYTE}, NO_END};
    size_t length = prefix.length;
    while (length && prefix.bytes[length - 1] == UINT8_MAX)
        length--;
    if (length)
        span.end = (struct key_bound){{prefix.bytes, length - 1}, prefix.bytes[length - 1] + 1};
    return span;
}

struct key_span key_span_of_range(struct bytes start, struct bytes end)
{
    return (struct key_span){{start, NO_BYTE},
                             end.length ? (struct key_bound){end, NO_BYTE} : NO_END};
}

/* In etcd's ranges, "\0" stands for the first key and for no end. */
static struct bytes limit_of(const uint8_t *bytes, size_t length)
{
    return (struct bytes){bytes, length == 1 && !bytes[0] ? 0 : length};
}

static struct key_span span_of(const struct permission *permission)
{
    if (!permission->end_bytes)
        return key_span_of_key((struct bytes){permission->key, permission->key_bytes});
    return key_span_of_range(limit_of(permission->key, permission->key_bytes),
                             limit_of(permission->end, permission->end_bytes));
}

static int byte_at(const struct key_bound *bound, size_t at)
{
    if (at < bound->stem.length)
        return bound->stem.bytes[at];
    return at == bound->stem.length ? bound->last : NO_BYTE;
}

static int compare(const struct key_bound *a, const struct key_bound *b)
{
    size_t common = a->stem.length < b->stem.length ? a->stem.length : b->stem.length;
    int order = common ? memcmp(a->stem.bytes, b->stem.bytes, common) : 0;
    for (size_t at = common; !order && at < common + 2; at++)
        order = byte_at(a, at) - byte_at(b, at);
    return order;
}

/* ---- rights ---- */

static void add(struct rights *rights, struct grant grant)
{
    rights->on_any |= grant.rights;
    buffer_append(&rights->spans, &grant, sizeof(grant));
}

static int compare_starts(const void *a, const void *b)
{
    return compare(&((const struct grant *)a)->span.start, &((const struct grant *)b)->span.start);
}

static void sort(struct rights *rights)
{
    if (rights->spans.length)
        qsort(rights->spans.bytes, rights->spans.length / sizeof(struct grant),
              sizeof(struct grant), compare_starts);
}

struct rights rights_of_token(const struct token *token)
{
    struct rights rights = {.others = token->rights};
    for (unsigned i = 0; i < token->prefixes_count; i++) {
        const struct token_prefix *each = &token->prefixes[i];
        add(&rights,
            (struct grant){key_span_of_prefix((struct bytes){each->prefix, each->prefix_bytes}),
                           each->right});
    }
    sort(&rights);
    return rights;
}

int rights_of_user(struct bytes name, rights_get_fn *get, void *context, struct rights *ret_rights)
{
    struct bytes value, role;
    struct user user;
    struct permission permission;
    *ret_rights = (struct rights){0};
    int code = get(context, RECORD_USER, name, &value);
    if (code || user_decode(value.bytes, value.length, &user))
        return code ? code : -EBADMSG;
    struct bytes roles = {user.roles, user.roles_bytes};
    ret_rights->is_root = user_has_role(&user, USER_ROOT);
    ret_rights->on_any = TOKEN_WRITE; /* as in etcd, every user may have leases */
    while (!code && !ret_rights->is_root && user_next_role(&roles, &role)) {
        code = get(context, RECORD_ROLE, role, &value);
        while (!code && permission_next(&value, &permission))
            if (permission.key_bytes) /* from a snapshot; in etcd, it sorts after all keys */
                add(ret_rights, (struct grant){span_of(&permission), permission.rights});
    }
    sort(ret_rights);
    return code;
}

void rights_free(struct rights *rights)
{
    buffer_free(&rights->spans);
}

/* An empty span needs the right for its start. */
bool rights_cover(const struct rights *rights, uint8_t wanted, struct key_span span)
{
    const struct grant *grants = (const void *)rights->spans.bytes;
    size_t count = rights->spans.length / sizeof(*grants);
    for (size_t i = 0; i < count && compare(&grants[i].span.start, &span.start) <= 0; i++) {
        if (!(grants[i].rights & wanted) || compare(&grants[i].span.end, &span.start) <= 0)
            continue;
        span.start = grants[i].span.end;
        if (compare(&span.start, &span.end) >= 0)
            return true;
    }
    return rights->is_root;
}
