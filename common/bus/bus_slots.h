/* Reply slots: memory that the server of one local connection writes and its client can only read, so that
 * the body of a large reply need not pass through the socket. Private to bus_*.c.
 *
 *   server                                                              client
 *   sends a large reply over the socket, and creates the slots
 *                       --- SLOTS: generation, count, size --------->   maps them (bus_handoff.h)
 *                       <-- SLOTS_READ: generation ------------------   before its next call
 *   builds a reply in a free slot
 *                       --- IN_SLOT: generation, slot, type, length ->  checks the slot, and reads it
 *                       <-- SLOTS_READ: generation ------------------   before its next call
 *   has not used a slot for a while
 *                       --- SLOTS with the count 0 ----------------->   unmaps them
 *
 * Each new memory and each reply in a slot gets the next generation of the connection, which is also written
 * at the start of the slot. The client reads replies in order, so one number says what it has finished with:
 * a slot belongs to the client while its generation is above the one in the last SLOTS_READ. So do all slots of a
 * new memory, and therefore a client that cannot map the memory never gets a reply in it.
 *
 * The server never waits for a slot, but uses the socket instead. The memory ends with the connection, so
 * a restart of either process leaves nothing to reclaim. */
#pragma once

#include "common/bus/bus_stream.h"

/* ---- the server's side ---- */

/* What the connections of one server have in common. */
struct slot_pool {
    struct loop *loop;
    uint64_t epoch;
    unsigned writers_count, slots_count;
};

struct slot_writer;

/* Takes `handoff_fd`, the connection to the same client. */
struct slot_writer *slot_writer_new(struct slot_pool *pool, struct bus_stream *stream,
                                    int handoff_fd);
/* `writer` may be NULL. */
void slot_writer_free(struct slot_writer *writer);
/* Sets the buffer to the space of a free slot, until the next call of any of these functions. Returns false
 * if there is none. */
bool slot_writer_lend(struct slot_writer *writer, struct buffer *ret_buffer);
/* As bus_stream_send, for a reply that was built in the lent buffer, or would have been if a slot had been
 * free. */
void slot_writer_send(struct slot_writer *writer, const struct frame *frame, struct buffer *body);
/* Receives SLOTS_READ. Returns false if the message is invalid. */
bool slot_writer_on_read(struct slot_writer *writer, struct wire_reader body);

/* ---- the client's side ---- */

struct slot_reader;
typedef void slot_deliver_fn(void *context, const struct frame *frame);

/* Connects to the server's socket for descriptors. Returns NULL if that fails. */
struct slot_reader *slot_reader_new(struct bus_stream *stream, uint64_t epoch, const char *path);
/* `reader` may be NULL. */
void slot_reader_free(struct slot_reader *reader);
/* Receives SLOTS or IN_SLOT, and passes the reply of the latter to `deliver`. Returns false if the message
 * is invalid, or if the slot has another generation. */
bool slot_reader_on_frame(struct slot_reader *reader, const struct frame *frame,
                          slot_deliver_fn *deliver, void *context);
/* Sends SLOTS_READ if the client has finished with further slots. It should share its write with a call. */
void slot_reader_report(struct slot_reader *reader);
