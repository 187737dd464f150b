#include "httpd/etcd/cluster.h"

#include "common/config/config.h"
#include "httpd/etcd/rpc/identity.h"

#include <stdio.h>
#include <string.h>

/* Until the cluster stores the ports, all members are assumed to have that of this node. */
static uint16_t port_of(const struct call *call, const struct raft_status *status,
                        const struct raft_server *server)
{
    for (uint32_t i = 0; i < status->servers_count; i++)
        if (status->servers[i].traits.etcd_port)
            return server->traits.etcd_port;
    return call->request->front->config->etcd_address.port;
}

/* "http://10.0.0.1:8081" becomes "http://10.0.0.1:2379". The cluster does not store the hosts of
 * etcd_addr, so members with the loopback host of this node are assumed to listen where it does. */
static struct bytes client_url_of(struct call *call, const struct raft_server *server,
                                  uint16_t etcd_port)
{
    const struct config *config = call->request->front->config;
    const char *scheme_end = strstr(server->http_url, "://");
    char *text = arena_new(&call->arena, LIMIT_URL_BYTES_MAX + 8);
    struct config_address address;
    struct error error;
    if (!text || !scheme_end || config_parse_address(scheme_end + 3, &address, &error))
        return (struct bytes){0};
    if (config->advertises_etcd_host && !strcmp(address.host, config->http_advertise_address.host))
        address = config->etcd_address;
    address.port = etcd_port;
    size_t scheme_bytes = (size_t)(scheme_end + 3 - server->http_url);
    memcpy(text, server->http_url, scheme_bytes);
    config_address_format(&address, text + scheme_bytes, LIMIT_URL_BYTES_MAX + 8 - scheme_bytes);
    return bytes_of_text(text);
}

static struct bytes peer_url_of(struct call *call, const struct raft_server *server)
{
    char *text = arena_new(&call->arena, LIMIT_ADDRESS_BYTES_MAX + 8);
    if (!text)
        return (struct bytes){0};
    snprintf(text, LIMIT_ADDRESS_BYTES_MAX + 8, "%s://%s",
             server->traits.is_https ? "https" : "http", server->raft_address);
    return bytes_of_text(text);
}

size_t cluster_members(struct call *call, const struct raft_status *status,
                       const struct etcd_member **ret_members)
{
    struct etcd_member *members = arena_new(&call->arena, STATUS_SERVERS_MAX * sizeof(*members));
    struct bytes *urls = arena_new(&call->arena, 2 * STATUS_SERVERS_MAX * sizeof(*urls));
    *ret_members = members;
    if (!members || !urls)
        return 0;
    for (uint32_t i = 0; i < status->servers_count; i++) {
        const struct raft_server *server = &status->servers[i];
        bool is_started = raft_server_is_started(server);
        uint16_t port = port_of(call, status, server);
        urls[2 * i] = peer_url_of(call, server);
        urls[2 * i + 1] = client_url_of(call, server, port);
        members[i] = (struct etcd_member){.ID = identity_of_server(server),
                                          .name = bytes_of_text(is_started ? server->id : ""),
                                          .peerURLs = &urls[2 * i],
                                          .peerURLs_count = 1,
                                          .clientURLs = &urls[2 * i + 1],
                                          .clientURLs_count = is_started && port,
                                          .isLearner = is_started ? !server->voter
                                                                  : server->traits.stays_learner};
    }
    return status->servers_count;
}

void cluster_answer_members(struct call *call, const struct raft_status *status)
{
    struct etcd_members_response response = {.header = call_header(call, 0)};
    response.members_count = cluster_members(call, status, &response.members);
    call_answer(call, &etcd_members_response_schema, &response);
}

/* Clients replace their endpoints with the list, so a node outside the cluster sends them on. */
static void answer_list(struct call *call, const struct raft_status *status)
{
    bool is_removed = call->request->front->availability.state.kind == AVAILABILITY_REMOVED;
    if (!status->servers_count || is_removed)
        call_fail_status(call, PROTO_STATUS_UNAVAILABLE);
    else
        cluster_answer_members(call, status);
}

static void ask_list(struct request *request)
{
    request_stop_waiting(request);
    identity_ask(request->data, answer_list);
}

static void on_caught_up(struct request *request, const struct read_record *record, uint64_t index)
{
    (void)record, (void)index;
    ask_list(request);
}

void cluster_serve_list(struct request *request)
{
    struct call *call = call_begin(request, &etcd_member_list_request_schema, sizeof(*call));
    if (!call)
        return;
    const struct etcd_member_list_request *list = call->message;
    call->read = (struct read){.key = (const uint8_t *)"", .key_bytes = 1, .answer = on_caught_up};
    if (list->linearizable)
        reads_add(request->front->reads, request);
    else
        ask_list(request);
}
