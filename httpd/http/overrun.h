/* Makes visible that a client was refused or disconnected at a limit: each time counts in
 * conure_limit_reached_total, and the log has a line at most every HTTPD_OVERRUN_LOG_MS for each
 * limit. */
#pragma once

#include <stdint.h>

/* The header field, or the trailer of a gRPC stream, that tells the client the name. */
#define OVERRUN_FIELD "X-Conure-Limit"

enum overrun {
    OVERRUN_NONE,
    OVERRUN_RESPONSE_MEMORY,
    OVERRUN_RESPONSE_SIZE,
    OVERRUN_SEND_TIME,
    OVERRUN_VIEWS,
    OVERRUN_VIEW_AGE,
    OVERRUN_REQUEST_SIZE,
    OVERRUN_WATCHES,
    OVERRUN_HEADER_SIZE,
    OVERRUN_REQUEST_TIME,
    OVERRUN_REQUEST_MEMORY,
    OVERRUN_STREAM_BACKLOG,
    OVERRUN_CONNECTIONS,
    OVERRUN_ADDRESS_CONNECTIONS,
    OVERRUN_IDLE_CONNECTIONS,
    OVERRUN_STREAMS,
    OVERRUN_FRAMES,
    OVERRUN_PING_TIME,
    OVERRUN_WRONG_TOKENS,
    OVERRUN_TOKENS,
    OVERRUN_LEASES,
    OVERRUN_LEASE_KEYS,
    OVERRUN_LOCK_WAITS,
    OVERRUN_BACKUPS,
    OVERRUN_BACKLOG,
    OVERRUN_DISK_SPACE,
    OVERRUN_QUOTA,
    OVERRUN_READ_TIME,
    OVERRUN_WRITE_TIME,
    OVERRUNS_COUNT,
};

/* The label in /metrics, and the name in the log. */
const char *overrun_name(enum overrun limit);
/* For request_overrun. */
void overrun_log(enum overrun limit, uint64_t total, const char *address, uint64_t now_ms);
