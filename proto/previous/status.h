/* The six calls in which release 0.4 had what RAFT_STATUS_OK and STORE_STATUS_OK have gained. */
#pragma once

#include "common/bus/bus.h"
#include "proto/status/status.h"

/* ---- a daemon serves a front end of 0.4; the arguments are those of struct bus_converter ---- */

bool previous_status_is_call(uint16_t type); /* the number of each reply follows that of its call */
uint16_t previous_status_received(uint16_t call, struct wire_reader *body, struct buffer *space);
uint16_t previous_status_to_send(uint16_t call, struct wire_reader *body, struct buffer *space);

/* ---- a front end has got the reply to one of the two current calls from a daemon of 0.4 ---- */

struct previous_status_options {
    struct bus_client *client;
    uint16_t call; /* RAFT_STATUS or STORE_STATUS */
    bool wants_metrics;
    uint64_t deadline_ms;
    /* Gets the complete reply, or NULL and a PROTO_STATUS. It may be called at once. */
    void (*on_end)(void *context, unsigned error, struct wire_reader *body);
    void *context;
};

/* Fetches the members that `reply` lacks, with one call after the other. */
void previous_status_complete(const struct previous_status_options *options,
                              struct wire_reader *reply);

extern const struct format process_format, archive_status_format, history_status_format,
    member_status_format, raft_metrics_format;
