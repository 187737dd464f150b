/* Is linked into storaged, and notes which ways its large replies take. */
#include "common/bus/bus_slots.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/witness.h"

static bool has_lent_slot;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker dictates the names */
WRAP(bool, slot_writer_lend, struct slot_writer *writer, struct buffer *ret_buffer)
{
    has_lent_slot = __real_slot_writer_lend(writer, ret_buffer);
    return has_lent_slot;
}

WRAP(void, slot_writer_send, struct slot_writer *writer, const struct frame *frame,
     struct buffer *body)
{
    if (body->length >= LIMIT_BUS_SLOT_BODY_BYTES_MIN)
        goal_reach(body->is_borrowed ? "a reply in a slot"
                   : has_lent_slot   ? "a reply that outgrows its slot"
                                     : "a large reply without a slot");
    __real_slot_writer_send(writer, frame, body);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
