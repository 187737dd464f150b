#include "repl/client/clusters.h"

#include "common/json_tree.h"

#include <stdio.h>
#include <string.h>

/* `id` is empty unless the server serves. `claimed` has the id in any case. */
static void read_id(const struct buffer *body, char id[CLUSTERS_ID_BYTES],
                    char claimed[CLUSTERS_ID_BYTES])
{
    cJSON *status = cJSON_ParseWithLength((const char *)body->bytes, body->length);
    bool serves = json_get_text(status, "leader_id")[0] &&
                  !strcmp(json_get_text(status, "membership"), "member");
    (void)snprintf(claimed, CLUSTERS_ID_BYTES, "%s", json_get_text(status, "cluster_id"));
    (void)snprintf(id, CLUSTERS_ID_BYTES, "%s", serves ? claimed : "");
    cJSON_Delete(status);
}

static bool was_seen(const struct clusters *clusters, const char *url)
{
    for (unsigned i = 0; i < clusters->seen.count; i++)
        if (!strcmp(clusters->seen.urls[i], url))
            return true;
    return false;
}

/* Returns a server of another cluster than that of the server `first`, or NULL. */
static const char *find_other(const struct clusters *clusters, const struct url_servers *servers,
                              char ids[][CLUSTERS_ID_BYTES], unsigned first)
{
    const char *earlier = NULL;
    bool is_continued = !strcmp(ids[first], clusters->id);
    for (unsigned i = 0; i < servers->count; i++) {
        if (ids[i][0] && strcmp(ids[i], ids[first]) != 0)
            return servers->urls[i];
        if (!was_seen(clusters, servers->urls[i]))
            continue;
        earlier = servers->urls[i];
        is_continued = is_continued || ids[i][0];
    }
    return is_continued ? NULL : earlier;
}

bool clusters_check(struct clusters *clusters, struct exchange *exchange,
                    const struct url_servers *servers, const char *token, unsigned failed,
                    struct error *error)
{
    struct buffer bodies[REPL_SERVERS_MAX] = {{0}};
    char ids[REPL_SERVERS_MAX][CLUSTERS_ID_BYTES], claimed[REPL_SERVERS_MAX][CLUSTERS_ID_BYTES];
    unsigned first = servers->count;
    exchange_ask_all(exchange, servers, "/status", token, failed, bodies);
    for (unsigned i = servers->count; i-- > 0;) {
        read_id(&bodies[i], ids[i], claimed[i]);
        buffer_free(&bodies[i]);
        first = ids[i][0] ? i : first;
    }
    const char *other = first < servers->count ? find_other(clusters, servers, ids, first) : NULL;
    clusters->is_mixed = other != NULL;
    clusters->has_stray = false;
    if (other)
        (void)error_set(error, 0,
                        "%.150s and %.150s belong to different clusters: list the servers of only "
                        "one in --server or the settings",
                        servers->urls[first], other);
    if (other || first == servers->count)
        return !other;
    if (strcmp(clusters->id, ids[first]) != 0)
        clusters->seen.count = 0;
    memcpy(clusters->id, ids[first], sizeof(clusters->id));
    for (unsigned i = 0; i < servers->count; i++)
        clusters->has_stray |= claimed[i][0] && strcmp(claimed[i], clusters->id) != 0;
    for (unsigned i = 0; i < servers->count && clusters->seen.count < REPL_SERVERS_MAX; i++)
        if (ids[i][0] && !was_seen(clusters, servers->urls[i]))
            memcpy(clusters->seen.urls[clusters->seen.count++], servers->urls[i],
                   sizeof(servers->urls[i]));
    return true;
}
