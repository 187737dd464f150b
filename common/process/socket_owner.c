#include "common/process/socket_owner.h"

#include "common/text.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The same in every network namespace. It also finds a socket that is bound to this interface. */
#define LOOPBACK_INDEX 1u

static int diag_fd = -1;
static uid_t own_user;
static uint64_t sudo_user; /* 0 without sudo, which is root */

/* ---- sock_diag ---- */

/* Returns 0 or a negative errno. The kernel has queued its reply when `send` returns. */
static int ask(uint16_t flags, const struct inet_diag_req_v2 *query, struct inet_diag_msg *ret)
{
    const struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } request = {{sizeof(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | flags}, *query};
    struct {
        struct nlmsghdr head;
        union {
            struct inet_diag_msg found;
            int code; /* of NLMSG_ERROR and NLMSG_DONE */
        };
    } reply = {0};
    if (send(diag_fd, &request, sizeof(request), 0) < 0 ||
        recv(diag_fd, &reply, sizeof(reply), MSG_DONTWAIT) < 0)
        return -errno;
    *ret = reply.found;
    return reply.head.nlmsg_type == SOCK_DIAG_BY_FAMILY ? 0 : reply.code;
}

/* A kernel without the module for TCP answers as if the socket did not exist. So the support is tested
 * with a list that has no sockets. */
int socket_owner_open(struct error *error)
{
    const struct inet_diag_req_v2 nothing = {.sdiag_family = AF_INET,
                                             .sdiag_protocol = IPPROTO_TCP};
    const char *sudo = getenv("SUDO_UID");
    struct inet_diag_msg unused;
    own_user = geteuid();
    if (sudo && !text_read_number(sudo, strlen(sudo), &sudo_user))
        sudo_user = 0;
    diag_fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    int code = diag_fd < 0 ? -errno : ask(NLM_F_DUMP, &nothing, &unused);
    if (code && diag_fd >= 0) {
        (void)close(diag_fd);
        diag_fd = -1;
    }
    bool is_shortage = code == -EMFILE || code == -ENFILE || code == -ENOMEM || code == -ENOBUFS;
    return is_shortage ? error_set_errno(error, code, "cannot ask for the owners of sockets") : 0;
}

bool socket_owner_is_open(void)
{
    return diag_fd >= 0;
}

/* ---- owners ---- */

/* An end of a connection. An IPv4 address is mapped to IPv6, and any other family is "::". */
struct end {
    struct in6_addr address;
    in_port_t port;
};

static struct end end_of(const struct sockaddr *name)
{
    const struct sockaddr_in *four = (const void *)name;
    const struct sockaddr_in6 *six = (const void *)name;
    if (name->sa_family == AF_INET6)
        return (struct end){six->sin6_addr, six->sin6_port};
    if (name->sa_family != AF_INET)
        return (struct end){0};
    return (struct end){{.s6_addr32 = {0, 0, htonl(0xffff), four->sin_addr.s_addr}},
                        four->sin_port};
}

static bool is_loopback(const struct end *end)
{
    return IN6_IS_ADDR_LOOPBACK(&end->address) ||
           (IN6_IS_ADDR_V4MAPPED(&end->address) && end->address.s6_addr[12] == IN_LOOPBACKNET);
}

/* Of the socket from `own` to `other`, if it is in one of the `states`. Without such a connection, the
 * kernel returns the socket that listens at `own`. */
static enum socket_owner owner_of(const struct end *own, const struct end *other, uint32_t states)
{
    bool is_ipv4 = IN6_IS_ADDR_V4MAPPED(&own->address);
    size_t bytes = is_ipv4 ? sizeof(struct in_addr) : sizeof(struct in6_addr);
    size_t skipped = sizeof(struct in6_addr) - bytes;
    struct inet_diag_msg found = {0};
    struct inet_diag_req_v2 query = {
        .sdiag_family = is_ipv4 ? AF_INET : AF_INET6,
        .sdiag_protocol = IPPROTO_TCP,
        .id = {.idiag_sport = own->port,
               .idiag_dport = other->port,
               .idiag_if = LOOPBACK_INDEX,
               .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
    memcpy(query.id.idiag_src, own->address.s6_addr + skipped, bytes);
    memcpy(query.id.idiag_dst, other->address.s6_addr + skipped, bytes);
    if (ask(0, &query, &found) || !found.idiag_inode || !(states >> found.idiag_state & 1))
        return SOCKET_ABSENT;
    uid_t user = found.idiag_uid;
    return user == 0 || user == own_user || user == sudo_user ? SOCKET_TRUSTED : SOCKET_FOREIGN;
}

/* A client may have shut down its sending side. Once a connection is reset, another one can have its
 * addresses, so it must still exist after the kernel's reply. */
enum socket_owner socket_owner_of_peer(int fd)
{
    const uint32_t connected = 1 << TCP_ESTABLISHED | 1 << TCP_FIN_WAIT1 | 1 << TCP_FIN_WAIT2;
    struct sockaddr_storage storage = {0};
    struct sockaddr *name = (void *)&storage;
    if (!socket_owner_is_open())
        return SOCKET_TRUSTED;
    if (getsockname(fd, name, &(socklen_t){sizeof(storage)}))
        return SOCKET_ABSENT;
    struct end own = end_of(name);
    if (getpeername(fd, name, &(socklen_t){sizeof(storage)}))
        return SOCKET_ABSENT;
    struct end peer = end_of(name);
    if (!is_loopback(&own) && !is_loopback(&peer))
        return SOCKET_TRUSTED;
    enum socket_owner owner = owner_of(&peer, &own, connected);
    return getpeername(fd, name, &(socklen_t){sizeof(storage)}) ? SOCKET_ABSENT : owner;
}

enum socket_owner socket_owner_of_listener(const struct sockaddr *address)
{
    struct end listener = end_of(address);
    if (!socket_owner_is_open() || !is_loopback(&listener))
        return SOCKET_TRUSTED;
    return owner_of(&listener, &(struct end){0}, 1 << TCP_LISTEN);
}
