/* The id of an event of GET /watch says where a client continues, and in which cluster. A browser sends
 * nothing else when it reconnects.
 *
 *   830274619503000000012      the cluster's tag in 12 digits, and the revision in at least 9
 *   830274619503000000012.3    the same after the third change of a transaction
 *   12, 12.3                   without a tag, which every cluster accepts
 *
 * The tag consists of digits, because clients recognise the end of a revision by an id that has only
 * digits. With a tag, an id is longer than any revision, so no node can mistake it for one. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct event_id {
    uint64_t tag; /* 0: none */
    uint64_t revision;
    uint32_t ordinal; /* 0: after all changes of the revision */
};

constexpr size_t EVENT_ID_BYTES = 48;

/* The arguments are those of struct node_state. Returns 0 if the node knows no cluster yet. */
uint64_t event_id_tag(uint64_t cluster);
/* The tag for new ids. It is 0 until the upgrade from 0.10 is finished, because such nodes refuse a tag. */
uint64_t event_id_new_tag(uint64_t cluster, uint16_t version_min);

/* Returns `into`. */
char *event_id_format(struct event_id id, char into[EVENT_ID_BYTES]);
bool event_id_read(const char *text, struct event_id *ret_id);
