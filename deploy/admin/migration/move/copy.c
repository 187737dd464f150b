#include "deploy/admin/migration/move/copy.h"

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

struct copy {
    const struct config *config;
    const char *founders;
    pid_t pid;
    int fd;
};

/* ---- the stream ---- */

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

static int receive(struct copy *copy, struct buffer *data, struct error *error)
{
    struct follow_message reply;
    data->length = 0;
    if (!receive_bytes(copy->fd, &reply, sizeof(reply)) ||
        !receive_bytes(copy->fd, buffer_reserve(data, reply.data_bytes + 1), reply.data_bytes))
        return error_set(error, -EPIPE, "conure-storaged, which writes the copy, has ended");
    data->length = reply.data_bytes;
    if (reply.kind == FOLLOW_DONE)
        return 0;
    return error_set(error, -EBADMSG, "%.*s", (int)reply.data_bytes, (const char *)data->bytes);
}

static bool send_bytes(int fd, struct bytes requests)
{
    for (size_t at = 0; at < requests.length;) {
        ssize_t sent = send(fd, requests.bytes + at, requests.length - at, MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR)
            return false;
        at += sent > 0 ? (size_t)sent : 0;
    }
    return true;
}

static int begin_log(const struct copy *copy, struct bytes request, struct error *error)
{
    char position[64];
    struct follow_message finish;
    if (request.length != sizeof(finish))
        return error_set(error, -EPROTO, "the end of the stream is invalid");
    memcpy(&finish, request.bytes, sizeof(finish));
    snprintf(position, sizeof(position), "%" PRIu64 ":%u", finish.end.revision + 1, FOLLOW_TERM);
    struct program task =
        offline_task(copy->config, KIND_RAFTD, STAGING_PATH, "--begin-cluster", position);
    task.words[OFFLINE_WORDS] = copy->founders ? "--founders" : NULL;
    task.words[OFFLINE_WORDS + 1] = copy->founders;
    if (offline_run(task, NULL))
        return error_set(error, -EIO, "conure-raftd cannot create the log of the new cluster");
    return 0;
}

/* If storaged has ended, its last reply says why. raftd creates its log while storaged writes the last
 * checkpoint. */
int copy_deliver(void *context, enum replica_delivery delivery, struct bytes requests,
                 struct buffer *ret_reply, struct error *error)
{
    struct copy *copy = context;
    if (!send_bytes(copy->fd, requests)) {
        (void)shutdown(copy->fd, SHUT_WR);
        return receive(copy, ret_reply, error);
    }
    int code = delivery == REPLICA_FINISH ? begin_log(copy, requests, error) : 0;
    return code || delivery == REPLICA_PASS ? code : receive(copy, ret_reply, error);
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

int copy_check(const struct config *config, const char *snapshot, struct replica_state *ret_state,
               struct error *error)
{
    return read_snapshot(config, "--check-import", snapshot, ret_state, error);
}

int copy_open(struct copy **ret_copy, const struct config *config, const char *snapshot,
              const char *founders, struct replica_state *ret_state, struct error *error)
{
    struct copy copy = {config, founders};
    struct follow_message begin = {
        .kind = FOLLOW_BEGIN, .history = {config->history_bytes_max, config->history_age_ms_max}};
    struct program task = offline_task(config, KIND_STORAGED, STAGING_PATH, "--follow", NULL);
    int code = read_snapshot(config, "--restore", snapshot, ret_state, error);
    if (!code && (copy.pid = program_start(task, &copy.fd, error)) < 0)
        code = copy.pid;
    if (code)
        return code;
    (void)send_bytes(copy.fd, (struct bytes){(const uint8_t *)&begin, sizeof(begin)});
    *ret_copy = memcpy(memory_new(sizeof(copy)), &copy, sizeof(copy));
    return 0;
}

void copy_close(struct copy *copy)
{
    if (!copy)
        return;
    (void)shutdown(copy->fd, SHUT_RDWR); /* other children may have a copy of the descriptor */
    (void)close(copy->fd);
    (void)program_wait(copy->pid);
    free(copy);
}
