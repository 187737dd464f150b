/* What a request tells about its client (request.h). */
#include "common/process/socket_owner.h"
#include "httpd/http/connection.h"

#include <arpa/inet.h>
#include <poll.h>

bool request_is_encrypted(const struct request *request)
{
    return request->connection->channel.tls != NULL;
}

bool request_is_of_own_user(const struct request *request)
{
    struct request_credentials *credentials = request->credentials;
    if (!credentials->owner)
        credentials->owner = (uint8_t)socket_owner_of_peer(request->connection->channel.fd);
    return credentials->owner == SOCKET_TRUSTED;
}

bool request_is_disconnected(const struct request *request)
{
    struct pollfd socket = {.fd = request->connection->channel.fd, .events = POLLRDHUP};
    return poll(&socket, 1, 0) > 0;
}

bool request_is_stalled(const struct request *request)
{
    const struct connection *connection = request->connection;
    if (connection->http2)
        return request->server->http2->unread_ms(request) >= HTTPD_STALL_MS;
    return connection->state == CONNECTION_ANSWERING && connection->is_blocked &&
           loop_now_ms(request->server->loop) >= connection->taken_ms + HTTPD_STALL_MS;
}

const char *request_address(const struct request *request, char into[INET6_ADDRSTRLEN])
{
    return request_format_address(&request->address, into);
}

const char *request_format_address(const struct in6_addr *client, char into[INET6_ADDRSTRLEN])
{
    if (IN6_IS_ADDR_V4MAPPED(client))
        return inet_ntop(AF_INET, client->s6_addr + 12, into, INET6_ADDRSTRLEN);
    return IN6_IS_ADDR_UNSPECIFIED(client) ? "local"
                                           : inet_ntop(AF_INET6, client, into, INET6_ADDRSTRLEN);
}
