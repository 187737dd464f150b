/* Encodes a message whose long lists are not in memory. The result has a gap in place of each, which the
 * caller fills with the encoded records while the message is sent. */
#pragma once

#include "httpd/etcd/codec/codec.h"

struct gap {
    const void
        *member;    /* the address of the list or embedded message, which is empty in its struct */
    uint64_t bytes; /* of its records in protobuf (gap_record_bytes); 0: there are none */
    size_t offset;  /* set here: where they belong in the buffer */
};

/* As message_encode. The gaps are in the order in which the message has them. */
void gaps_encode(const struct schema *schema, enum encoding encoding, const void *message,
                 struct gap *gaps, size_t count, struct buffer *into);

/* The field of the schema that has the records: its last list or message. */
const struct field *gap_field(const struct schema *schema);
/* The values of the record may be missing; only their lengths count. */
size_t gap_record_bytes(const struct field *field, const void *record);
/* Appends a record to the content of a gap. Returns gap_record_bytes. */
size_t gap_add_record(const struct field *field, enum encoding encoding, const void *record,
                      bool is_first, struct buffer *into);
