#include "httpd/http/tcp.h"

#include "httpd/http/limits.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

static const struct {
    int level, name, value;
} options[] = {
    {IPPROTO_TCP, TCP_NODELAY, 1}, /* a response is sent in one piece, and the next must not wait */
    {IPPROTO_TCP, TCP_NOTSENT_LOWAT, HTTPD_SOCKET_UNSENT_BYTES},
    {IPPROTO_TCP, TCP_KEEPIDLE, HTTPD_KEEP_ALIVE_S},
    {IPPROTO_TCP, TCP_KEEPINTVL, HTTPD_KEEP_ALIVE_RETRY_S},
    {IPPROTO_TCP, TCP_KEEPCNT, (HTTPD_VANISHED_S - HTTPD_KEEP_ALIVE_S) / HTTPD_KEEP_ALIVE_RETRY_S},
    {SOL_SOCKET, SO_KEEPALIVE, 1},
};

/* A Unix socket rejects those of TCP. */
void tcp_set_options(int fd)
{
    for (unsigned i = 0; i < sizeof(options) / sizeof(*options); i++)
        (void)setsockopt(fd, options[i].level, options[i].name, &options[i].value, sizeof(int));
    if (sizing_is_tight(1))
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){HTTPD_TIGHT_RECEIVE_BYTES}, sizeof(int));
}

/* The probes of a closed window are up to two minutes apart, so silence alone proves nothing. */
bool tcp_has_vanished(int fd, uint32_t silent_ms)
{
    struct tcp_info info;
    socklen_t bytes = sizeof(info);
    return !getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) &&
           info.tcpi_last_ack_recv >= silent_ms && info.tcpi_retransmits + info.tcpi_probes > 1;
}
