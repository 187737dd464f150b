#include "httpd/http/server.h"

#include "common/clock.h"
#include "httpd/http/certificate.h"
#include "httpd/http/connection.h"
#include "httpd/http/tcp.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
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

void server_count(struct server *server, struct connection *connection)
{
    connection->is_counted = true;
    server->connections_count++;
    if (server->share)
        connection->share_slot = share_add_client(connection->network);
}

void server_stop_counting(struct server *server, struct connection *connection)
{
    if (connection->is_counted && server->share)
        share_remove_client(connection->share_slot);
    server->connections_count -= connection->is_counted;
    connection->is_counted = false;
}

/* run/admin.sock belongs to the user of the node. This also protects it if its mode was changed. */
static bool is_trusted_user(int fd)
{
    struct ucred peer;
    socklen_t length = sizeof(peer);
    return !getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &length) &&
           (peer.uid == 0 || peer.uid == geteuid());
}

/* Closes the connection that has been idle for longest, if it is for long enough. `network`: only one
 * of this client. */
static bool make_space(struct server *server, const uint8_t *network)
{
    uint64_t now_ms = loop_now_ms(server->loop);
    unsigned count = server->connections_count;
    struct connection *each, *found = NULL;
    TAILQ_FOREACH(each, &server->connections, link)
    {
        if (connection_is_idle(each) && now_ms >= each->idle_since_ms + HTTPD_IDLE_MS_MIN &&
            (!network || !memcmp(each->network, network, 16)) &&
            (!found || each->idle_since_ms < found->idle_since_ms))
            found = each;
    }
    if (!found)
        return false;
    request_overrun(&found->request, OVERRUN_IDLE_CONNECTIONS);
    connection_end_if_idle(found);
    return server->connections_count < count;
}

static int check_limits(struct server *server, const struct connection *connection,
                        struct problem *problem)
{
    unsigned of_one = HTTPD_CONNECTIONS_OF_ONE(server->connections_max), all;
    int status = 0;
    all = (server->share ? share_count_clients(NULL) : server->connections_count) - 1; /* others */
    if (server->is_admin && !is_trusted_user(connection->channel.fd))
        return problem_set(problem, HTTP_FORBIDDEN,
                           "only root and the user of the node may use this socket");
    if (all >= server->connections_max && !make_space(server, NULL))
        status =
            problem_set(problem, HTTP_SERVICE_UNAVAILABLE,
                        "too many connections to this node (limit %u)", server->connections_max);
    else if (server->share && all >= of_one &&
             share_count_clients(connection->network) - 1 >= of_one &&
             !make_space(server, connection->network))
        status = problem_set(problem, HTTP_TOO_MANY_REQUESTS,
                             "too many connections from your address or IPv6 network (limit %u)",
                             of_one);
    if (!status)
        return 0;
    problem->retry_after_s = 1;
    problem->limit =
        status == HTTP_TOO_MANY_REQUESTS ? OVERRUN_ADDRESS_CONNECTIONS : OVERRUN_CONNECTIONS;
    return status;
}

/* How many connections the process may have open, after raising its limit if possible. */
static int find_connections_max(unsigned *ret_connections_max, struct error *error)
{
    struct rlimit limit;
    rlim_t wanted = HTTPD_CONNECTIONS_MAX + HTTPD_SPARE_FDS;
    if (getrlimit(RLIMIT_NOFILE, &limit) < 0)
        return error_set_errno(error, -errno, "cannot read the limit of open files");
    if (limit.rlim_cur < wanted) {
        struct rlimit raised = {.rlim_cur = wanted, .rlim_max = limit.rlim_max};
        if (limit.rlim_max < wanted)
            raised.rlim_cur = limit.rlim_max;
        if (!setrlimit(RLIMIT_NOFILE, &raised))
            limit = raised;
    }
    rlim_t spare = limit.rlim_cur / 2 < HTTPD_SPARE_FDS ? limit.rlim_cur / 2 : HTTPD_SPARE_FDS;
    if (limit.rlim_cur - spare < HTTPD_CONNECTIONS_MIN)
        return error_set(error, -EMFILE, "the limit of open files is %llu; it must be at least %u",
                         (unsigned long long)limit.rlim_cur, 2 * HTTPD_CONNECTIONS_MIN);
    *ret_connections_max =
        limit.rlim_cur < wanted ? (unsigned)(limit.rlim_cur - spare) : HTTPD_CONNECTIONS_MAX;
    return 0;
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
           server->connections_max + HTTPD_REFUSALS_MAX;
}

/* All httpds of a node are told of each connection once (EPOLLET). Otherwise those that leave it to
 * another one would be told again and again. */
static void accept_if_possible(void *context)
{
    struct server *server = context;
    if (!server->source && server->is_released && !server->is_draining && !is_full(server) &&
        !loop_timer_is_set(&server->pause_timer))
        (void)loop_watch(server->loop, server->listen_fd, EPOLLIN | EPOLLET, on_connection, server,
                         &server->source);
    if (server->share)
        __atomic_store_n(&server->share->is_accepting, server->source != NULL, __ATOMIC_RELEASE);
}

/* Returns false if there is no further connection now. */
static bool accept_one(struct server *server)
{
    struct sockaddr_storage address = {0};
    struct problem problem;
    socklen_t bytes = sizeof(address);
    int fd = accept4(server->listen_fd, (struct sockaddr *)&address, &bytes,
                     SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
        if (!server->has_emptied_backlog)
            tcp_set_options(fd); /* it may have arrived before server_open */
        struct connection *connection =
            connection_new(server, fd, (const struct sockaddr *)&address);
        if (connection && check_limits(server, connection, &problem))
            connection_refuse(connection, &problem);
        return true;
    }
    if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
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
 * accept. If it does not, for example because it hangs, this one accepts a few. */
static bool is_polite(struct server *server, unsigned accepted)
{
    if (!server->share || (server->was_polite && accepted < HTTPD_POLITE_ACCEPTS_MAX) ||
        !share_prefers_another())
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
    server->is_released = true;
    accept_if_possible(server);
}

static void each_http2(struct server *server, void (*fn)(struct connection *connection))
{
    struct connection *connection;
    TAILQ_FOREACH(connection, &server->connections, link)
    {
        if (connection->http2)
            fn(connection);
    }
    loop_again(server->loop);
}

void server_set_shy(struct server *server, bool is_shy)
{
    if (server->is_shy != is_shy)
        each_http2(server, connection_wake);
    server->is_shy = is_shy;
}

void server_set_diverting(struct server *server, bool is_diverting)
{
    if (server->is_diverting != is_diverting && server->http2)
        each_http2(server, is_diverting ? server->http2->dismiss : connection_wake);
    server->is_diverting = is_diverting;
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
    if (server->is_draining || !server->surplus)
        return server->is_draining;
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
    if (server->is_draining)
        return;
    server->is_draining = true;
    server->on_drained = on_drained;
    server->on_drained_context = context;
    server->drain_started_ms = loop_now_ms(server->loop);
    stop_accepting(server);
    on_drain_timer(server);
}

/* ---- begin and end ---- */

bool server_uses_tls(const struct server *server)
{
    return certificate_is_used() && !server->is_admin;
}

int server_open(struct server *server, int listen_fd, struct error *error)
{
    int code = find_connections_max(&server->connections_max, error);
    if (code)
        return code;
    if (server->share)
        share_name_routes(server->routes);
    TAILQ_INIT(&server->connections);
    TAILQ_INIT(&server->ready);
    TAILQ_INIT(&server->streaming);
    server->budget = (struct budget){.loop = server->loop,
                                     .pause = request_pause_timeout,
                                     .resume = request_restart_timeout,
                                     .is_stalled = request_is_stalled,
                                     .abort = request_abort};
    budget_open(&server->budget);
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
    if (!server->connections_max)
        return; /* it was never opened */
    while ((connection = TAILQ_FIRST(&server->connections)))
        connection_free(connection);
    stop_accepting(server);
    loop_timer_cancel(server->loop, &server->hold_timer);
    loop_timer_cancel(server->loop, &server->pause_timer);
    loop_timer_cancel(server->loop, &server->polite_timer);
    loop_timer_cancel(server->loop, &server->drain_timer);
    loop_timer_cancel(server->loop, &server->http2_timer);
    loop_timer_cancel(server->loop, &server->budget.timer);
}
