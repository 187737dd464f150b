/* Who loads each node, for GET /load.
 *
 * After each period of httpd/http/busy.h, the first httpd sends its report to its raftd in LOAD. The
 * report leaves the node only on demand: the raftd that gets LOADS calls MEMBER_LOAD on all others. */
#pragma once

#include "common/limits.h"
#include "proto/format.h"

/* 30 rows fit, even if each byte of their names is escaped. */
#define LOAD_REPORT_BYTES_MAX 49152u

struct load_report {
    const uint8_t *json; /* an object, which raftd does not read; empty: there is no report */
    size_t json_bytes;
};
MESSAGE_FORMAT(load_report, load_report)

/* LOADS_OK has one for each member. */
struct member_load {
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    const uint8_t *json;
    size_t json_bytes;
};
RECORDS_FORMAT(loads_ok, member_load)
