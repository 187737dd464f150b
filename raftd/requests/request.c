#include "raftd/requests/request.h"

#include "proto/raft/peer.h"

#include <stdlib.h>

struct request *request_keep(struct request *request, uint64_t term)
{
    struct request *kept = request->message.length ? request : memory_new(sizeof(*kept));
    struct wire_reader body = request->body;
    struct buffer message = {0};
    peer_forward_encode(&message, &(struct peer_forward){request->type, term, body.at, body.left});
    buffer_free(&request->message);
    *kept = *request;
    kept->message = message;
    kept->verdicts = NULL;
    kept->body = wire_reader_of(message.bytes + message.length - body.left, body.left);
    return kept;
}

void request_free(struct request *request)
{
    if (!request->message.length)
        return;
    buffer_free(&request->message);
    free(request);
}

void request_return(struct request_queue *returned, struct request request)
{
    struct request *kept = request_keep(&request, 0);
    TAILQ_INSERT_TAIL(returned, kept, link);
}
