#include "deploy/admin/migration/move/replica.h"

#include "common/wire.h"
#include "deploy/admin/node/kinds.h"
#include "deploy/admin/node/offline.h"
#include "deploy/admin/node/staging.h"
#include "proto/contracts/follow_pipe.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

struct replica {
    const struct config *config;
    pid_t pid;
    int fd;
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

static bool receive_bytes(int fd, void *into, size_t length)
{
    for (size_t at = 0; at < length;) {
        ssize_t got = recv(fd, (char *)into + at, length - at, 0);
        if (got == 0 || (got < 0 && errno != EINTR))
            return false;
        at += got > 0 ? (size_t)got : 0;
    }
    return true;
}

static int receive(struct replica *replica, struct error *error)
{
    struct follow_message reply;
    replica->data.length = 0;
    if (!receive_bytes(replica->fd, &reply, sizeof(reply)) ||
        !receive_bytes(replica->fd, buffer_reserve(&replica->data, reply.data_bytes + 1),
                       reply.data_bytes))
        return error_set(error, -EPIPE, "conure-storaged, which writes the copy, has ended");
    replica->data.length = reply.data_bytes;
    if (reply.kind == FOLLOW_DONE)
        return 0;
    return error_set(error, -EBADMSG, "%.*s", (int)reply.data_bytes,
                     (const char *)replica->data.bytes);
}

/* If storaged has ended, its last reply says why. */
static int flush(struct replica *replica, struct error *error)
{
    struct buffer *requests = &replica->requests;
    for (size_t at = 0; at < requests->length;) {
        ssize_t sent = send(replica->fd, requests->bytes + at, requests->length - at, MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR) {
            (void)shutdown(replica->fd, SHUT_WR);
            return receive(replica, error);
        }
        at += sent > 0 ? (size_t)sent : 0;
    }
    requests->length = 0;
    return 0;
}

static int call(struct replica *replica, struct error *error)
{
    int code = flush(replica, error);
    return code ? code : receive(replica, error);
}

/* ---- the snapshot ---- */

static int read_snapshot(const struct config *config, const char *flag, const char *snapshot,
                         struct replica_state *ret_state, struct error *error)
{
    char output[OFFLINE_OUTPUT_BYTES];
    struct program task = offline_task(config, KIND_STORAGED, STAGING_PATH, flag, snapshot);
    if (offline_run(task, output))
        return error_set(error, -EBADMSG, "the snapshot of etcd cannot be imported");
    uint64_t longest = 0;
    if (sscanf(output, "index=%" SCNd64 " term=%*u keys=%" SCNd64 " longest_key=%" SCNu64,
               &ret_state->revision, &ret_state->keys, &longest) < 2)
        return error_set(error, -EPROTO, "conure-storaged belongs to another version");
    if (longest > config->key_bytes_max)
        return error_set(error, -ERANGE,
                         "etcd's longest key has %" PRIu64 " bytes, and key_bytes_max is %" PRIu64
                         ": raise it on all nodes",
                         longest, config->key_bytes_max);
    return 0;
}

int replica_check(const struct config *config, const char *snapshot,
                  struct replica_state *ret_state, struct error *error)
{
    return read_snapshot(config, "--check-import", snapshot, ret_state, error);
}

int replica_open(struct replica **ret_replica, const struct config *config, const char *snapshot,
                 struct replica_state *ret_state, struct error *error)
{
    struct replica *replica = memory_new_zeroed(1, sizeof(*replica));
    struct program task = offline_task(config, KIND_STORAGED, STAGING_PATH, "--follow", NULL);
    int code = read_snapshot(config, "--restore", snapshot, ret_state, error);
    if (!code && (replica->pid = program_start(task, &replica->fd, error)) < 0)
        code = replica->pid;
    if (code) {
        free(replica);
        return code;
    }
    replica->config = config;
    replica->revision = ret_state->revision;
    add_plain(replica, (struct follow_message){
                           .kind = FOLLOW_BEGIN,
                           .history = {config->history_bytes_max, config->history_age_ms_max}});
    *ret_replica = replica;
    return 0;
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
                  (uint64_t)kv->lease}};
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
    return code ? code : flush(replica, error);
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
    int code = call(replica, error);
    struct wire_reader unknown = wire_reader_of(replica->data.bytes, replica->data.length);
    while (!code && unknown.left >= sizeof(uint64_t)) {
        uint64_t id = wire_get_u64(&unknown);
        int64_t ttl = 0;
        code = ask(context, (int64_t)id, &ttl, error);
        if (!code && ttl > 0)
            add_plain(replica,
                      (struct follow_message){.kind = FOLLOW_GRANT, .lease = {id, (uint64_t)ttl}});
    }
    return code ? code : flush(replica, error);
}

/* ---- ending ---- */

int replica_sync(struct replica *replica, struct error *error)
{
    add_plain(replica, (struct follow_message){.kind = FOLLOW_SYNC});
    return call(replica, error);
}

/* raftd creates its log while storaged writes the last checkpoint. */
int replica_finish(struct replica *replica, const struct replica_state *expected,
                   struct error *error)
{
    char position[64];
    snprintf(position, sizeof(position), "%" PRId64 ":%u", expected->revision + 1, FOLLOW_TERM);
    struct program task =
        offline_task(replica->config, KIND_RAFTD, STAGING_PATH, "--begin-cluster", position);
    add_plain(replica, (struct follow_message){
                           .kind = FOLLOW_FINISH,
                           .end = {(uint64_t)expected->revision, (uint64_t)expected->keys}});
    int code = flush(replica, error);
    if (!code && offline_run(task, NULL))
        code = error_set(error, -EIO, "conure-raftd cannot create the log of the new cluster");
    return code ? code : receive(replica, error);
}

void replica_close(struct replica *replica)
{
    if (!replica)
        return;
    (void)shutdown(replica->fd, SHUT_RDWR); /* other children may have a copy of the descriptor */
    (void)close(replica->fd);
    (void)program_wait(replica->pid);
    buffer_free(&replica->requests);
    buffer_free(&replica->data);
    free(replica);
}
