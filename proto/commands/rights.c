#include "proto/commands/rights.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define NO_BYTE (-1)
#define NO_END ((struct key_bound){.last = UINT8_MAX + 1})

struct grant {
    struct key_span span;
    uint8_t rights;
};

/* The indexes of the grants with the start and the end of keys that have a right without a gap. */
struct grant_union {
    uint32_t first, last;
};

#define UNIONS_COUNT (TOKEN_READ | TOKEN_WRITE)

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

size_t key_bound_write(const struct key_bound *bound, uint8_t into[LIMIT_KEY_BYTES_CAP + 1])
{
    size_t length = 0;
    if (bound->last > UINT8_MAX)
        return 0;
    for (; length <= LIMIT_KEY_BYTES_CAP && byte_at(bound, length) != NO_BYTE; length++)
        into[length] = (uint8_t)byte_at(bound, length);
    return length;
}

/* ---- rights ---- */

static void add(struct rights *rights, struct grant grant)
{
    rights->on_any |= grant.rights;
    buffer_append(&rights->spans, &grant, sizeof(grant));
}

struct progress {
    void (*on_step)(void *context);
    void *context;
};

static void note_step(const struct progress *progress)
{
    if (progress->on_step)
        progress->on_step(progress->context);
}

static int compare_starts(const void *a, const void *b, void *progress)
{
    note_step(progress);
    return compare(&((const struct grant *)a)->span.start, &((const struct grant *)b)->span.start);
}

/* The grants are added in the order of their starts. */
static void unite(struct buffer *unions, const struct grant *grants, uint32_t next)
{
    struct grant_union *last =
        unions->length ? (struct grant_union *)(void *)(unions->bytes + unions->length) - 1 : NULL;
    const struct key_span *span = &grants[next].span;
    if (compare(&span->start, &span->end) >= 0)
        return;
    if (!last || compare(&grants[last->last].span.end, &span->start) < 0)
        buffer_append(unions, &(struct grant_union){next, next}, sizeof(struct grant_union));
    else if (compare(&grants[last->last].span.end, &span->end) < 0)
        last->last = next;
}

static void sort(struct rights *rights, struct progress progress)
{
    struct grant *grants = (void *)rights->spans.bytes;
    size_t count = rights->spans.length / sizeof(*grants);
    if (count)
        qsort_r(grants, count, sizeof(*grants), compare_starts, &progress);
    for (uint32_t i = 0; i < count; i++) {
        note_step(&progress);
        for (unsigned wanted = 1; wanted <= UNIONS_COUNT; wanted++)
            if (grants[i].rights & wanted)
                unite(&rights->unions[wanted - 1], grants, i);
    }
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
    sort(&rights, (struct progress){0});
    return rights;
}

int rights_of_user(struct bytes name, rights_get_fn *get, void (*on_step)(void *context),
                   void *context, struct rights *ret_rights)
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
    if (code >= 0)
        sort(ret_rights, (struct progress){on_step, context});
    return code;
}

size_t rights_bytes(const struct rights *rights)
{
    size_t bytes = rights->spans.capacity;
    for (unsigned i = 0; i < UNIONS_COUNT; i++)
        bytes += rights->unions[i].capacity;
    return bytes;
}

void rights_free(struct rights *rights)
{
    buffer_free(&rights->spans);
    for (unsigned i = 0; i < UNIONS_COUNT; i++)
        buffer_free(&rights->unions[i]);
}

/* The end of the union that contains `start`, or NULL. */
static const struct key_bound *find_end(const struct rights *rights, uint8_t wanted,
                                        const struct key_bound *start)
{
    const struct grant *grants = (const void *)rights->spans.bytes;
    const struct grant_union *unions = (const void *)rights->unions[wanted - 1].bytes;
    size_t low = 0, high = rights->unions[wanted - 1].length / sizeof(*unions);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (compare(&grants[unions[middle].first].span.start, start) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    const struct key_bound *end = low ? &grants[unions[low - 1].last].span.end : NULL;
    return end && compare(end, start) > 0 ? end : NULL;
}

const struct key_bound *rights_end(const struct rights *rights, uint8_t wanted, struct bytes key)
{
    return find_end(rights, wanted, &(struct key_bound){key, NO_BYTE});
}

/* An empty span needs the right for its start. */
bool rights_cover(const struct rights *rights, uint8_t wanted, struct key_span span)
{
    if (rights->is_root)
        return true;
    const struct key_bound *end = find_end(rights, wanted, &span.start);
    return end && compare(end, &span.end) >= 0;
}
