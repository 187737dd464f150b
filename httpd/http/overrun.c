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
    [OVERRUN_HEADER_SIZE] = {"header_size", "the URL or the header fields are too large"},
    [OVERRUN_REQUEST_TIME] = {"request_time", "the handshake or the request arrives too slowly"},
    [OVERRUN_REQUEST_MEMORY] = {"request_memory",
                                "the bodies of the requests in progress are too large"},
    [OVERRUN_STREAM_BACKLOG] = {"stream_backlog",
                                "the client sends messages faster than they are processed"},
    [OVERRUN_CONNECTIONS] = {"connections", "the node has too many connections"},
    [OVERRUN_ADDRESS_CONNECTIONS] = {"address_connections", "the address has too many connections"},
    [OVERRUN_IDLE_CONNECTIONS] = {"idle_connections",
                                  "a new connection needs the place of an idle one"},
    [OVERRUN_STREAMS] = {"streams", "there are too many HTTP/2 streams"},
    [OVERRUN_FRAMES] = {"frames", "the client sends too many HTTP/2 control frames"},
    [OVERRUN_PING_TIME] = {"ping_time", "the client does not answer pings"},
    [OVERRUN_WRONG_TOKENS] = {"wrong_tokens", "the address has sent too many wrong tokens"},
    [OVERRUN_TOKENS] = {"tokens", "the cluster has too many tokens"},
    [OVERRUN_LEASES] = {"leases", "the cluster has too many leases"},
    [OVERRUN_LEASE_KEYS] = {"lease_keys", "the lease has too many keys"},
    [OVERRUN_LOCK_WAITS] = {"lock_waits", "too many clients wait for locks"},
    [OVERRUN_BACKUPS] = {"backups", "too many backups are being downloaded"},
    [OVERRUN_BACKLOG] = {"backlog", "raftd or storaged has too much work in progress"},
    [OVERRUN_DISK_SPACE] = {"disk_space", "the disk is full"},
    [OVERRUN_QUOTA] = {"quota", "the keys and values have reached the quota"},
    [OVERRUN_READ_TIME] = {"read_time", "the read has timed out"},
    [OVERRUN_WRITE_TIME] = {"write_time", "the write has timed out"},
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
