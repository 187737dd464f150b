/* The frame around every message between two processes.
 *
 * OFFSET SIZE FIELD
 * 0      4    magic 0x46524e43 ("CNRF")
 * 4      2    FRAME_VERSION, or FRAME_VERSION_LOCAL
 * 6      2    type: a number of proto/messages.def
 * 8      8    correlation: chosen by the caller for each call and repeated in the reply
 * 16     8    epoch: the boot epoch of the server, as the sender knows it; 0 in a HELLO
 * 24     4    length of the body
 * 28     4    CRC-32C of the bytes 0 to 27 and, unless the frame is local, of the body
 * 32     -    body
 *
 * Because of the epoch, a restarted server refuses frames that were sent to its predecessor. A call
 * whose outcome was reported as unknown is therefore never carried out later by the new process.
 *
 * A Unix socket only copies memory, so a checksum of the body would protect nothing there. A server
 * sends local frames to a client on such a socket unless that is of an earlier release, and a client
 * sends the kind that it receives.
 *
 * The version of the messages is in HELLO (proto/hello.h). New messages do not change this header. */
#pragma once

#include "common/buffer.h"
#include "common/wire.h"

#include <stdint.h>

#define FRAME_MAGIC 0x46524e43u
/* Every release refuses frames with a version that it does not know, so these numbers cannot change. */
#define FRAME_VERSION 4u
#define FRAME_VERSION_LOCAL 0x8004u /* since release 0.7 */
#define FRAME_HEADER_BYTES 32u

/* The message types that the bus itself uses. proto/messages.def contains them, too, and
 * proto/message.c checks that they are equal. */
#define FRAME_TYPE_HELLO 1u
#define FRAME_TYPE_WELCOME 2u
#define FRAME_TYPE_REFUSED 3u
#define FRAME_TYPE_SLOTS 4u /* these three: bus_slots.h */
#define FRAME_TYPE_IN_SLOT 5u
#define FRAME_TYPE_SLOTS_READ 6u

struct frame {
    uint16_t type;
    uint64_t correlation;
    uint64_t epoch;
    const uint8_t *body; /* points into the decoded bytes */
    uint32_t body_bytes;
    bool is_local;
};

enum frame_outcome {
    FRAME_SHORT = 1,
    FRAME_BAD_MAGIC,
    FRAME_BAD_VERSION,
    FRAME_BAD_LENGTH, /* the length of the body differs from the header */
    FRAME_BAD_CHECKSUM,
    FRAME_ENCRYPTED,      /* but there are no keys */
    FRAME_NOT_ENCRYPTED,  /* or with an unknown key */
    FRAME_NOT_NEGOTIATED, /* the nodes have no algorithms for TLS in common */
};

void frame_encode_header(const struct frame *frame, uint8_t into[FRAME_HEADER_BYTES]);
/* Determines the length of the frame that begins at `bytes`, including its header. Returns 0 with
 * *ret_total; FRAME_SHORT with the number of bytes that are needed first; FRAME_BAD_MAGIC or
 * FRAME_ENCRYPTED; or FRAME_BAD_LENGTH, if the body is longer than `body_bytes_max`. */
int frame_measure(const void *bytes, size_t length, size_t body_bytes_max, size_t *ret_total);
/* Returns 0 or a frame_outcome. */
int frame_decode(const void *bytes, size_t length, struct frame *ret_frame);
const char *frame_outcome_text(int outcome);
