/* The format of each message (proto/messages.def), for tests that go through all of them. */
#pragma once

#include "proto/apply.h"
#include "proto/availability.h"
#include "proto/backup.h"
#include "proto/command.h"
#include "proto/eval.h"
#include "proto/format_table.h"
#include "proto/hello.h"
#include "proto/key_budget.h"
#include "proto/lease.h"
#include "proto/lease_list.h"
#include "proto/lock.h"
#include "proto/members.h"
#include "proto/message.h"
#include "proto/nodes.h"
#include "proto/once.h"
#include "proto/peer.h"
#include "proto/process.h"
#include "proto/propose.h"
#include "proto/raft_metrics.h"
#include "proto/read.h"
#include "proto/renewal.h"
#include "proto/scan.h"
#include "proto/snapshot.h"
#include "proto/status.h"
#include "proto/token.h"
#include "proto/txn.h"
#include "proto/user.h"
#include "proto/watch.h"
#include "proto/work.h"

#include <errno.h>
#include <string.h>

/* common/bus writes REFUSED. */
struct refusal {
    uint16_t status;
    char reason[1024];
};
static const struct format refused_format = {
    sizeof(struct refusal), MEMBERS(MEMBER(refusal, status), MEMBER(refusal, reason))};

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
