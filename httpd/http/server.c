#include "httpd/http/server.h"

#include "common/clock.h"
#include "common/process/inherit.h"
#include "common/process/listen.h"
#include "httpd/http/capacity.h"
#include "httpd/http/certificate.h"
#include "httpd/http/connection.h"
#include "httpd/http/tcp.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <unistd.h>

/* ---- limits ---- */

void server_read_network(const struct sockaddr *address, uint8_t ret_network[16])
{
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;
    const struct in_addr *v4 = &((const struct sockaddr_in *)(const void *)address)->sin_addr;
    memset(ret_network, 0, 16);
    if (address->sa_family == AF_INET6) {
        memcpy(ret_network, v6, IN6_IS_ADDR_V4MAPPED(v6) ? 16 : 8);
    } else if (address->sa_family == AF_INET) {
        memset(ret_network + 10, 0xff, 2);
        memcpy(ret_network + 12, v4, 4);
    }
}

/* run/admin.sock belongs to the user of the node. This also protects it if its mode was changed. */
static bool is_trusted_user(int fd)
{
    struct ucred peer;
    socklen_t length = sizeof(peer);
    return !getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &length) &&
           (peer.uid == 0 || peer.uid == geteuid());
}

/* Closes a connection that has long been idle, of a client that has at least as many as this one. Each
 * search is short, and the next one continues it. */
static bool make_space(struct server *server, const struct pool_client *client)
{
    unsigned count = server->admission.regular_count;
    for (unsigned left = MIN(server->sockets_count, HTTPD_IDLE_SEARCH_MAX); left; left--) {
        struct connection *each = TAILQ_FIRST(&server->connections);
        TAILQ_REMOVE(&server->connections, each, link);
        TAILQ_INSERT_TAIL(&server->connections, each, link);
        if (each->place.is_regular && connection_is_idle(each) &&
            loop_now_ms(server->loop) >= each->idle_since_ms + HTTPD_IDLE_MS_MIN &&
            each->place.client->held[POOL_CONNECTIONS] >= client->held[POOL_CONNECTIONS]) {
            request_overrun(&each->request, OVERRUN_IDLE_CONNECTIONS);
            connection_end_if_idle(each);
            break;
        }
    }
    return server->admission.regular_count < count;
}

static bool has_no_request(const struct connection *connection)
{
    return connection->state == CONNECTION_GREETING || connection_is_idle(connection);
}

/* The connection may have been freed afterwards. */
static void admit(struct server *server, struct connection *connection)
{
    struct problem problem;
    if (server->is_admin && !is_trusted_user(connection->channel.fd)) {
        problem_set(&problem, HTTP_FORBIDDEN,
                    "only root and the user of the node may use this socket");
        connection_refuse(connection, &problem);
        return;
    }
    enum overrun limit = admission_try(&connection->place);
    if (limit && make_space(server, connection->place.client)) {
        admission_grant(&connection->place);
    } else if (limit) {
        request_overrun(&connection->request, limit);
        struct connection *dropped = admission_reserve(&connection->place);
        if (dropped)
            connection_free(dropped);
    }
}

/* ---- accepting ---- */

static void on_connection(void *context, uint32_t epoll_events);

static void stop_accepting(struct server *server)
{
    loop_unwatch(server->loop, server->source);
    server->source = NULL;
}

/* Sockets that are being refused count, too. */
static bool is_full(const struct server *server)
{
    return server->sockets_count - server->lingering_count >=
           server->admission.regular_max + server->admission.reserve_max + HTTPD_REFUSALS_MAX;
}

/* All httpds of a node are told of each connection once (EPOLLET). Otherwise those that leave it to
 * another one would be told again and again. */
static void accept_if_possible(void *context)
{
    struct server *server = context;
    if (!server->source && server->is_released && port_rules[server->port.state].accepts &&
        !is_full(server) && !loop_timer_is_set(&server->pause_timer))
        (void)loop_watch(server->loop, server->listen_fd, EPOLLIN | EPOLLET, on_connection, server,
                         &server->source);
    if (server->share)
        __atomic_store_n(&server->share->is_accepting, server->source != NULL, __ATOMIC_RELEASE);
}

/* Returns false if there is no further connection now. */
static bool accept_one(struct server *server)
{
    struct sockaddr_storage address = {0};
    socklen_t bytes = sizeof(address);
    int fd = accept4(server->listen_fd, (struct sockaddr *)&address, &bytes,
                     SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
        if (!server->has_emptied_backlog)
            tcp_set_options(fd); /* it may have arrived before server_open */
        struct connection *connection =
            connection_new(server, fd, (const struct sockaddr *)&address);
        if (connection)
            admit(server, connection);
        return true;
    }
    if (errno == EINVAL &&
        (inherit_has_mark(INHERIT_NODE_STOPS) || !listen(server->listen_fd, LIMIT_LISTEN_BACKLOG)))
        return false; /* this process or another one had shut it */
    if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM ||
        errno == EADDRINUSE) {
        stop_accepting(server); /* otherwise the loop would try again and again */
        loop_timer_set(server->loop, &server->pause_timer,
                       loop_now_ms(server->loop) + HTTPD_ACCEPT_PAUSE_MS, accept_if_possible,
                       server);
        return false;
    }
    server->has_emptied_backlog = server->has_emptied_backlog || errno == EAGAIN;
    return errno != EAGAIN;
}

static void on_polite_end(void *context)
{
    struct server *server = context;
    server->was_polite = true;
    if (server->source)
        on_connection(server, EPOLLIN);
}

/* Connections are spread evenly: an httpd that has more than another one gives that one some time to
 * accept. If it does not, for example because it hangs, this one accepts a few. A new process waits
 * longer for those that start with it, because all clients may be waiting in the backlog. */
static bool is_polite(struct server *server, unsigned accepted)
{
    bool is_new = loop_now_ms(server->loop) < server->released_ms + HTTPD_POLITE_START_MS;
    bool has_waited = server->was_polite && accepted < HTTPD_POLITE_ACCEPTS_MAX;
    if (!server->share ||
        !((is_new && share_misses_another()) || (!has_waited && share_prefers_another())))
        return false;
    if (!loop_timer_is_set(&server->polite_timer))
        loop_timer_set(server->loop, &server->polite_timer,
                       loop_now_ms(server->loop) + HTTPD_POLITE_MS, on_polite_end, server);
    return true;
}

static void on_connection(void *context, uint32_t epoll_events)
{
    struct server *server = context;
    unsigned accepted = 0;
    (void)epoll_events;
    while (!is_full(server) && !is_polite(server, accepted) && accept_one(server))
        if (++accepted == HTTPD_ACCEPTS_MAX)
            break;
    server->was_polite = false;
    if (is_full(server) && server->source)
        stop_accepting(server);
    else if (accepted == HTTPD_ACCEPTS_MAX) {
        server->has_more = true;
        loop_again(server->loop);
    }
}

static void on_hold_end(void *context)
{
    server_release(context);
}

void server_release(struct server *server)
{
    loop_timer_cancel(server->loop, &server->hold_timer);
    if (!server->is_released)
        server->released_ms = loop_now_ms(server->loop);
    server->is_released = true;
    accept_if_possible(server);
}

/* accept_one makes the socket listen again. */
void server_set_port(struct server *server, struct port port)
{
    enum port_state before = server->port.state;
    enum port_clients clients = port_rules[port.state].clients;
    assert(before != PORT_STOPPING);
    server->port = port;
    if (port.state == before)
        return;
    bool dismisses = clients != PORT_KEEPS && clients != port_rules[before].clients;
    struct connection *connection;
    TAILQ_FOREACH(connection, &server->connections, link)
    {
        if (connection->http2)
            (dismisses ? server->http2->dismiss : connection_wake)(connection);
    }
    if (!port_rules[port.state].accepts)
        stop_accepting(server);
    if (port.state == PORT_CLOSED)
        listen_shut(server->listen_fd);
    loop_again(server->loop); /* for the woken connections, and to accept new ones */
}

/* ---- turns ---- */

void server_run(struct server *server)
{
    for (unsigned left = server->ready_count; left && server->ready_count; left--) {
        struct connection *connection = TAILQ_FIRST(&server->ready);
        TAILQ_REMOVE(&server->ready, connection, ready_link);
        connection->is_ready = false;
        server->ready_count--;
        connection_run(connection);
    }
    budget_run(&server->budget);
    accept_if_possible(server);
    if (server->has_more && server->source) {
        server->has_more = false;
        on_connection(server, EPOLLIN);
    }
}

/* After the end of its answer, a connection may read a request, which the next turn sends on. */
void server_run_streams(struct server *server, unsigned us_max)
{
    if (TAILQ_EMPTY(&server->streaming))
        return;
    uint64_t until_us = clock_monotonic_us() + us_max;
    do
        connection_run_stream(TAILQ_FIRST(&server->streaming));
    while (!TAILQ_EMPTY(&server->streaming) && clock_monotonic_us() < until_us);
    server_run(server);
    loop_again(server->loop);
}

bool server_expects_more(struct server *server)
{
    bool expects =
        server->new_requests > 1 && server->collecting_turns < HTTPD_COLLECTING_TURNS_MAX;
    server->collecting_turns = expects ? server->collecting_turns + 1 : 0;
    server->new_requests = 0;
    return expects;
}

/* The client then connects again, and another httpd accepts it (is_polite). */
bool server_closes_after_answer(struct server *server)
{
    uint64_t now_ms = loop_now_ms(server->loop);
    if (server->share && now_ms >= server->next_balance_ms) {
        server->next_balance_ms = now_ms + HTTPD_BALANCE_MS;
        server->surplus = share_surplus();
    }
    if (server_is_stopping(server) || port_rules[server->port.state].clients != PORT_KEEPS ||
        server->retire_started_ms)
        return true;
    if (!server->surplus)
        return false;
    server->surplus--;
    return true;
}

static void check_drain(struct server *server)
{
    struct loop *loop = server->loop;
    bool is_late = loop_now_ms(loop) >= server->drain_started_ms + HTTPD_DRAIN_MS_MAX;
    if (!server->on_drained || (!is_late && !TAILQ_EMPTY(&server->connections)))
        return;
    loop_fn *on_drained = server->on_drained;
    server->on_drained = NULL;
    loop_timer_cancel(loop, &server->drain_timer);
    on_drained(server->on_drained_context);
}

void server_finish_turn(struct server *server)
{
    check_drain(server);
    budget_finish_turn(&server->budget);
    if (server->ready_count || !TAILQ_EMPTY(&server->streaming))
        loop_again(server->loop);
}

/* ---- the end ---- */

void server_expire_requests(struct server *server)
{
    struct connection *connection;
    TAILQ_FOREACH(connection, &server->connections, link)
    {
        if (connection->http2)
            server->http2->expire(connection);
        else
            request_expire(&connection->request);
    }
}

bool server_retire(struct server *server)
{
    uint64_t now_ms = loop_now_ms(server->loop);
    const struct connection *each;
    if (!server->retire_started_ms)
        server->retire_started_ms = now_ms;
    TAILQ_FOREACH(each, &server->connections, link)
    {
        if (each->state == CONNECTION_HEAD && each->has_served &&
            now_ms < MIN(each->idle_since_ms, server->retire_started_ms) + HTTPD_RETIRE_MS_MAX)
            return true;
    }
    return false;
}

/* Whether the connection only waits for a client that has received everything to close it. */
static bool is_delivered(const struct connection *connection)
{
    int unacknowledged = 0;
    return connection->state == CONNECTION_LINGERING &&
           !ioctl(connection->channel.fd, SIOCOUTQ, &unacknowledged) && !unacknowledged;
}

static void end_idle_connections(struct server *server)
{
    uint64_t now_ms = loop_now_ms(server->loop);
    struct connection *connection = TAILQ_FIRST(&server->connections), *next;
    bool has_waited = now_ms >= server->drain_started_ms + HTTPD_DRAIN_IDLE_MS_MAX;
    for (; connection; connection = next) {
        uint64_t wait_ms =
            connection->has_served ? HTTPD_DRAIN_IDLE_MS_MAX : HTTPD_DRAIN_FRESH_MS_MAX;
        next = TAILQ_NEXT(connection, link);
        if (connection->http2)
            server->http2->leave(connection);
        else if (has_waited && is_delivered(connection))
            connection_free(connection);
        else if (has_waited && connection_is_idle(connection) &&
                 now_ms >= connection->idle_since_ms + wait_ms)
            connection_end_if_idle(connection);
    }
}

static void on_drain_timer(void *context)
{
    struct server *server = context;
    struct loop *loop = server->loop;
    end_idle_connections(server);
    loop_timer_set(loop, &server->drain_timer, loop_now_ms(loop) + HTTPD_DRAIN_POLL_MS,
                   on_drain_timer, server);
}

void server_drain(struct server *server, loop_fn *on_drained, void *context)
{
    if (server_is_stopping(server))
        return;
    server->on_drained = on_drained;
    server->on_drained_context = context;
    server->drain_started_ms = loop_now_ms(server->loop);
    on_drain_timer(server); /* first, because a withheld greeting must not be sent now */
    server_set_port(server, (struct port){PORT_STOPPING});
}

/* ---- begin and end ---- */

bool server_uses_tls(const struct server *server)
{
    return certificate_is_used() && !server->is_admin;
}

int server_open(struct server *server, int listen_fd, struct error *error)
{
    struct admission *admission = &server->admission;
    int code =
        capacity_take(server->config, &admission->regular_max, &admission->reserve_max, error);
    if (code)
        return code;
    if (server->share)
        share_name_routes(server->routes);
    TAILQ_INIT(&server->connections);
    TAILQ_INIT(&server->ready);
    TAILQ_INIT(&server->lingering);
    TAILQ_INIT(&server->streaming);
    server->budget = (struct budget){.loop = server->loop,
                                     .pause = request_pause_timeout,
                                     .resume = request_restart_timeout,
                                     .is_stalled = request_is_stalled,
                                     .abort = request_abort};
    budget_open(&server->budget);
    admission->is_shared = server->share != NULL;
    admission->is_idle = has_no_request;
    TAILQ_INIT(&admission->reserve);
    int listens = 1;
    (void)getsockopt(listen_fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &(socklen_t){sizeof(listens)});
    server->port.state = listens ? PORT_OPEN : PORT_CLOSED;
    server->listen_fd = listen_fd;
    tcp_set_options(listen_fd);
    /* Another process that uses the socket may accept a connection first. */
    if (fcntl(listen_fd, F_SETFL, fcntl(listen_fd, F_GETFL) | O_NONBLOCK) < 0)
        return error_set_errno(error, -errno, "cannot use the socket for HTTP");
    loop_timer_set(server->loop, &server->hold_timer, clock_monotonic_ms() + HTTPD_HOLD_MS_MAX,
                   on_hold_end, server);
    return 0;
}

void server_close(struct server *server)
{
    struct connection *connection;
    if (!server->admission.regular_max)
        return; /* it was never opened */
    while ((connection = TAILQ_FIRST(&server->connections)))
        connection_free(connection);
    assert(!server->ready_count && !server->streamed_count && TAILQ_EMPTY(&server->streaming));
    stop_accepting(server);
    loop_timer_cancel(server->loop, &server->hold_timer);
    loop_timer_cancel(server->loop, &server->pause_timer);
    loop_timer_cancel(server->loop, &server->polite_timer);
    loop_timer_cancel(server->loop, &server->drain_timer);
    loop_timer_cancel(server->loop, &server->http2_timer);
    loop_timer_cancel(server->loop, &server->budget.timer);
}
