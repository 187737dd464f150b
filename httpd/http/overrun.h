/* Makes visible that a client was refused or disconnected at a limit: each time counts in
 * conure_limit_reached_total, and the log has a line at most every HTTPD_OVERRUN_LOG_MS for each
 * limit. */
#pragma once

#include <stdint.h>

enum overrun {
    OVERRUN_NONE,
    OVERRUN_RESPONSE_MEMORY,
    OVERRUN_RESPONSE_SIZE,
    OVERRUN_SEND_TIME,
    OVERRUN_VIEWS,
    OVERRUN_VIEW_AGE,
    OVERRUN_REQUEST_SIZE,
    OVERRUN_WATCHES,
    OVERRUNS_COUNT,
};

/* The label in /metrics, and the name in the log and in the manual. */
const char *overrun_name(enum overrun limit);
/* For request_overrun. */
void overrun_log(enum overrun limit, uint64_t total, const char *address, uint64_t now_ms);
