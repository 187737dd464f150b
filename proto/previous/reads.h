/* The read calls of release 0.4, which had a message for each combination of options. */
#pragma once

#include "proto/reads/read.h"
#include "proto/reads/scan.h"
#include "proto/reads/watch.h"

/* An older storaged refuses WITH_WORK_LIMIT in EVALUATE. */
#define EVALUATE_WORK_LIMIT_SINCE 8u

/* A message with the same structs as a current one, in another format. */
struct previous_read {
    uint16_t type, current;
    const struct format *format;
    uint16_t reply; /* of a call */
    union {
        struct read_head read;
        struct scan_open open;
        struct scan_next next;
        struct watch watch;
    } implied; /* the members that the type stands for */
};

/* NULL: the message has no other type now. */
const struct previous_read *previous_read_of(uint16_t type);
/* The type that a current call had, with these options. */
uint16_t previous_read_type(uint16_t type, struct wire_reader body);

extern const struct format lookup_ok_format, list_open_format, lease_keys_open_format,
    records_seek_format, events_format, events_ok_format;
