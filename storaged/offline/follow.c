#include "storaged/offline/follow.h"

#include "common/clock.h"
#include "common/config/config.h"
#include "common/wire.h"
#include "proto/contracts/follow_pipe.h"
#include "proto/message.h"
#include "storaged/etcd/refusals.h"
#include "storaged/offline/restore.h"
#include "storaged/store/leases.h"
#include "storaged/store/mirror.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* Clients wait for the last checkpoint, so it must have little to write. */
#define CHECKPOINT_INTERVAL_MS 200u
#define MESSAGE_BYTES_MAX (1u << 31) /* of protobuf */
#define SHOWN_KEY_BYTES 80u

/* Events name a lease, but not its TTL. No store that was finished contains this value. */
#define UNKNOWN_TTL_MS (LEASE_ENDING_TTL_MS + 1)
_Static_assert(UNKNOWN_TTL_MS < LIMIT_TTL_MS_MIN, "no lease of etcd has it");

struct follow {
    struct store *store;
    FILE *in, *out;
    struct follow_message message; /* the current one */
    struct buffer key, data;
    bool is_in_revision;
    bool has_all_leases; /* no event has arrived since the list of the leases */
    uint64_t checkpoint_due_ms;
    struct error error;
};

static int reply(struct follow *follow, enum follow_kind kind, const void *data, size_t length)
{
    struct follow_message message = {.kind = kind, .data_bytes = length};
    bool is_sent = fwrite(&message, sizeof(message), 1, follow->out) == 1 &&
                   (!length || fwrite(data, length, 1, follow->out) == 1) && !fflush(follow->out);
    return is_sent ? 0 : -EPIPE;
}

static int write_checkpoint(struct follow *follow)
{
    int code = store_has_changes(follow->store) ? restore_commit(follow->store, &follow->error) : 0;
    follow->checkpoint_due_ms = clock_monotonic_ms() + CHECKPOINT_INTERVAL_MS;
    return code;
}

/* ---- leases ---- */

static int refuse_lease(struct follow *follow, uint64_t id, uint64_t limit, const char *what)
{
    return error_set(&follow->error, -ERANGE,
                     "the lease %016" PRIx64 " exceeds the limit of %" PRIu64 " %s", id, limit,
                     what);
}

static int set_lease(struct follow *follow, uint64_t id, uint64_t ttl_ms)
{
    int code = mirror_set_lease(follow->store, id, ttl_ms);
    return code > 0 ? refuse_lease(follow, id, LIMIT_LEASES_MAX, "leases") : code;
}

/* The id is 0 if there is no such lease. */
static int get_lease(struct follow *follow, uint64_t id, struct lease_info *ret_lease)
{
    pager_trim_verified(store_pager(follow->store), 0);
    int code = leases_find(follow->store, id, ret_lease);
    if (code || ret_lease->id != id)
        *ret_lease = (struct lease_info){0};
    return code < 0 ? code : 0;
}

static int for_each_lease(struct follow *follow,
                          int (*visit)(struct follow *follow, const struct lease_info *lease))
{
    struct lease_info lease = {0};
    int code = 0;
    while (!code && lease.id != UINT64_MAX) {
        pager_trim_verified(store_pager(follow->store), 0);
        code = leases_find(follow->store, lease.id + 1, &lease);
        if (!code)
            code = visit(follow, &lease);
    }
    return code < 0 ? code : 0;
}

/* A watch does not show renewals, so the remaining time in the snapshot may be too short. */
static int forget_deadline(struct follow *follow, const struct lease_info *lease)
{
    return lease->deadline_ms ? set_lease(follow, lease->id, lease->ttl_ms) : 0;
}

/* If it still has keys, the list is older than its grant, or newer than its deletes. */
static int drop_unless_listed(struct follow *follow, const struct lease_info *lease)
{
    size_t count = follow->data.length / sizeof(lease->id);
    if (count &&
        bsearch(&lease->id, follow->data.bytes, count, sizeof(lease->id), wire_compare_u64))
        return 0;
    return lease->keys_count ? set_lease(follow, lease->id, UNKNOWN_TTL_MS)
                             : mirror_remove_lease(follow->store, lease->id);
}

static int require_ttl(struct follow *follow, const struct lease_info *lease)
{
    if (lease->ttl_ms != UNKNOWN_TTL_MS)
        return 0;
    return error_set(&follow->error, -EBADMSG,
                     "the copy has %" PRIu32 " keys with the lease %016" PRIx64
                     ", which etcd does not have",
                     lease->keys_count, lease->id);
}

static int on_leases(struct follow *follow)
{
    struct buffer unknown = {0};
    struct wire_reader ids = wire_reader_of(follow->data.bytes, follow->data.length);
    int code = for_each_lease(follow, drop_unless_listed);
    while (!code && ids.left >= sizeof(uint64_t)) {
        struct lease_info lease;
        uint64_t id = wire_get_u64(&ids);
        code = get_lease(follow, id, &lease);
        if (!lease.id || lease.ttl_ms == UNKNOWN_TTL_MS)
            wire_put_u64(&unknown, id);
    }
    follow->has_all_leases = true;
    if (!code)
        code = reply(follow, FOLLOW_DONE, unknown.bytes, unknown.length);
    buffer_free(&unknown);
    return code;
}

static int on_grant(struct follow *follow)
{
    uint64_t id = follow->message.lease.id, seconds = follow->message.lease.ttl_seconds;
    if (seconds > LIMIT_TTL_MS_MAX / 1000)
        return refuse_lease(follow, id, LIMIT_TTL_MS_MAX / 1000, "seconds");
    return set_lease(follow, id, seconds * 1000);
}

/* ---- events ---- */

static int refuse_key(struct follow *follow, const char *why)
{
    struct buffer name = {0};
    refusals_quote(&name, (struct bytes){follow->key.bytes, follow->key.length}, SHOWN_KEY_BYTES);
    int code =
        error_set(&follow->error, -ERANGE, "the key %.*s of revision %" PRIu64 " %s",
                  (int)name.length, (const char *)name.bytes, follow->message.event.revision, why);
    buffer_free(&name);
    return code;
}

static int check_event(struct follow *follow)
{
    uint64_t revision = follow->message.event.revision, last = store_applied_index(follow->store);
    if (revision != last + 1)
        return error_set(&follow->error, -EBADMSG,
                         "etcd's watch has sent revision %" PRIu64 " after revision %" PRIu64,
                         revision, last);
    if (!follow->key.length)
        return refuse_key(follow, "is empty");
    if (follow->key.length > LIMIT_KEY_BYTES_CAP)
        return refuse_key(follow, "is longer than the limit of 1024 bytes");
    if (follow->data.length > LIMIT_VALUE_BYTES_CAP)
        return refuse_key(follow, "has a value above the limit of 16 MiB");
    return 0;
}

/* A lease without keys may have been revoked, and granted again with another TTL. */
static int provide_lease(struct follow *follow, uint64_t id)
{
    struct lease_info lease;
    int code = get_lease(follow, id, &lease);
    return code || lease.keys_count ? code : set_lease(follow, id, UNKNOWN_TTL_MS);
}

static int check_origin(struct follow *follow, struct origin origin)
{
    uint64_t created = follow->message.event.created, version = follow->message.event.version;
    char why[192];
    if (origin.created == created && origin.version == version)
        return 0;
    snprintf(why, sizeof(why),
             "has version %" PRIu64 " and create revision %" PRIu64 " in etcd, but %" PRIu64
             " and %" PRIu64 " in the copy",
             version, created, origin.version, origin.created);
    return refuse_key(follow, why);
}

static int on_event(struct follow *follow)
{
    bool is_put = follow->message.kind == FOLLOW_PUT;
    struct command command = {.operation = is_put ? COMMAND_PUT : COMMAND_DELETE,
                              .key = follow->key.bytes,
                              .key_bytes = follow->key.length,
                              .value = follow->data.bytes,
                              .value_bytes = follow->data.length,
                              .lease.id = is_put ? follow->message.event.lease : 0};
    struct command_result result;
    struct origin origin;
    if (!follow->is_in_revision)
        mirror_begin(follow->store, follow->message.event.time_ms);
    follow->is_in_revision = true;
    follow->has_all_leases = false;
    int code = check_event(follow);
    if (!code && command.lease.id)
        code = provide_lease(follow, command.lease.id);
    if (!code)
        code = mirror_change(follow->store, &command, &result, &origin);
    if (code)
        return code;
    if (result.status != PROTO_STATUS_OK)
        return refuse_lease(follow, command.lease.id, LIMIT_BUDGET_KEYS_MAX, "keys");
    if (is_put)
        return check_origin(follow, origin);
    return result.existed ? 0 : refuse_key(follow, "was deleted in etcd, but is not in the copy");
}

static int on_commit(struct follow *follow)
{
    mirror_commit(follow->store);
    follow->is_in_revision = false;
    bool is_due =
        store_wants_checkpoint(follow->store) || clock_monotonic_ms() >= follow->checkpoint_due_ms;
    return is_due ? write_checkpoint(follow) : 0;
}

/* ---- beginning and ending ---- */

static int on_begin(struct follow *follow)
{
    struct config config = {.history_bytes_max = follow->message.history.bytes_max,
                            .history_age_ms_max = follow->message.history.age_ms_max};
    store_configure_history(follow->store, &config);
    mirror_open(follow->store);
    return for_each_lease(follow, forget_deadline);
}

static int on_sync(struct follow *follow)
{
    int code = follow->is_in_revision ? 0 : write_checkpoint(follow);
    struct applied_head head;
    store_fill_applied(follow->store, &head);
    return code ? code : reply(follow, FOLLOW_DONE, head.state_hash, sizeof(head.state_hash));
}

static int on_finish(struct follow *follow)
{
    uint64_t revision = store_applied_index(follow->store), keys = store_keys(follow->store);
    if (follow->is_in_revision || revision != follow->message.end.revision ||
        keys != follow->message.end.keys)
        return error_set(&follow->error, -EBADMSG,
                         "etcd has %" PRIu64 " keys at revision %" PRIu64
                         ", but the copy has %" PRIu64 " at revision %" PRIu64 "%s",
                         follow->message.end.keys, follow->message.end.revision, keys, revision,
                         follow->is_in_revision ? " and a part of the next one" : "");
    if (!follow->has_all_leases)
        return error_set(&follow->error, -EPROTO,
                         "the leases were not reconciled after the last event");
    int code = for_each_lease(follow, require_ttl);
    if (code)
        return code;
    store_begin_cluster(follow->store, revision + 1, FOLLOW_TERM);
    return on_sync(follow);
}

static bool read_bytes(FILE *in, uint64_t length, struct buffer *into)
{
    if (length > MESSAGE_BYTES_MAX)
        return false;
    into->length = 0;
    into->length = fread(buffer_reserve(into, length + 1), 1, length, in);
    return into->length == length;
}

static int serve(struct follow *follow)
{
    static int (*const handlers[FOLLOW_KINDS_END])(struct follow *) = {
        [FOLLOW_BEGIN] = on_begin,   [FOLLOW_PUT] = on_event,    [FOLLOW_DELETE] = on_event,
        [FOLLOW_COMMIT] = on_commit, [FOLLOW_GRANT] = on_grant,  [FOLLOW_LEASES] = on_leases,
        [FOLLOW_SYNC] = on_sync,     [FOLLOW_FINISH] = on_finish};
    const struct follow_message *message = &follow->message;
    if (message->kind >= FOLLOW_KINDS_END || !handlers[message->kind] ||
        !read_bytes(follow->in, message->key_bytes, &follow->key) ||
        !read_bytes(follow->in, message->data_bytes, &follow->data))
        return error_set(&follow->error, -EPROTO,
                         "conure-storaged has received an invalid message");
    int code = handlers[message->kind](follow);
    if (!code || follow->error.text[0])
        return code;
    if (code == -EBADMSG)
        return error_set(&follow->error, code, "the copy is damaged: %s",
                         store_damage(follow->store));
    return error_set_errno(&follow->error, code == -EBUSY ? -ENOSPC : code,
                           "cannot write the copy");
}

int follow_etcd(struct store *store, FILE *in, FILE *out)
{
    struct follow follow = {.store = store, .in = in, .out = out};
    int code = 0;
    while (!code && fread(&follow.message, sizeof(follow.message), 1, in) == 1)
        code = serve(&follow);
    if (code)
        (void)reply(&follow, FOLLOW_FAILED, follow.error.text, strlen(follow.error.text));
    buffer_free(&follow.key);
    buffer_free(&follow.data);
    return code;
}
