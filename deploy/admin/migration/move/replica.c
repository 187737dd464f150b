#include "deploy/admin/migration/move/replica.h"

#include "common/clock.h"
#include "common/wire.h"
#include "proto/contracts/follow_pipe.h"

#include <errno.h>
#include <stdlib.h>

struct replica {
    replica_deliver_fn *deliver;
    void *context;
    struct buffer requests; /* not sent yet */
    struct buffer data;     /* of the last reply */
    int64_t revision;       /* replica_revision */
    uint64_t events;        /* of the next revision, which were passed on */
};

/* ---- the stream ---- */

static void add(struct replica *replica, struct follow_message message, struct bytes key,
                struct bytes data)
{
    message.key_bytes = key.length;
    message.data_bytes = data.length;
    buffer_append(&replica->requests, &message, sizeof(message));
    buffer_append(&replica->requests, key.bytes, key.length);
    buffer_append(&replica->requests, data.bytes, data.length);
}

static void add_plain(struct replica *replica, struct follow_message message)
{
    add(replica, message, (struct bytes){0}, (struct bytes){0});
}

static int deliver(struct replica *replica, enum replica_delivery delivery, struct error *error)
{
    if (!replica->requests.length)
        return 0;
    int code = replica->deliver(replica->context, delivery, buffer_bytes(&replica->requests),
                                &replica->data, error);
    replica->requests.length = 0;
    return code;
}

struct replica *replica_new(int64_t revision, replica_deliver_fn *fn, void *context)
{
    struct replica *replica = memory_new(sizeof(*replica));
    *replica = (struct replica){.deliver = fn, .context = context, .revision = revision};
    return replica;
}

/* ---- events ---- */

static void commit(struct replica *replica)
{
    add_plain(replica, (struct follow_message){.kind = FOLLOW_COMMIT});
    replica->revision++;
    replica->events = 0;
}

static int add_event(struct replica *replica, const struct etcd_event *event, struct error *error)
{
    const struct etcd_key_value *kv = event->kv;
    if (!kv || (event->type != ETCD_EVENT_PUT && event->type != ETCD_EVENT_DELETE))
        return error_set(error, -EPROTO, "etcd's watch has sent an invalid event");
    if (replica->events && kv->mod_revision != replica->revision + 1)
        commit(replica);
    struct follow_message message = {
        .kind = event->type == ETCD_EVENT_PUT ? FOLLOW_PUT : FOLLOW_DELETE,
        .event = {(uint64_t)kv->mod_revision, (uint64_t)kv->create_revision, (uint64_t)kv->version,
                  (uint64_t)kv->lease, clock_wall_ms()}};
    add(replica, message, kv->key, kv->value);
    replica->events++;
    return 0;
}

int replica_apply(struct replica *replica, const struct etcd_watch_response *response,
                  struct error *error)
{
    int code = 0;
    for (size_t i = 0; !code && i < response->events_count; i++)
        code = add_event(replica, &response->events[i], error);
    if (response->events_count)
        commit(replica);
    return code ? code : deliver(replica, REPLICA_PASS, error);
}

int64_t replica_revision(const struct replica *replica)
{
    return replica->revision;
}

/* ---- leases ---- */

int replica_set_leases(struct replica *replica, const struct etcd_lease_leases_response *list,
                       replica_ttl_fn *ask, void *context, struct error *error)
{
    struct buffer ids = {0};
    for (size_t i = 0; i < list->leases_count; i++)
        wire_put_u64(&ids, (uint64_t)list->leases[i].ID);
    if (ids.length)
        qsort(ids.bytes, list->leases_count, sizeof(uint64_t), wire_compare_u64);
    add(replica, (struct follow_message){.kind = FOLLOW_LEASES}, (struct bytes){0},
        (struct bytes){ids.bytes, ids.length});
    buffer_free(&ids);
    int code = deliver(replica, REPLICA_CALL, error);
    struct wire_reader unknown = wire_reader_of(replica->data.bytes, replica->data.length);
    while (!code && unknown.left >= sizeof(uint64_t)) {
        uint64_t id = wire_get_u64(&unknown);
        int64_t ttl = 0;
        code = ask(context, (int64_t)id, &ttl, error);
        if (!code && ttl > 0)
            add_plain(replica,
                      (struct follow_message){.kind = FOLLOW_GRANT, .lease = {id, (uint64_t)ttl}});
    }
    return code ? code : deliver(replica, REPLICA_PASS, error);
}

/* ---- ending ---- */

int replica_sync(struct replica *replica, struct error *error)
{
    add_plain(replica, (struct follow_message){.kind = FOLLOW_SYNC});
    return deliver(replica, REPLICA_CALL, error);
}

int replica_finish(struct replica *replica, const struct replica_state *expected,
                   struct error *error)
{
    int code = deliver(replica, REPLICA_PASS, error);
    add_plain(replica, (struct follow_message){
                           .kind = FOLLOW_FINISH,
                           .end = {(uint64_t)expected->revision, (uint64_t)expected->keys}});
    return code ? code : deliver(replica, REPLICA_FINISH, error);
}

void replica_free(struct replica *replica)
{
    if (!replica)
        return;
    buffer_free(&replica->requests);
    buffer_free(&replica->data);
    free(replica);
}
