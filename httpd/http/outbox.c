#include "httpd/http/outbox.h"

#include "common/worker.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* Shortens the parts by what the socket takes. Returns 0, -EAGAIN, or the error of the channel. */
static int transmit(struct channel *channel, struct iovec *parts, unsigned count, size_t *total)
{
    for (unsigned done = 0; done < count;) {
        ssize_t sent = channel_send(channel, parts + done, count - done);
        if (sent < 0)
            return (int)sent;
        done += channel_drop_sent(parts + done, count - done, (size_t)sent);
        *total += (size_t)sent;
    }
    return 0;
}

/* `unsent` does not have the rest of this write yet. */
static void note_write(struct outbox *outbox, int code, size_t sent)
{
    struct connection *connection = outbox->connection;
    if (sent || !outbox->unsent.length)
        outbox->sent_ms = loop_now_ms(connection->server->loop);
    connection->is_blocked = code == -EAGAIN;
    outbox->is_broken = outbox->is_broken || (code && code != -EAGAIN);
}

static void count_memory(struct outbox *outbox)
{
    size_t bytes = outbox->lent_bytes + outbox->unsent.length;
    outbox->connection->server->sender_bytes += bytes - outbox->counted_bytes;
    outbox->counted_bytes = bytes;
}

/* ---- jobs of the sender ---- */

struct job {
    struct worker_job work;
    struct outbox *outbox;
    bool may_receive;
    struct buffer frames, received;
    size_t sent;
};

static bool is_large(const struct job *job)
{
    return job->frames.length >= HTTPD_LENT_BYTES_MIN;
}

/* A small job may still receive much. */
static size_t weight_of(const struct job *job)
{
    return MAX(job->frames.length, HTTPD_INPUT_BYTES_MAX);
}

/* Returns false at the end of the connection. */
static bool receive(struct channel *channel, struct buffer *into)
{
    uint8_t bytes[HTTPD_INPUT_BYTES_MAX];
    while (into->length < sizeof(bytes)) {
        ssize_t count = channel_receive(channel, bytes, sizeof(bytes) - into->length);
        if (count <= 0)
            return count == -EAGAIN;
        buffer_append(into, bytes, (size_t)count);
    }
    return true;
}

/* In the sender's thread. */
static int run_job(void *context)
{
    struct job *job = context;
    struct outbox *outbox = job->outbox;
    struct channel *channel = &outbox->connection->channel;
    struct iovec part = {job->frames.bytes, job->frames.length};
    int code = outbox->is_stopped ? -EAGAIN : transmit(channel, &part, 1, &job->sent);
    if (!code && job->may_receive && !receive(channel, &job->received))
        code = -EPIPE;
    outbox->is_stopped = code != 0;
    return code;
}

/* It ends no request and no connection, because outbox_close of another one may be calling it. */
static void end_job(void *context, int code)
{
    struct job *job = context;
    struct outbox *outbox = job->outbox;
    struct connection *connection = outbox->connection;
    assert(outbox->lent_bytes >= weight_of(job) && outbox->large_jobs >= is_large(job));
    note_write(outbox, code, job->sent);
    buffer_append(&outbox->unsent, job->frames.bytes + job->sent, job->frames.length - job->sent);
    buffer_append(&connection->input, job->received.bytes, job->received.length);
    outbox->lent_bytes -= weight_of(job);
    outbox->large_jobs -= is_large(job);
    connection->channel.is_lent = outbox->lent_bytes > 0;
    count_memory(outbox);
    if (!outbox->lent_bytes && channel_has_received(&connection->channel))
        connection->is_readable = true;
    connection_wake(connection);
    buffer_free(&job->frames);
    buffer_free(&job->received);
    free(job);
}

/* Makes a job of `unsent`. */
static void lend(struct outbox *outbox, bool may_receive)
{
    struct job *job = memory_new(sizeof(*job));
    *job = (struct job){.work = {.run = run_job, .done = end_job, .context = job},
                        .outbox = outbox,
                        .may_receive = may_receive,
                        .frames = outbox->unsent};
    if (!outbox->lent_bytes)
        outbox->is_stopped = false;
    outbox->unsent = (struct buffer){0};
    outbox->lent_bytes += weight_of(job);
    outbox->large_jobs += is_large(job);
    outbox->connection->channel.is_lent = true;
    worker_submit(outbox->connection->server->sender, &job->work);
}

static bool sender_has_space(const struct outbox *outbox)
{
    return outbox->connection->server->sender_bytes < HTTPD_SENDER_BYTES_SOFT;
}

static bool is_worth_lending(const struct outbox *outbox, size_t bytes,
                             struct outbox_options options)
{
    const struct connection *connection = outbox->connection;
    const struct server *server = connection->server;
    /* Until the client is trusted, each request reads its certificate from the TLS session. */
    if (!server->sender || !connection->is_trusted || !sender_has_space(outbox))
        return false;
    return server->sender_takes_all || (connection->channel.tls && bytes >= HTTPD_LENT_BYTES_MIN &&
                                        options.has_work(connection));
}

/* ---- the interface ---- */

static void write_unsent(struct outbox *outbox)
{
    struct buffer *unsent = &outbox->unsent;
    struct iovec rest = {unsent->bytes, unsent->length};
    size_t sent = 0;
    int code = transmit(&outbox->connection->channel, &rest, 1, &sent);
    note_write(outbox, code, sent);
    memmove(unsent->bytes, rest.iov_base, rest.iov_len);
    unsent->length = rest.iov_len;
    if (!unsent->length)
        buffer_free(unsent);
}

bool outbox_flush(struct outbox *outbox, struct outbox_options options)
{
    const struct connection *connection = outbox->connection;
    if (outbox->unsent.length && !outbox->lent_bytes && !connection->is_blocked) {
        if (is_worth_lending(outbox, outbox->unsent.length, options))
            lend(outbox, options.may_receive);
        else
            write_unsent(outbox);
        count_memory(outbox);
    }
    if (outbox->unsent.length || outbox->is_broken)
        return false;
    return !outbox->lent_bytes ||
           (outbox->large_jobs && outbox->lent_bytes < HTTPD_LENT_BYTES_SOFT &&
            sender_has_space(outbox));
}

/* While the channel is lent, small outputs must take the same way. */
void outbox_send(struct outbox *outbox, struct output *output, struct outbox_options options)
{
    assert(!outbox->unsent.length); /* the output would overtake these frames */
    if (!output->bytes)
        return;
    if (outbox->lent_bytes || is_worth_lending(outbox, output->bytes, options)) {
        output_keep_rest(output, &outbox->unsent);
        lend(outbox, options.may_receive);
    } else {
        size_t sent = 0;
        int code = transmit(&outbox->connection->channel, output->parts, output->count, &sent);
        note_write(outbox, code, sent);
        if (code == -EAGAIN)
            output_keep_rest(output, &outbox->unsent);
    }
    count_memory(outbox);
}

void outbox_close(struct outbox *outbox)
{
    if (outbox->lent_bytes)
        worker_drain(outbox->connection->server->sender);
    buffer_free(&outbox->unsent);
    count_memory(outbox);
}
