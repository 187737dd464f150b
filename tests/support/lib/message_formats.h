/* The format of each message (proto/messages.def), for tests that go through all of them. */
#pragma once

#include "proto/commands/command.h"
#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/commands/once.h"
#include "proto/commands/token.h"
#include "proto/commands/txn.h"
#include "proto/commands/user.h"
#include "proto/commands/work.h"
#include "proto/format_table.h"
#include "proto/hello.h"
#include "proto/message.h"
#include "proto/raft/apply.h"
#include "proto/raft/members.h"
#include "proto/raft/peer.h"
#include "proto/raft/propose.h"
#include "proto/raft/quota.h"
#include "proto/raft/renewal.h"
#include "proto/raft/snapshot.h"
#include "proto/reads/backup.h"
#include "proto/reads/evaluate.h"
#include "proto/reads/lease_list.h"
#include "proto/reads/lock_wait.h"
#include "proto/reads/read.h"
#include "proto/reads/scan.h"
#include "proto/reads/watch.h"
#include "proto/status/availability.h"
#include "proto/status/load.h"
#include "proto/status/nodes.h"
#include "proto/status/process.h"
#include "proto/status/scrub.h"
#include "proto/status/status.h"

#include <errno.h>
#include <string.h>

/* common/bus writes these four messages. */
struct refusal {
    uint16_t status;
    char reason[1024];
};
static const struct format refused_format = {
    sizeof(struct refusal), MEMBERS(MEMBER(refusal, status), MEMBER(refusal, reason))};
struct slots_message {
    uint64_t generation;
    uint8_t count;
    uint32_t slot_bytes;
};
static const struct format slots_format = {sizeof(struct slots_message),
                                           MEMBERS(MEMBER(slots_message, generation),
                                                   MEMBER(slots_message, count),
                                                   MEMBER(slots_message, slot_bytes))};
struct in_slot {
    uint64_t generation;
    uint8_t slot;
    uint16_t type;
    uint32_t body_bytes;
};
static const struct format in_slot_format = {
    sizeof(struct in_slot), MEMBERS(MEMBER(in_slot, generation), MEMBER(in_slot, slot),
                                    MEMBER(in_slot, type), MEMBER(in_slot, body_bytes))};
static const struct format slots_read_format = {sizeof(uint64_t),
                                                MEMBERS(NUMBER_UP_TO(UINT64_MAX))};

static const struct format *const message_formats[PROTO_NUMBERS_END] = {
#define MESSAGE(number, name, from, to, kind, body_bytes_max, format) [number] = &format##_format,
#include "proto/messages.def"
#undef MESSAGE
};

/* Decodes the bytes and encodes the result into `again`, which reads everything that the result points
 * to. Returns 0 or -EPROTO. */
static inline int message_rewrite(const struct format *format, const uint8_t *bytes, size_t length,
                                  struct buffer *again)
{
    static uint64_t head[sizeof(struct raft_status) / sizeof(uint64_t) + 1];
    uint64_t record[FORMAT_RECORD_BYTES_MAX / sizeof(uint64_t)];
    struct wire_reader body = wire_reader_of(bytes, length);
    struct message_list list;
    again->length = 0;
    if (!format->record) {
        int code = format_decode(&body, format, head);
        if (!code)
            format_encode(again, format, head);
        return code;
    }
    if (format_decode_list(&body, format, head, &list))
        return -EPROTO;
    format_begin(again, format, head);
    while (format_next(&list, format->record, record))
        format_add(again, format, record);
    return 0;
}
