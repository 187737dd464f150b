#include "httpd/etcd/txn/legacy/lease_error.h"

#include "httpd/backend/question.h"
#include "proto/commands/lease.h"
#include "proto/message.h"

/* How many of the first `end` puts have this lease. */
static size_t count_puts(const struct lease_error *error, size_t end, int64_t lease)
{
    size_t puts = 0;
    for (size_t i = 0; i < end; i++)
        puts += error->leases[i] == lease;
    return puts;
}

static void ask_next(struct lease_error *error);

static void on_shown(void *context, unsigned status, struct wire_reader *body)
{
    struct lease_error *error = context;
    size_t puts = count_puts(error, error->count, error->leases[error->asked - 1]);
    struct lease_reply reply;
    struct message_list keys;
    if (!status)
        status = lease_ok_decode(body, &reply, &keys) ? PROTO_STATUS_UNAVAILABLE : reply.status;
    if (status == PROTO_STATUS_NOT_FOUND)
        call_fail(error->call, &etcd_no_lease);
    else if (status) /* the write has changed nothing */
        call_fail_status(error->call,
                         status == PROTO_STATUS_UNKNOWN ? PROTO_STATUS_UNAVAILABLE : status);
    else if (reply.keys_count + puts > LIMIT_LEASE_KEYS_MAX)
        call_fail(error->call, etcd_too_many_keys(KEY_LIMIT_LEASE, 0));
    else
        ask_next(error);
}

/* Each lease is asked for once. */
static void ask_next(struct lease_error *error)
{
    struct request *request = error->call->request;
    int64_t lease = 0;
    while (!lease && error->asked < error->count) {
        lease = error->leases[error->asked];
        lease = count_puts(error, error->asked++, lease) ? 0 : lease;
    }
    if (!lease) {
        call_fail(error->call, &etcd_no_lease);
        return;
    }
    struct lease_request show = {
        .action = LEASE_SHOW, .id = (uint64_t)lease, .token = request->token};
    request_stop_waiting(request); /* the question has a time limit of its own */
    question_ask(request->front, &(struct question_options){.type = PROTO_LEASE,
                                                            .body = lease_message(&show),
                                                            .on_end = on_shown,
                                                            .context = error,
                                                            .slot = &request->question});
}

void lease_error_answer(struct lease_error *error)
{
    error->call->write.kind = NULL; /* nothing was written */
    ask_next(error);
}
