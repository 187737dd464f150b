#include "tests/support/harness/raw.h"

#include <check.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

static int connect_to(uint16_t port, unsigned last, int window_bytes)
{
    struct sockaddr_in own = {.sin_family = AF_INET,
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK - 1 + last)};
    struct timeval patience = {.tv_sec = RAW_PATIENCE_S};
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_ge(fd, 0);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
    if (window_bytes)
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &window_bytes, sizeof(window_bytes));
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&own, sizeof(own)), 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    return fd;
}

int raw_connect(const struct node *node, int window_bytes)
{
    return connect_to(node->http_port, 1, window_bytes);
}

int raw_connect_from(const struct node *node, unsigned last, int window_bytes)
{
    return connect_to(node->http_port, last, window_bytes);
}

int raw_connect_raft(const struct node *node)
{
    return connect_to(node->raft_port, 1, 0);
}

int raw_connect_etcd(const struct node *node)
{
    return connect_to(node->etcd_port, 1, 0);
}

void raw_send(int fd, const char *text)
{
    size_t length = strlen(text);
    ck_assert_int_eq(send(fd, text, length, MSG_NOSIGNAL), (ssize_t)length);
}
