#include "httpd/etcd/cluster.h"

#include "common/config/config.h"
#include "httpd/etcd/rpc/identity.h"

#include <stdio.h>
#include <string.h>

/* "http://10.0.0.1:8081" becomes "http://10.0.0.1:2379". */
static struct bytes client_url_of(struct call *call, const struct raft_server *server)
{
    const struct config *config = call->request->front->config;
    const char *scheme_end = strstr(server->http_url, "://");
    const char *port = scheme_end ? strrchr(scheme_end + 3, ':') : NULL;
    char *text = arena_new(&call->arena, LIMIT_URL_BYTES_MAX + 8);
    if (!text)
        return (struct bytes){0};
    int host_bytes = port ? (int)(port - server->http_url) : (int)strlen(server->http_url);
    snprintf(text, LIMIT_URL_BYTES_MAX + 8, "%.*s:%u", host_bytes, server->http_url,
             (unsigned)config->etcd_address.port);
    return etcd_text(text);
}

static struct bytes peer_url_of(struct call *call, const struct raft_server *server)
{
    char *text = arena_new(&call->arena, LIMIT_ADDRESS_BYTES_MAX + 8);
    if (!text)
        return (struct bytes){0};
    snprintf(text, LIMIT_ADDRESS_BYTES_MAX + 8, "http://%s", server->raft_address);
    return etcd_text(text);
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
        urls[2 * i] = peer_url_of(call, server);
        urls[2 * i + 1] = client_url_of(call, server);
        members[i] = (struct etcd_member){.ID = identity_of_member(server->id),
                                          .name = etcd_text(server->id),
                                          .peerURLs = &urls[2 * i],
                                          .peerURLs_count = 1,
                                          .clientURLs = &urls[2 * i + 1],
                                          .clientURLs_count = 1,
                                          .isLearner = !server->voter};
    }
    return status->servers_count;
}

void cluster_answer_members(struct call *call, const struct raft_status *status)
{
    struct etcd_members_response response = {.header = call_header(call, 0)};
    response.members_count = cluster_members(call, status, &response.members);
    call_answer(call, &etcd_members_response_schema, &response);
}

void cluster_serve_list(struct request *request)
{
    struct call *call = call_begin(request, &etcd_empty_schema, sizeof(*call));
    if (call)
        identity_ask(call, cluster_answer_members);
}
