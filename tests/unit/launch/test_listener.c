#include "tests/unit/unit.h"

#include "common/process/listen.h"
#include "deploy/admin/listener.h"

#include "tests/support/lib/ports.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static int try_connect(int family, uint16_t port)
{
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    four.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    six.sin6_addr = in6addr_loopback;
    int fd = socket(family, SOCK_STREAM, 0);
    if (fd < 0)
        return -errno;
    int code = family == AF_INET ? connect(fd, (struct sockaddr *)&four, sizeof(four))
                                 : connect(fd, (struct sockaddr *)&six, sizeof(six));
    code = code < 0 ? -errno : 0;
    close(fd);
    return code;
}

static int has_ipv6(void)
{
    int code = try_connect(AF_INET6, 9);
    return code != -EAFNOSUPPORT && code != -EADDRNOTAVAIL;
}

START_TEST(test_listener_empty_host_listens_on_ipv4_and_ipv6)
{
    struct config_address address = {.host = "", .port = free_port()};
    int fd;
    ck_assert_int_eq(listen_open(&address, "HTTP", &fd, NULL), 0);
    ck_assert_int_eq(try_connect(AF_INET, address.port), 0);
    if (has_ipv6())
        ck_assert_int_eq(try_connect(AF_INET6, address.port), 0);
}
END_TEST

START_TEST(test_listener_host_listens_only_on_its_address)
{
    struct config_address address = {.host = "127.0.0.1", .port = free_port()};
    int fd;
    ck_assert_int_eq(listen_open(&address, "HTTP", &fd, NULL), 0);
    ck_assert_int_eq(try_connect(AF_INET, address.port), 0);
    ck_assert_int_ne(try_connect(AF_INET6, address.port), 0);
}
END_TEST

START_TEST(test_listener_busy_port_is_named)
{
    struct config_address address = {.host = "127.0.0.1", .port = free_port()};
    struct error error = {""};
    char expected[128];
    int first, second = -7;
    ck_assert_int_eq(listen_open(&address, "HTTP", &first, NULL), 0);
    ck_assert_int_eq(listen_open(&address, "HTTP", &second, &error), -EADDRINUSE);
    ck_assert_int_eq(second, -7);
    snprintf(expected, sizeof(expected),
             "cannot listen for HTTP on 127.0.0.1:%u: Address already in use", address.port);
    ck_assert_str_eq(error.text, expected);
}
END_TEST

START_TEST(test_listener_foreign_address_is_refused)
{
    struct config_address address = {.host = "192.0.2.1", .port = free_port()};
    struct error error = {""};
    int fd;
    ck_assert_int_eq(listen_open(&address, "HTTP", &fd, &error), -EADDRNOTAVAIL);
    ck_assert_ptr_nonnull(strstr(error.text, "192.0.2.1:"));
}
END_TEST

/* Returns false if nothing more was stored. */
static bool receive_stored(int notify_fd, int *ret_fd, char *name, size_t name_bytes)
{
    static const char begin[] = "FDSTORE=1\nFDNAME=";
    char lines[128] = "";
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(int))];
    } control;
    struct iovec part = {.iov_base = lines, .iov_len = sizeof(lines) - 1};
    struct msghdr message = {.msg_iov = &part,
                             .msg_iovlen = 1,
                             .msg_control = control.bytes,
                             .msg_controllen = sizeof(control.bytes)};
    if (recvmsg(notify_fd, &message, MSG_DONTWAIT) <= 0)
        return false;
    ck_assert_int_eq(strncmp(lines, begin, strlen(begin)), 0);
    snprintf(name, name_bytes, "%s", lines + strlen(begin));
    memcpy(ret_fd, CMSG_DATA(&control.header), sizeof(*ret_fd));
    return true;
}

#define STORED_MAX 2

/* Takes the place of systemd: receives the sockets that a launcher has stored, and passes them to the
 * next one as descriptors 3 and 4. Check uses these itself, so they are restored. `fds` are the
 * sockets that the next launcher uses. */
static void start_next_launcher(int notify_fd, const struct config *config, int fds[KINDS_COUNT])
{
    char names[256] = "", pid[16], count[16];
    int stored[STORED_MAX], check[STORED_MAX], stored_count = 0;
    while (receive_stored(notify_fd, &stored[stored_count], names + strlen(names),
                          sizeof(names) - strlen(names))) {
        strcat(names, ":");
        ck_assert_int_le(++stored_count, STORED_MAX);
        stored[stored_count - 1] = fcntl(stored[stored_count - 1], F_DUPFD, 10);
    }
    names[strlen(names) - 1] = '\0';
    snprintf(pid, sizeof(pid), "%ld", (long)getpid());
    snprintf(count, sizeof(count), "%d", stored_count);
    setenv("LISTEN_FDNAMES", names, 1);
    setenv("LISTEN_FDS", count, 1);
    setenv("LISTEN_PID", pid, 1);
    for (int i = 0; i < stored_count; i++) {
        check[i] = fcntl(3 + i, F_DUPFD, 10);
        dup2(stored[i], 3 + i);
        close(stored[i]);
    }
    listener_inherit(config, fds);
    for (unsigned kind = 0; kind < KINDS_COUNT; kind++)
        fds[kind] = fds[kind] < 0 ? -1 : fcntl(fds[kind], F_DUPFD, 10);
    for (int i = 0; i < stored_count; i++) {
        dup2(check[i], 3 + i);
        close(check[i]);
    }
}

static void close_all(const int fds[KINDS_COUNT])
{
    for (unsigned kind = 0; kind < KINDS_COUNT; kind++)
        if (fds[kind] >= 0)
            close(fds[kind]);
}

static int open_notify_socket(void)
{
    struct sockaddr_un notify = {.sun_family = AF_UNIX};
    socklen_t bytes = sizeof(notify);
    int fd = fcntl(socket(AF_UNIX, SOCK_DGRAM, 0), F_DUPFD, 10);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&notify, sizeof(sa_family_t)), 0);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&notify, &bytes), 0);
    notify.sun_path[0] = '@';
    setenv("NOTIFY_SOCKET", notify.sun_path, 1);
    return fd;
}

START_TEST(test_listener_sockets_are_stored_for_the_next_launcher)
{
    struct config config = {.http_address = {"127.0.0.1", free_port()},
                            .etcd_address = {"127.0.0.1", free_port()}};
    uint16_t http_port = config.http_address.port, etcd_port = config.etcd_address.port;
    int fds[KINDS_COUNT], notify_fd = open_notify_socket();
    listener_inherit(&config, fds);
    for (unsigned kind = 0; kind < KINDS_COUNT; kind++)
        ck_assert_int_eq(fds[kind], -1);
    ck_assert_int_eq(listener_open(&config, fds, NULL), 0);
    ck_assert_int_eq(fds[KIND_RAFTD], -1);
    listener_store(&config, fds);
    close_all(fds);
    start_next_launcher(notify_fd, &config, fds);
    ck_assert_int_ge(fds[KIND_HTTPD], 0);
    ck_assert_int_ge(fds[KIND_ETCDD], 0);
    ck_assert_int_eq(try_connect(AF_INET, http_port), 0);
    ck_assert_int_eq(try_connect(AF_INET, etcd_port), 0);

    /* If an address in the configuration has changed, its stored socket must release the port. */
    listener_store(&config, fds);
    close_all(fds);
    config.http_address.port = free_port();
    start_next_launcher(notify_fd, &config, fds);
    ck_assert_int_eq(fds[KIND_HTTPD], -1);
    ck_assert_int_ge(fds[KIND_ETCDD], 0);
    ck_assert_int_eq(try_connect(AF_INET, http_port), -ECONNREFUSED);
    ck_assert_int_eq(try_connect(AF_INET, etcd_port), 0);
    config.http_address.port = http_port;
    ck_assert_int_eq(listener_open(&config, fds, NULL), 0);
    ck_assert_int_eq(try_connect(AF_INET, http_port), 0);
}
END_TEST

/* The addresses have changed places. */
START_TEST(test_listener_belongs_to_the_daemon_with_its_address)
{
    struct config config = {.http_address = {"127.0.0.1", free_port()},
                            .etcd_address = {"127.0.0.1", free_port()}};
    int fds[KINDS_COUNT], notify_fd = open_notify_socket();
    struct sockaddr_in address;
    socklen_t bytes = sizeof(address);
    listener_inherit(&config, fds);
    ck_assert_int_eq(listener_open(&config, fds, NULL), 0);
    listener_store(&config, fds);
    close_all(fds);
    struct config_address before = config.http_address;
    config.http_address = config.etcd_address;
    config.etcd_address = before;
    start_next_launcher(notify_fd, &config, fds);
    ck_assert_int_eq(getsockname(fds[KIND_ETCDD], (struct sockaddr *)&address, &bytes), 0);
    ck_assert_uint_eq(ntohs(address.sin_port), before.port);
}
END_TEST

UNIT_MAIN("launch/listener", test_listener_empty_host_listens_on_ipv4_and_ipv6,
          test_listener_host_listens_only_on_its_address, test_listener_busy_port_is_named,
          test_listener_foreign_address_is_refused,
          test_listener_sockets_are_stored_for_the_next_launcher,
          test_listener_belongs_to_the_daemon_with_its_address)
