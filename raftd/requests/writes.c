#include "raftd/requests/writes.h"

#include "proto/contracts/applied_file.h"
#include "proto/message.h"

bool writes_are_accepted(const struct writes *writes)
{
    return !writes->is_draining && feed_is_responsive(writes->feed) &&
           availability_may_serve(writes->availability) &&
           !availability_has_effect(writes->availability, NO_DATA);
}

void writes_propose(const struct writes *writes, const struct bus_route *route,
                    const struct propose_head *head, struct message_list list, size_t body_bytes,
                    const uint8_t *verdicts)
{
    struct leader_hint hint;
    uint16_t status = writes_are_accepted(writes) ? changes_require(writes->changes, head)
                                                  : PROTO_STATUS_UNAVAILABLE;
    consensus_fill_hint(writes->consensus, &hint);
    if (status == PROTO_STATUS_OK)
        proposals_propose_batch(writes->proposals, route, list, body_bytes, verdicts, &hint);
    else
        proposals_refuse(route, list.left, status, &hint);
}

void writes_refuse(const struct request *request, uint16_t status)
{
    static const struct leader_hint no_leader;
    struct wire_reader body = request->body;
    struct propose_head head;
    struct message_list list;
    if (!propose_decode_any(request->type, &body, &head, &list))
        proposals_refuse(&request->route, list.left, status, &no_leader);
}

/* Local reads wait for these entries (invariant 21), and the leader may fail before it announces that they
 * are committed. On a full disk, they do not wait, and a write to the file may take long to fail. */
void writes_learn_commit(const struct writes *writes, uint64_t term, struct wire_reader result)
{
    static struct result_head head;
    struct message_list list;
    struct result_record record;
    struct applied_entry last = {.term = term};
    if (result_decode(&result, &head, &list))
        return;
    while (result_next(&list, &record))
        if (record.status == PROTO_STATUS_OK && record.index > last.index)
            last.index = record.index;
    if (feed_health(writes->feed) != PROTO_STATUS_NO_SPACE)
        (void)applied_file_write_acknowledged(consensus_cluster_number(writes->consensus), &last);
    consensus_on_committed(writes->consensus, last.index, last.term);
}
