#include "httpd/http/overrun.h"

#include "common/logger.h"
#include "httpd/http/limits.h"

static const struct {
    const char *name, *reason;
} limits[OVERRUNS_COUNT] = {
    [OVERRUN_RESPONSE_MEMORY] = {"response_memory",
                                 "the client does not read, and the memory for responses is short"},
    [OVERRUN_RESPONSE_SIZE] = {"response_size", "the response is too large for one message"},
    [OVERRUN_SEND_TIME] = {"send_time", "the client has read nothing for a minute"},
    [OVERRUN_VIEWS] = {"views", "the client does not read its range, and other ranges wait"},
    [OVERRUN_VIEW_AGE] = {"view_age", "the state from which a range was being read has expired"},
    [OVERRUN_REQUEST_SIZE] = {"request_size",
                              "a key, a value, a body or a transaction is too large"},
    [OVERRUN_WATCHES] = {"watches", "the node has too many watches"},
};

const char *overrun_name(enum overrun limit)
{
    return limits[limit].name;
}

void overrun_log(enum overrun limit, uint64_t total, const char *address, uint64_t now_ms)
{
    static uint64_t next_line_ms[OVERRUNS_COUNT];
    if (now_ms < next_line_ms[limit])
        return;
    next_line_ms[limit] = now_ms + HTTPD_OVERRUN_LOG_MS;
    logger_warning("limit_reached", "limit=%s address=%s total=%llu reason=\"%s\"",
                   limits[limit].name, address, (unsigned long long)total, limits[limit].reason);
}
