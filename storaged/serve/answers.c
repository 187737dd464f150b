#include "storaged/serve/answers.h"

#include "proto/message.h"
#include "proto/raft/propose.h"

#include <assert.h>

/* Encodes the results of the call, if all of them are there. `results` has those of the entries before
 * `end` that were not encoded yet. Calls do not overlap, but entries of others may be between them. */
static bool encode_result(struct message_list *results, uint64_t end,
                          const struct waiting_call *call, struct buffer *into)
{
    struct applied_result result;
    uint64_t index = end - results->left;
    if (call->first_index < index || call->first_index > end ||
        call->count > end - call->first_index)
        return false;
    result_begin(into, NULL);
    for (; index < call->first_index + call->count; index++) {
        bool is_there = applied_and_answered_next(results, &result);
        assert(is_there);
        if (index >= call->first_index)
            result_add(into, &(struct result_record){PROTO_STATUS_OK, index, result.result,
                                                     result.result_bytes});
    }
    return true;
}

uint64_t answers_send(struct bus_server *server, struct message_list calls,
                      struct message_list results, uint64_t end)
{
    struct waiting_call call;
    struct buffer result = {0}, message = {0};
    uint64_t answered_index = 0;
    while (waiting_calls_next(&calls, &call) && encode_result(&results, end, &call, &result)) {
        call_result_encode(&message,
                           &(struct call_result){call.correlation, result.bytes, result.length});
        if (!bus_server_cast(server, call.front, PROTO_CALL_RESULT, &message))
            break;
        answered_index = end - results.left - 1;
    }
    buffer_free(&result);
    buffer_free(&message);
    return answered_index;
}
