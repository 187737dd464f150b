/* What a RangeRequest selects from the records that storaged returns: filters, order and limit. It does no
 * I/O; fetch.c gives it the chunks.
 *
 *   KEEPING --+--> DONE                               all records are encoded
 *             +--> MEASURING --> SENDING --> DONE     the rest is read twice: its size, then its text
 *
 * Each state needs one pass over the range; a sorted range needs one for each window (window.h). */
#pragma once

#include "httpd/etcd/codec/gaps.h"
#include "httpd/etcd/rpc/window.h"
#include "proto/reads/read.h"
#include "proto/reads/scan.h"

enum selection_state { SELECTION_KEEPING, SELECTION_MEASURING, SELECTION_SENDING, SELECTION_DONE };

struct selection_position {
    struct etcd_key_value last; /* a copy; the next pass continues after it. Without a key: none */
    uint64_t count;             /* records that were selected */
    uint64_t seen;              /* the same with those that a filter has left out */
};

struct selection_piece {
    struct selection_piece *next;
    struct buffer text;
};

struct selection {
    /* Set by the owner. */
    struct etcd_range_request range;
    struct scan_entry entry; /* of a transaction */
    bool is_of_leases;       /* instead of keys */
    uint64_t lease;          /* the records are only the names of its keys; 0: none */
    /* Of the response. NULL, only for a sorted range: the records stay in `window`. */
    const struct field *field;
    enum encoding encoding;
    const void *member; /* of the response, for its gap */

    /* The result, known from SENDING on. */
    uint64_t index;     /* the revision of the state */
    uint64_t all_count; /* of the range, whatever the limit and the filters are */
    bool more;
    uint64_t bytes; /* of all selected records (gap.bytes) */

    enum selection_state state;
    /* Encoded records. Each chunk has a buffer of its own, because a growing one would be copied. */
    struct buffer text;                          /* the last piece */
    struct selection_piece *pieces, *last_piece; /* those before it */
    size_t pieces_bytes;
    struct window window;
    struct selection_position position, mark; /* SENDING begins at `mark` */
    uint64_t skipped;                         /* position.seen when the pass began */
    uint64_t left_bytes;                      /* measured, but not encoded yet */
    size_t largest_bytes;                     /* of these records */
};

bool selection_is_sorted(const struct selection *selection);
/* Whether the record passes the filters of the request. */
bool selection_accepts(const struct etcd_range_request *range, const struct etcd_key_value *record);

/* Begins a pass. The result may point to `space`, which holds a key and one more byte. */
struct scan_open selection_begin_pass(struct selection *selection, uint8_t *space);
/* Takes the next chunk of the pass. false: the records are not those that were measured. */
bool selection_take(struct selection *selection, const struct scan_chunk_head *head,
                    struct message_list *records);
/* Whether further chunks of the pass can only count keys. */
bool selection_is_full(const struct selection *selection);
bool selection_has_text(const struct selection *selection);
/* Appends the first piece of the encoded records, and forgets it. */
void selection_give_text(struct selection *selection, struct buffer *into);
/* Keeps the text, and measures what follows. */
void selection_measure_rest(struct selection *selection);
/* Frees its memory. It is as the owner has set it, and can begin again. */
void selection_reset(struct selection *selection);

/* Sets everything except the header, and makes `kvs` the gap for the records. */
void selection_set_response(struct selection *selection, struct etcd_range_response *response);
/* The same without a gap, for an eval_chunk that has the whole range. The response points into the
 * chunk and into `space`, which has an element for each record. */
struct etcd_range_response selection_of_chunk(const struct etcd_range_request *range,
                                              const struct scan_chunk_head *head,
                                              struct message_list records,
                                              struct etcd_key_value *space);
/* The record of a key that READ has returned. */
struct etcd_key_value selection_record(struct bytes key, const struct read_record *record);

/* The memory that it has now, and about what its next text needs. */
size_t selection_held_bytes(const struct selection *selection);
size_t selection_step_bytes(const struct selection *selection);
