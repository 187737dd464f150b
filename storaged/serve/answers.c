#include "storaged/serve/answers.h"

#include "proto/message.h"
#include "proto/raft/propose.h"

#include <assert.h>

/* Encodes the results of the call, if all of them are there. `results` has those of the entries before
 * `end` that were not encoded yet. Calls do not overlap, but entries of others may be between them. */
static bool encode_result(struct message_list *results, uint64_t end,
                          const struct waiting_call *call, struct buffer *into)
{
    static const struct result_head no_hint;
    struct applied_result result;
    uint64_t index = end - results->left;
    if (call->first_index < index || call->first_index > end ||
        call->count > end - call->first_index)
        return false;
    call_result_encode(into, &(struct call_result){.correlation = call->correlation});
    format_put(into, &result_format, &no_hint);
    wire_put_u32(into, call->count);
    for (; index < call->first_index + call->count; index++) {
        bool is_there = applied_and_answered_next(results, &result);
        assert(is_there);
        if (index >= call->first_index)
            format_put(into, result_format.record,
                       &(struct result_record){PROTO_STATUS_OK, index, result.result,
                                               result.result_bytes});
    }
    return true;
}

uint64_t answers_send(struct bus_server *server, struct message_list calls,
                      struct message_list results, uint64_t end)
{
    struct waiting_call call;
    struct message_list sent = calls;
    struct buffer message = {0};
    uint64_t answered_index = 0;
    unsigned count = 0;
    (void)buffer_reserve(&message,
                         results.reader.left + results.left * sizeof(struct result_record));
    while (waiting_calls_next(&calls, &call) && encode_result(&results, end, &call, &message) &&
           bus_server_cast(server, call.front, PROTO_CALL_RESULT, &message))
        count++;
    buffer_free(&message);
    while (count-- && waiting_calls_next(&sent, &call) && bus_server_deliver(server, call.front))
        answered_index = call.first_index + call.count - 1;
    return answered_index;
}
