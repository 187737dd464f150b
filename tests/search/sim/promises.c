/* Clients that create, renew and revoke leases and compete for locks, and what they rely on:
 *
 *  - A lease does not expire before its time to live has passed since it was created, and since
 *    each successful renewal was sent.
 *  - A renewal that reaches a front end in time finds its lease, however long it waits there, unless
 *    the node seems to have failed. It does not wait for the writes of clients (raftd.c).
 *  - A lease that gets the id of an earlier one has the same promises.
 *  - Time in which the storaged of the leader hangs does not count, except for its beginning.
 *  - After a lease has ended, it cannot be renewed, and revoking it again changes nothing.
 *  - A lock has one owner. Each owner has asked later than the one before, and has a higher fence
 *    number.
 *  - All nodes have the same state hash after the same entry.
 *  - When nobody renews them any more, all leases expire, also if no node leads for as long as a
 *    lease lives. A leader proposes this only once.
 *
 * Every client may renew and revoke the leases of all others, so that this often happens at the
 * same time. */
#include "tests/search/sim/cluster_private.h"

#include "common/buffer.h"
#include "common/limits.h"
#include "proto/commands/lease.h"
#include "proto/message.h"
#include "storaged/store/leases.h"
#include "storaged/store/locks.h"

#include <stdlib.h>
#include <string.h>

#define LOCKS 2u
#define KEYS 4u
#define TTL_MS_MIN LIMIT_TTL_MS_MIN
#define TTL_MS_MAX (2 * TTL_MS_MIN)
#define STALL_COUNTED_MS_MAX (TTL_MS_MAX / 4 + 260)
#define UNREACHABLE_MS 1500u /* a barrier may ignore a node for so long after it has recovered */
#define RECENT_MAX 12u       /* clients use only so many of the latest leases; the others expire */

struct promise {
    uint64_t id, ttl_ms;
    uint64_t until_ms;    /* it does not expire before */
    uint64_t ended_ms;    /* when its end was applied first; 0: it exists */
    uint64_t expired_ms;  /* when its expiration was proposed; 0: it has not expired */
    uint64_t proposed_in; /* the term in which its expiration was proposed last */
    uint64_t stalled_in, stalled_until_ms; /* the leader of this term must wait even longer */
};

/* What a client has sent. The number of the request is that in cluster->history. */
struct lease_call {
    uint64_t sent_ms;
    uint64_t until_ms; /* of the lease, when this was sent */
    uint32_t client;
    uint32_t promise; /* of a renewal */
    bool is_renewal, is_batched;
    const struct node *node; /* at whose front end the renewal has arrived in time; NULL: none */
    uint64_t arrived_ms;
    struct model_entry entry; /* of a command */
};

struct promises {
    struct promise *leases;
    uint32_t leases_count;
    struct lease_call *calls;
    uint32_t calls_count;
    uint32_t reported; /* the lease that was reported last; clients prefer it */
    uint64_t reported_until_ms;
    struct {
        uint64_t owner, fence;
    } locks[LOCKS];
    struct model_command *commands;
};

/* ---- requests ---- */

struct model_entry promises_entry(struct cluster *cluster, const uint8_t *bytes, size_t length)
{
    struct model_command *command = memory_new(sizeof(*command) + length);
    *command = (struct model_command){
        .next = cluster->promises->commands, .proposed_ms = cluster->now_ms, .length = length};
    memcpy(command->bytes, bytes, length);
    cluster->promises->commands = command;
    return (struct model_entry){
        .kind = RAFT_COMMAND, .value = ++cluster->values, .command = command};
}

static uint32_t any_recent(struct cluster *cluster)
{
    uint32_t count = cluster->promises->leases_count;
    if (cluster->now_ms < cluster->promises->reported_until_ms && chance_is(&cluster->chance, 500))
        return cluster->promises->reported;
    return count - 1 -
           (uint32_t)chance_below(&cluster->chance, count < RECENT_MAX ? count : RECENT_MAX);
}

static struct bytes any_name(struct cluster *cluster, unsigned count)
{
    static const uint8_t names[] = "abcdefgh";
    return (struct bytes){names + chance_below(&cluster->chance, count), 1};
}

static void add_lock_command(struct cluster *cluster, uint64_t lease, uint64_t ttl_ms,
                             struct buffer *into)
{
    struct bytes name = any_name(cluster, LOCKS);
    struct lock_command command = {.operation = COMMAND_RELEASE_LOCK,
                                   .lease = lease,
                                   .name = name.bytes,
                                   .name_bytes = name.length};
    if (ttl_ms) {
        command.operation = COMMAND_ACQUIRE_LOCK;
        command.ttl_ms = ttl_ms;
        command.is_waiting = chance_is(&cluster->chance, 800);
    }
    lock_command_encode(into, &command);
}

/* A key with the lease, or with a lease of its own, or without one. */
static void add_put(struct cluster *cluster, uint64_t lease, uint64_t ttl_ms, struct buffer *into)
{
    struct bytes key = any_name(cluster, KEYS);
    struct command command = {.operation = COMMAND_PUT, .key = key.bytes, .key_bytes = key.length};
    if (chance_is(&cluster->chance, 500))
        command.lease.id = lease;
    else if (chance_is(&cluster->chance, 500))
        command.lease.ttl_ms = ttl_ms;
    command_encode(into, &command);
}

bool promises_call(struct cluster *cluster, uint32_t client)
{
    struct promises *promises = cluster->promises;
    struct lease_call call = {.sent_ms = cluster->now_ms, .client = client};
    uint64_t ttl_ms = chance_between(&cluster->chance, TTL_MS_MIN, TTL_MS_MAX);
    uint64_t dice = promises->leases_count ? chance_below(&cluster->chance, 100) : 0, lease = 0;
    struct buffer bytes = {0};
    if (promises->leases_count) {
        call.promise = any_recent(cluster);
        call.until_ms = promises->leases[call.promise].until_ms;
        lease = promises->leases[call.promise].id;
    }
    if (dice < 10)
        lease_grant_encode(&bytes, &(struct lease_grant){ttl_ms});
    else if (dice < 20)
        add_lock_command(cluster, 0, ttl_ms, &bytes);
    else if (dice < 25)
        add_lock_command(cluster, lease, 0, &bytes);
    else if (dice < 30)
        lease_revoke_encode(&bytes, &(struct lease_revoke){.id = lease});
    else if (dice < 40)
        add_put(cluster, lease, ttl_ms, &bytes);
    else if (dice < 45)
        lease_grant_as_encode(&bytes, &(struct lease_grant_as){ttl_ms, lease});
    else
        call.is_renewal = dice < 95;
    call.is_batched = call.is_renewal && chance_is(&cluster->chance, 700);
    if (bytes.length)
        call.entry = promises_entry(cluster, bytes.bytes, bytes.length);
    buffer_free(&bytes);
    promises->calls =
        memory_resize(promises->calls, (promises->calls_count + 1) * sizeof(*promises->calls));
    promises->calls[promises->calls_count++] = call;
    return call.entry.command;
}

const struct model_entry *promises_command(const struct cluster *cluster, uint32_t number)
{
    return &cluster->promises->calls[number].entry;
}

void promises_lease(const struct cluster *cluster, uint32_t number, struct buffer *into)
{
    const struct lease_call *call = &cluster->promises->calls[number];
    lease_encode(into,
                 &(struct lease_request){.action = call->is_renewal ? LEASE_RENEW : LEASE_SHOW,
                                         .id = cluster->promises->leases[call->promise].id});
}

uint64_t promises_on_arrival(struct cluster *cluster, uint32_t number, const struct node *node)
{
    struct lease_call *call = &cluster->promises->calls[number];
    if (!call->is_batched)
        return 0;
    const struct promise *lease = &cluster->promises->leases[call->promise];
    call->node = cluster->now_ms < lease->until_ms ? node : NULL;
    call->arrived_ms = cluster->now_ms;
    return lease->id;
}

/* ---- answers ---- */

/* The newest lease with this id. */
static struct promise *find(struct cluster *cluster, uint64_t id)
{
    for (uint32_t i = cluster->promises->leases_count; i-- > 0;)
        if (cluster->promises->leases[i].id == id)
            return &cluster->promises->leases[i];
    return NULL;
}

static void violate(struct cluster *cluster, const struct promise *lease, const char *what)
{
    cluster_violate(cluster,
                    "lease %llu (ttl %llu ms, promised until %llu ms, expired at %llu ms, ended at "
                    "%llu ms) %s",
                    (unsigned long long)lease->id, (unsigned long long)lease->ttl_ms,
                    (unsigned long long)lease->until_ms, (unsigned long long)lease->expired_ms,
                    (unsigned long long)lease->ended_ms, what);
}

static void check_time(struct cluster *cluster, const struct promise *lease)
{
    if (lease->expired_ms && lease->expired_ms < lease->until_ms)
        violate(cluster, lease, "expires early");
}

static void on_renewed(struct cluster *cluster, struct promise *lease, uint64_t sent_ms)
{
    uint64_t until_ms = sent_ms + lease->ttl_ms;
    lease->until_ms = until_ms > lease->until_ms ? until_ms : lease->until_ms;
    check_time(cluster, lease);
}

static void check_not_found(struct cluster *cluster, const struct lease_call *call,
                            const struct promise *lease)
{
    if (!lease->ended_ms && cluster->now_ms < call->until_ms)
        violate(cluster, lease, "is not found");
    if (call->node && (!lease->ended_ms || lease->expired_ms) &&
        call->node->unreachable_ms + UNREACHABLE_MS < call->arrived_ms)
        violate(cluster, lease, "has expired while its renewal waited");
}

void promises_on_status(struct cluster *cluster, uint32_t number, uint16_t status)
{
    const struct lease_call *call = &cluster->promises->calls[number];
    struct promise *lease = &cluster->promises->leases[call->promise];
    /* If the id was granted again, either lease may have been found. */
    bool is_found = status == PROTO_STATUS_OK && find(cluster, lease->id) == lease;
    if (is_found && lease->ended_ms && lease->ended_ms < call->sent_ms)
        violate(cluster, lease, "exists after its end");
    if (status == PROTO_STATUS_NOT_FOUND)
        check_not_found(cluster, call, lease);
    cluster->result->reads += status == PROTO_STATUS_OK;
    if (is_found && call->is_renewal)
        on_renewed(cluster, lease, call->sent_ms);
    client_send_answer(cluster, call->client, number,
                       status == PROTO_STATUS_OK ? OPERATION_DONE : OPERATION_REFUSED, 0);
}

void promises_on_reply(struct cluster *cluster, uint32_t number, const struct buffer *body)
{
    struct wire_reader reader = wire_reader_of(body->bytes, body->length);
    struct message_list keys;
    struct lease_reply reply;
    if (lease_ok_decode(&reader, &reply, &keys))
        cluster_violate(cluster, "request %u has an invalid reply", number);
    promises_on_status(cluster, number, reply.status);
}

void promises_on_refusal(struct cluster *cluster, uint32_t number)
{
    client_send_answer(cluster, cluster->promises->calls[number].client, number, OPERATION_REFUSED,
                       0);
}

/* ---- entries ---- */

/* The lease that a command revokes; 0: none. */
static uint64_t revoked_by(const struct model_command *command)
{
    struct lease_revoke revoke;
    struct lock_command lock;
    if (!lease_revoke_decode(command->bytes, command->length, &revoke))
        return revoke.id;
    if (!lock_command_decode(command->bytes, command->length, &lock))
        return lock.lease;
    return 0;
}

static bool exists(struct store *store, uint64_t id)
{
    struct lease_info lease;
    return !leases_find(store, id, &lease) && lease.id == id;
}

static void check_ended(struct cluster *cluster, struct store *store,
                        const struct model_entry *entry)
{
    const struct model_command *command = entry->command;
    struct lease_revoke revoke = {0};
    (void)lease_revoke_decode(command->bytes, command->length, &revoke);
    for (uint32_t i = 0; i < cluster->promises->leases_count; i++) {
        struct promise *lease = &cluster->promises->leases[i];
        if (lease->ended_ms || exists(store, lease->id))
            continue;
        lease->ended_ms = cluster->now_ms;
        if (revoke.is_expired) {
            lease->expired_ms = command->proposed_ms;
            cluster->result->expired++;
            if (entry->term == lease->stalled_in && lease->expired_ms < lease->stalled_until_ms)
                violate(cluster, lease, "has lost the time in which storaged hung");
        }
        check_time(cluster, lease);
    }
}

bool promises_on_report(struct cluster *cluster, const struct buffer *body)
{
    struct wire_reader reader = wire_reader_of(body->bytes, body->length);
    struct message_list list;
    struct propose_record record;
    struct lease_revoke revoke;
    if (propose_decode(&reader, &list) || !propose_next(&list, &record) ||
        lease_revoke_decode(record.command, record.command_bytes, &revoke))
        return false;
    if (cluster->now_ms < cluster->promises->reported_until_ms)
        return false;
    cluster->promises->reported = (uint32_t)(find(cluster, revoke.id) - cluster->promises->leases);
    cluster->promises->reported_until_ms = cluster->now_ms + TTL_MS_MIN;
    return true;
}

void promises_reuse_id(struct cluster *cluster, const struct node *node, uint64_t delay_ms)
{
    struct scheduled command = {.kind = SAME_ID,
                                .node = (uint32_t)(node - cluster->nodes),
                                .value = cluster->promises->leases[cluster->promises->reported].id};
    uint64_t grant_ms = chance_is(&cluster->chance, 500) ? delay_ms + 1 : 0;
    timeline_add(cluster, 0, command);
    command.outcome = true;
    timeline_add(cluster, grant_ms, command);
}

/* `outcome`: the command is the grant. */
void node_on_same_id(struct cluster *cluster, struct node *node, const struct scheduled *scheduled)
{
    struct buffer bytes = {0};
    if (scheduled->outcome)
        lease_grant_as_encode(&bytes, &(struct lease_grant_as){TTL_MS_MAX, scheduled->value});
    else
        lease_revoke_encode(&bytes, &(struct lease_revoke){.id = scheduled->value});
    struct model_entry entry = promises_entry(cluster, bytes.bytes, bytes.length);
    buffer_free(&bytes);
    if (daemons_admit(node, entry.command))
        node_step_with(cluster, node, (struct raft_event){.type = RAFT_ON_PROPOSE, .count = 1},
                       NULL, &entry);
}

void promises_on_stall(struct cluster *cluster, uint64_t since_ms, uint64_t term)
{
    uint64_t stopped_ms = since_ms + STALL_COUNTED_MS_MAX;
    if (!term || cluster->now_ms <= stopped_ms)
        return;
    for (uint32_t i = 0; i < cluster->promises->leases_count; i++) {
        struct promise *lease = &cluster->promises->leases[i];
        if (lease->until_ms <= stopped_ms || lease->until_ms > since_ms + lease->ttl_ms)
            continue;
        lease->stalled_in = term;
        lease->stalled_until_ms = lease->until_ms + cluster->now_ms - stopped_ms;
    }
}

void promises_on_proposed(struct cluster *cluster, const struct model_command *command,
                          uint64_t term)
{
    struct promise *lease = find(cluster, revoked_by(command));
    if (!lease)
        return;
    if (lease->proposed_in == term)
        violate(cluster, lease, "is revoked twice by the same leader");
    lease->proposed_in = term;
}

/* The id of a lease contains the index of its entry, or is that of a lease that has ended. */
static void check_created(struct cluster *cluster, struct store *store, uint64_t index,
                          const struct model_command *command)
{
    struct promises *promises = cluster->promises;
    struct lease_grant_as grant = {.id = index * LIMIT_TXN_OPERATIONS_MAX};
    struct lease_info lease;
    if (command->bytes[0] == COMMAND_GRANT_LEASE_AS &&
        (lease_grant_as_decode(command->bytes, command->length, &grant) ||
         !find(cluster, grant.id)->ended_ms))
        return;
    if (leases_find(store, grant.id, &lease))
        return;
    cluster->result->leases++;
    promises->leases =
        memory_resize(promises->leases, (promises->leases_count + 1) * sizeof(*promises->leases));
    promises->leases[promises->leases_count++] = (struct promise){
        .id = lease.id, .ttl_ms = lease.ttl_ms, .until_ms = cluster->now_ms + lease.ttl_ms};
}

static void check_lock(struct cluster *cluster, struct store *store, unsigned number)
{
    uint64_t *owner = &cluster->promises->locks[number].owner, lease, fence;
    uint64_t *highest = &cluster->promises->locks[number].fence;
    uint8_t letter = (uint8_t)('a' + number);
    struct bytes name = {&letter, 1};
    if (locks_next(store, name, 0, &lease))
        return;
    if (locks_fence(store, lease, &fence) || lease < *owner ||
        (lease == *owner ? fence != *highest : fence <= *highest))
        cluster_violate(cluster,
                        "lock %c: lease %llu has fence number %llu after lease %llu had %llu",
                        letter, (unsigned long long)lease, (unsigned long long)fence,
                        (unsigned long long)*owner, (unsigned long long)*highest);
    *owner = lease;
    *highest = fence;
    while (!locks_next(store, name, lease + 1, &lease))
        if (locks_fence(store, lease, &fence) || fence)
            cluster_violate(cluster, "lock %c: lease %llu is a second owner", letter,
                            (unsigned long long)lease);
}

void promises_check(struct cluster *cluster, struct store *store, uint64_t index)
{
    struct model_entry *entry = &cluster->committed.entries[index - 1];
    struct applied_head head;
    uint64_t hash, before = index > 1 ? entry[-1].state_hash : 1;
    store_fill_applied(store, &head);
    memcpy(&hash, head.state_hash, sizeof(hash));
    hash |= 1;
    if (entry->state_hash && entry->state_hash != hash)
        cluster_violate(cluster, "the state hashes after entry %llu are different",
                        (unsigned long long)index);
    if (entry->state_hash || !entry->command) {
        entry->state_hash = hash;
        return;
    }
    /* This node is the first one that applies the entry. */
    entry->state_hash = hash;
    const struct promise *lease = find(cluster, revoked_by(entry->command));
    if (lease && lease->ended_ms && hash != before)
        violate(cluster, lease, "is revoked again, which changes the state");
    check_ended(cluster, store, entry);
    check_created(cluster, store, index, entry->command);
    for (unsigned i = 0; i < LOCKS; i++)
        check_lock(cluster, store, i);
}

/* ---- the run ---- */

bool promises_have_ended(struct cluster *cluster, uint64_t idle_ms)
{
    for (uint32_t i = 0; cluster->promises && i < cluster->promises->leases_count; i++) {
        struct promise *lease = &cluster->promises->leases[i];
        if (!lease->ended_ms && idle_ms > CONVERGE_MS_MAX)
            violate(cluster, lease, "has not expired");
        if (!lease->ended_ms)
            return false;
    }
    return true;
}

void promises_begin(struct cluster *cluster)
{
    cluster->promises = memory_new_zeroed(1, sizeof(*cluster->promises));
}

void promises_free(struct cluster *cluster)
{
    struct promises *promises = cluster->promises;
    if (!promises)
        return;
    while (promises->commands) {
        struct model_command *command = promises->commands;
        promises->commands = command->next;
        free(command);
    }
    free(promises->leases);
    free(promises->calls);
    free(promises);
}
