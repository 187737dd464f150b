#include "raftd/requests/reads.h"

#include "proto/message.h"

#include <assert.h>
#include <stdlib.h>

struct pending_read {
    uint64_t read; /* 0: free */
    struct bus_route route;
    uint64_t forwarder;
};

struct reads {
    struct consensus *consensus;
    const struct availability *availability;
    uint64_t read_last;
    struct pending_read waiting[RAFT_READS_MAX]; /* the core accepts no more */
};

struct reads *reads_new(struct consensus *consensus, const struct availability *availability)
{
    struct reads *reads = memory_new_zeroed(1, sizeof(*reads));
    reads->consensus = consensus;
    reads->availability = availability;
    return reads;
}

void reads_free(struct reads *reads)
{
    free(reads);
}

static void reads_answer(const struct bus_route *route, const struct read_index_reply *reply)
{
    struct buffer body = {0};
    read_index_ok_encode(&body, reply);
    bus_reply(route, PROTO_READ_INDEX_OK, &body);
    buffer_free(&body);
}

static struct pending_read *reads_find(struct reads *reads, uint64_t read)
{
    for (unsigned i = 0; i < RAFT_READS_MAX; i++)
        if (reads->waiting[i].read == read)
            return &reads->waiting[i];
    return NULL;
}

void reads_refuse(const struct request *request, uint16_t status)
{
    reads_answer(&request->route, &(struct read_index_reply){.status = status});
}

void reads_add(struct reads *reads, const struct request *request)
{
    struct pending_read *pending = reads_find(reads, 0);
    enum raft_outcome outcome = RAFT_BUSY;
    if (!availability_may_serve(reads->availability)) {
        reads_refuse(request, PROTO_STATUS_UNAVAILABLE);
        return;
    }
    if (pending) {
        *pending = (struct pending_read){++reads->read_last, request->route, request->forwarder};
        /* The answer may come before this returns. */
        outcome =
            consensus_read(reads->consensus, pending->read, request->forwarder, request->term);
        if (outcome == RAFT_DONE)
            return;
        pending->read = 0;
    }
    struct read_index_reply reply = {.status = PROTO_STATUS_UNAVAILABLE};
    consensus_fill_hint(reads->consensus, &reply.hint);
    if (outcome == RAFT_BUSY)
        reply.status = PROTO_STATUS_BUSY;
    else if (reply.hint.id[0])
        reply.status = PROTO_STATUS_NOT_LEADER;
    reads_answer(&request->route, &reply);
}

void reads_on_index(struct reads *reads, uint64_t read, uint64_t index)
{
    struct pending_read *pending = reads_find(reads, read);
    if (!pending)
        return;
    assert(read && consensus_raft(reads->consensus)->role == RAFT_LEADER);
    struct read_index_reply reply = {.status = PROTO_STATUS_OK, .index = index};
    if (pending->forwarder)
        consensus_fill_hint(reads->consensus, &reply.hint);
    reads_answer(&pending->route, &reply);
    pending->read = 0;
}

void reads_on_leadership_lost(struct reads *reads, struct request_queue *returned)
{
    for (unsigned i = 0; i < RAFT_READS_MAX; i++) {
        struct pending_read *pending = &reads->waiting[i];
        if (pending->read)
            request_return(returned, (struct request){.route = pending->route,
                                                      .type = PROTO_READ_INDEX,
                                                      .forwarder = pending->forwarder});
        pending->read = 0;
    }
}
