#include "storaged/salvage/system_parts.h"

#include "storaged/offline/replay.h"
#include "storaged/store/leases.h"
#include "storaged/store/system.h"
#include "storaged/store/tokens.h"
#include "storaged/store/users.h"

#define LOCKING_TOKEN "salvage"

static const struct part {
    enum system_part bit;
    const char *kinds; /* the first bytes of its records */
    const char *text;
} parts[] = {
    {PART_LEASES, "AEJKLNOQW",
     "Any leases and locks were dropped, so their keys no longer expire."},
    {PART_USERS, "BRSU", "Any users and roles of etcd were dropped."},
    {PART_TOKENS, "P", "Tokens may be missing. Check conure-repl token list."},
    {PART_RESULTS, "IT", "Any idempotency keys were dropped."},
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

static bool is_dropped(const struct losses *losses, char kind)
{
    for (const struct part *part = parts; part < PARTS_END; part++)
        if (strchr(part->kinds, kind)) /* tokens do not refer to each other */
            return part->bit != PART_TOKENS && losses->parts & part->bit;
    return false;
}

static int mend_record(struct store *store, struct bytes name, struct bytes value,
                       struct losses *losses)
{
    char kind = (char)name.bytes[0];
    struct bytes key = without_kind(name, kind);
    uint64_t lease = kind == 'A' ? wire_load_u64(value.bytes) : 0;
    struct tree_record record;
    if (is_dropped(losses, kind)) {
        if (lease)
            ranges_add(&losses->unleased, span_of_key(key));
        return system_remove(store, name);
    }
    if ((!lease && kind != ORIGIN_SYSTEM_KEY) || !losses_concern(losses, span_of_key(key)))
        return 0;
    int code = store_get(store, key, &record);
    if (code < 0 || (!code && (lease || !record.origin.version)))
        return code;
    return lease ? leases_detach(&(struct apply){.store = store}, key, lease)
                 : system_remove(store, name);
}

static int mend_records(struct store *store, struct losses *losses)
{
    struct system_key name = system_key_of(0, NULL, NULL);
    struct tree_record record;
    int code;
    while (!(code = replay_make_room(store, 0)) &&
           !(code = system_find(store, system_bytes(&name), &record))) {
        name.length = 0;
        system_append(&name, record.key.bytes, record.key.length);
        code = mend_record(store, system_bytes(&name), record.value, losses);
        if (code)
            break;
        system_append(&name, "", 1);
    }
    return code < 0 ? code : 0;
}

int system_parts_mend(struct store *store, const struct commit *commit, struct losses *losses)
{
    const struct ranges *lost = &commit->lost[TREE_SYSTEM];
    bool is_large = commit->meta.pages * PAGE_BYTES >= STORE_MEMTABLE_FROM_BYTES;
    struct system_key counting = system_key_of('C', NULL, NULL);
    for (const struct part *part = parts; part < PARTS_END; part++)
        for (const char *kind = part->kinds; *kind; kind++)
            losses->parts |= lacks(lost, *kind) ? part->bit : 0;
    if (!lacks(lost, RECORD_AUTH) && !system_has(store, RECORD_AUTH))
        losses->parts &= ~(unsigned)PART_USERS; /* there never were any */
    losses->must_lock = losses->parts & (PART_USERS | PART_TOKENS);
    name_keys(lost, 'A', &losses->unleased);
    if (commit->meta.version < PAGE_FORMAT_ORIGINS || system_has(store, ORIGIN_SYSTEM_KEY))
        name_keys(lost, ORIGIN_SYSTEM_KEY, &losses->uncertain);
    if (lacks(lost, MEMTABLE_LOG_KEY) && (is_large || commit->may_have_memtable))
        ranges_add(&losses->uncertain, SPAN_OF_ALL);
    int code = mend_records(store, losses);
    if (!code && lacks(lost, 'C')) /* origins need it (lineage.h) */
        code = system_put(store, system_bytes(&counting), store_applied_index(store),
                          (struct bytes){0});
    return code;
}

/* No secret has the hash zero. */
static int add_locking_token(struct store *store)
{
    struct buffer command = {0};
    token_create_encode(&command, &(struct token){.id = LOCKING_TOKEN});
    struct apply_entry entry = {.term = store_applied_term(store),
                                .kind = ENTRY_COMMAND,
                                .data = command.bytes,
                                .data_bytes = command.length};
    int code = replay_make_room(store, command.length);
    if (!code)
        code = store_apply(store, &entry, &(struct command_result){0});
    buffer_free(&command);
    return code;
}

int system_parts_finish(struct store *store, const struct losses *losses, struct buffer *report)
{
    for (const struct part *part = parts; part < PARTS_END; part++)
        if (losses->parts & part->bit)
            buffer_printf(report, "%s\n", part->text);
    if (!losses->must_lock || tokens_are_required(store))
        return 0;
    buffer_printf(report, "Authentication may have been on, so the token \"" LOCKING_TOKEN
                          "\" keeps all clients out.\n"
                          "With conure-repl --data-dir, create the tokens that you need, if any, "
                          "and then delete that one.\n");
    return add_locking_token(store);
}
