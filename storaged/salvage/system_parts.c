#include "storaged/salvage/system_parts.h"

#include "storaged/offline/replay.h"
#include "storaged/salvage/lease_records.h"
#include "storaged/store/system.h"
#include "storaged/store/users.h"

static const struct part {
    enum system_part bit;
    const char *kinds; /* the first bytes of its records */
    char witness; /* it is empty if no record has this kind; 0: it is mended instead of dropped */
    const char *text;
} parts[] = {
    {PART_LEASES, "L", 0, "Leases may be missing."},
    {PART_LOCKS, "JQW", 'W', "Any locks were released."},
    {PART_USERS, "BRSU", RECORD_AUTH, "Any users and roles of etcd were dropped."},
    {PART_TOKENS, "OPX", 0, "Tokens may be missing. Check conure-repl token list."},
    {PART_RESULTS, "IT", 'T', "Any idempotency keys were dropped."},
};
#define PARTS_END (parts + sizeof(parts) / sizeof(*parts))

static bool lacks(const struct ranges *lost, char kind)
{
    const uint8_t bounds[] = {(uint8_t)kind, (uint8_t)(kind + 1)};
    return ranges_intersect(lost, (struct span){{bounds, 1}, {bounds + 1, 1}});
}

static struct bytes without_kind(struct bytes key, char kind)
{
    bool has_kind = key.length && key.bytes[0] == (uint8_t)kind;
    return has_kind ? (struct bytes){key.bytes + 1, key.length - 1} : (struct bytes){0};
}

/* For a kind whose records are named after a key. */
static void name_keys(const struct ranges *lost, char kind, struct ranges *into)
{
    for (size_t i = 0; i < lost->count; i++)
        if (lacks(&(struct ranges){&lost->spans[i], 1}, kind))
            ranges_add(into, (struct span){without_kind(lost->spans[i].start, kind),
                                           without_kind(lost->spans[i].end, kind)});
}

static bool is_affected(struct store *store, const struct ranges *lost, const struct part *part)
{
    bool lacks_any = part->bit == PART_LOCKS && lacks(lost, 'L');
    for (const char *kind = part->kinds; *kind; kind++)
        lacks_any = lacks_any || lacks(lost, *kind);
    return lacks_any &&
           (!part->witness || lacks(lost, part->witness) || system_has(store, part->witness));
}

/* A separate origin needs a key without one (store/lineage.h). */
static bool is_dropped(struct store *store, const struct losses *losses, struct bytes name)
{
    char kind = (char)name.bytes[0];
    struct tree_record record;
    for (const struct part *part = parts; part < PARTS_END; part++)
        if (strchr(part->kinds, kind))
            return part->witness && losses->parts & part->bit;
    return kind == ORIGIN_SYSTEM_KEY &&
           (store_get(store, without_kind(name, kind), &record) || record.origin.version);
}

static int mend_records(struct store *store, struct losses *losses)
{
    struct lease_records leases = {.store = store, .losses = losses};
    struct system_key name = system_key_of(0, NULL, NULL);
    struct tree_record record;
    int code = 0;
    while (!code && !(code = system_find(store, system_bytes(&name), &record))) {
        name.length = 0;
        system_append(&name, record.key.bytes, record.key.length);
        record.key = system_bytes(&name);
        code = is_dropped(store, losses, record.key) ? system_remove(store, record.key)
                                                     : lease_records_mend(&leases, &record);
        if (!code)
            code = replay_reserve(store, 0);
        system_append(&name, "", 1);
    }
    return code < 0 ? code : lease_records_finish(&leases);
}

int system_parts_mend(struct store *store, const struct commit *commit, struct losses *losses)
{
    const struct ranges *lost = &commit->lost[TREE_SYSTEM];
    bool is_large = commit->meta.pages * PAGE_BYTES >= STORE_MEMTABLE_FROM_BYTES;
    struct system_key counting = system_key_of('C', NULL, NULL);
    for (const struct part *part = parts; part < PARTS_END; part++)
        losses->parts |= is_affected(store, lost, part) ? part->bit : 0;
    losses->must_lock = losses->parts & PART_USERS || lacks(lost, 'P');
    if (lacks(lost, 'K') || lacks(lost, 'L'))
        name_keys(lost, 'A', &losses->unleased);
    if (commit->meta.version < PAGE_FORMAT_ORIGINS || system_has(store, ORIGIN_SYSTEM_KEY))
        name_keys(lost, ORIGIN_SYSTEM_KEY, &losses->uncertain);
    if (lacks(lost, MEMTABLE_LOG_KEY) && (is_large || commit->may_have_memtable))
        ranges_add(&losses->uncertain, SPAN_OF_ALL);
    int code = replay_reserve(store, 0);
    if (!code)
        code = mend_records(store, losses);
    if (!code && lacks(lost, 'C')) /* origins need it (lineage.h) */
        code = system_put(store, system_bytes(&counting), store_applied_index(store),
                          (struct bytes){0});
    return code;
}

/* No secret has the hash zero. */
static int add_locking_token(struct store *store)
{
    struct system_key name = system_key_of('P', &(uint64_t){TOKEN_SALVAGE}, NULL);
    struct buffer value = {0};
    token_encode(&value, &(struct token){.id = TOKEN_SALVAGE_ID});
    int code = replay_reserve(store, value.length);
    if (!code)
        code = system_put(store, system_bytes(&name), store_applied_index(store),
                          buffer_bytes(&value));
    buffer_free(&value);
    return code;
}

int system_parts_finish(struct store *store, const struct losses *losses, struct buffer *report)
{
    for (const struct part *part = parts; part < PARTS_END; part++)
        if (losses->parts & part->bit)
            buffer_printf(report, "%s\n", part->text);
    if (!losses->must_lock || users_are_enabled(store))
        return 0;
    buffer_printf(report,
                  "Authentication may have been on, so the token \"" TOKEN_SALVAGE_ID
                  "\" keeps out all clients without a token. etcd's auth is disabled.\n"
                  "With conure-repl --data-dir, create the tokens that you need. If etcd's auth "
                  "was enabled, create its users and roles, and run etcdctl auth enable.\n"
                  "Only then delete that token. See deploy/docs/security.md#after-a-salvage.\n");
    return add_locking_token(store);
}
