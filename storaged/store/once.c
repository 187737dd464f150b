#include "storaged/store/once.h"

#include "proto/commands/user.h"
#include "proto/message.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/tree/scout.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#define HASH_BYTES 8u

/* ---- records ---- */

/* Finds the oldest result and copies the keys of its two records. STORE_NOT_FOUND: there is none
 * up to `index`. */
static int find_oldest(struct store *store, uint64_t index, struct system_key *ret_result,
                       struct system_key *ret_index)
{
    struct system_key first = system_key_of('T', NULL, NULL),
                      last = system_key_of('T', &index, NULL);
    struct tree_record record;
    int code = system_find(store, system_bytes(&first), &record);
    if (code)
        return code;
    if (node_compare(record.key, system_bytes(&last)) > 0)
        return STORE_NOT_FOUND;
    uint64_t found = system_id_in(record.key);
    *ret_index = system_key_of('T', &found, NULL);
    *ret_result = system_key_of('I', NULL, &record.value);
    return 0;
}

static bool has_result(struct store *store, const struct once *once)
{
    struct system_key key = system_key_of('I', NULL, &(struct bytes){once->key, once->key_bytes});
    return !system_get(store, system_bytes(&key), &(struct tree_record){0});
}

bool once_is_repeated(struct store *store, struct bytes command)
{
    struct once once;
    return !once_decode(command.bytes, command.length, &once) && has_result(store, &once);
}

/* ---- applying ---- */

/* Appends the result of the contained command, which is not that of the entry. */
static int apply_contained(struct apply *apply, const struct once *once, struct buffer *into)
{
    struct buffer answer = {0};
    struct apply inner = *apply;
    inner.answer = &answer;
    inner.once_depth++;
    int code = apply_dispatch(&inner, (struct bytes){once->command, once->command_bytes});
    if (answer.length)
        buffer_append(into, answer.bytes, answer.length);
    else
        command_result_encode(into, &inner.result);
    buffer_free(&answer);
    return code;
}

static int store_result(struct store *store, const struct system_key *key,
                        const struct tree_record *record)
{
    struct system_key by_index = system_key_of('T', &record->revision, NULL);
    int code = system_put(store, record->key, record->revision, record->value);
    return code ? code
                : system_put(store, system_bytes(&by_index), record->revision,
                             (struct bytes){key->bytes + 1, key->length - 1});
}

/* Includes the client: its token or user, or else the name in its certificate. */
static uint64_t hash_of(const struct apply *apply, const struct once *once)
{
    bool is_named = !apply->token || apply->token == USER_CERTIFIED;
    uint64_t client = XXH3_64bits_withSeed(apply->author.bytes, is_named ? apply->author.length : 0,
                                           apply->token);
    return XXH3_64bits_withSeed(once->command, once->command_bytes,
                                apply->store->version_min >= ONCE_CLIENTS_SINCE ? client : 0);
}

/* A result from before the upgrade has no client, and its retry must still find it. */
static void append_answer(const struct tree_record *record, const struct once *once, uint64_t hash,
                          struct buffer *into)
{
    struct once_result result = {.status = PROTO_STATUS_KEY_REUSED};
    uint64_t stored = wire_load_u64(record->value.bytes);
    if (stored == hash || stored == XXH3_64bits(once->command, once->command_bytes))
        result = (struct once_result){.status = PROTO_STATUS_OK,
                                      .index = record->revision,
                                      .result = record->value.bytes + HASH_BYTES,
                                      .result_bytes = record->value.length - HASH_BYTES};
    once_result_encode(into, &result);
}

/* Applies the command, or finds the result of the first one. */
static int apply_once(struct apply *apply, const struct once *once)
{
    if (apply->once_depth == ONCE_DEPTH_MAX)
        return apply_invalid(apply);
    struct bytes name = {once->key, once->key_bytes};
    struct system_key key = system_key_of('I', NULL, &name);
    uint64_t hash = hash_of(apply, once);
    struct buffer value = {0};
    struct tree_record record;
    int code = system_get(apply->store, system_bytes(&key), &record);
    if (code == STORE_NOT_FOUND) {
        wire_put_u64(&value, hash);
        code = apply_contained(apply, once, &value);
        record = (struct tree_record){.key = system_bytes(&key),
                                      .revision = apply->index,
                                      .value = {value.bytes, value.length}};
        if (!code && once->is_stored)
            code = store_result(apply->store, &key, &record);
    }
    if (!code)
        append_answer(&record, once, hash, apply->answer);
    buffer_free(&value);
    return code;
}

static uint64_t scout_once(struct apply *apply, const struct once *once)
{
    if (apply->once_depth++ == ONCE_DEPTH_MAX || has_result(apply->store, once))
        return 0;
    return scout_dispatch(apply, (struct bytes){once->command, once->command_bytes});
}

COMMAND_HANDLER(ONCE, once, once_decode, apply_once, scout_once, PUTS_NO_KEY);

/* ---- forgetting ---- */

/* Deletes the oldest ONCE_FORGET_MAX results of entries up to the index in the command. */
static int apply_forget(struct apply *apply, const struct forget *forget)
{
    struct system_key result, by_index;
    int code = 0;
    for (unsigned i = 0; !code && i < ONCE_FORGET_MAX; i++) {
        code = find_oldest(apply->store, forget->index, &result, &by_index);
        if (!code)
            code = system_remove(apply->store, system_bytes(&result));
        if (!code)
            code = system_remove(apply->store, system_bytes(&by_index));
    }
    return code == STORE_NOT_FOUND ? 0 : code;
}

static uint64_t scout_forgotten(struct apply *apply, const struct forget *forget)
{
    struct tree_position at = position_in(&apply->store->trees[TREE_SYSTEM]);
    struct tree_record record;
    struct system_key last = system_key_of('T', &forget->index, NULL);
    struct scout_range old = {{last.bytes, 1}, system_bytes(&last), FORWARD, ONCE_FORGET_MAX};
    scout_range(&at.tree, old);
    for (int code = position_seek(&at, old.from, CURSOR_AFTER);
         !code && old.records-- && !position_load(&at, &record) &&
         node_compare(record.key, old.until) <= 0;
         code = position_step(&at, FORWARD))
        system_scout(apply->store, 'I', NULL, &record.value);
    return 0;
}

COMMAND_HANDLER(FORGET, forget, forget_decode, apply_forget, scout_forgotten, PUTS_NO_KEY);

bool once_has_older(struct store *store, uint64_t index)
{
    struct system_key result, by_index;
    return !find_oldest(store, index, &result, &by_index);
}
