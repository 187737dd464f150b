#include "repl/commands/cluster/backup_sources.h"

#include "common/clock.h"
#include "repl/client/interrupt.h"
#include "repl/client/record.h"
#include "repl/client/request.h"

#include <string.h>

static void select_server(const struct url_servers *all, unsigned i, struct url_servers *ret_one)
{
    *ret_one = *all;
    ret_one->count = 1;
    memcpy(ret_one->urls[0], all->urls[i], sizeof(all->urls[i]));
}

/* Lists an empty range, which returns only a revision. Each server has its own time, so that those
 * that hang cannot use up that of the others. Returns true if the server is up, but unavailable. */
static bool ask_revision(const struct invocation *invocation, unsigned i, const char *query,
                         uint64_t *ret_revision)
{
    struct client *client = &invocation->session->client;
    struct url_servers server;
    struct error error;
    select_server(&invocation->options->servers, i, &server);
    struct client_request request = {.method = "GET",
                                     .path = "/kv?start=a&end=a",
                                     .query = query,
                                     .servers = &server,
                                     .token = invocation->options->token,
                                     .timeout_ms = request_timeout_ms(invocation->options)};
    if (interrupt_requested || client_call(client, &request, &error) != CLIENT_ANSWERED)
        return false;
    const struct buffer *body = &client->answer.body;
    struct record end;
    if (client->answer.status == 200 && record_parse((char *)body->bytes, body->length, &end))
        *ret_revision = end.revision;
    return outcome_exit_code(client->answer.status) == EXIT_UNAVAILABLE;
}

struct backup_sources backup_sources_find(const struct invocation *invocation)
{
    struct backup_sources sources = {0};
    unsigned count = invocation->options->servers.count;
    unsigned first = client_find_server(&invocation->session->client, &invocation->options->servers,
                                        request_timeout_ms(invocation->options));
    uint64_t until_ms = clock_monotonic_ms() + REPL_BACKUP_WAIT_MS;
    bool may_elect;
    do {
        may_elect = false;
        for (unsigned n = 0; n < count; n++) {
            unsigned i = (first + n) % count;
            may_elect |= ask_revision(invocation, i, NULL, &sources.revisions[i]);
            sources.revision_min = sources.revisions[i];
            if (sources.revision_min)
                return sources;
        }
    } while (may_elect && clock_monotonic_ms() < until_ms && request_pause());
    for (unsigned i = 0; i < count; i++)
        (void)ask_revision(invocation, i, "&stale=true", &sources.revisions[i]);
    return sources;
}

bool backup_sources_have_data(const struct backup_sources *sources)
{
    for (unsigned i = 0; i < REPL_SERVERS_MAX; i++)
        if (sources->revisions[i])
            return true;
    return false;
}

bool backup_sources_next(const struct invocation *invocation, struct backup_sources *sources,
                         struct url_servers *ret_server)
{
    const struct url_servers *servers = &invocation->options->servers;
    unsigned best = servers->count;
    for (unsigned i = 0; i < servers->count; i++)
        if (!sources->is_taken[i] &&
            (best == servers->count || sources->revisions[i] > sources->revisions[best]))
            best = i;
    if (best == servers->count)
        return false;
    sources->is_taken[best] = true;
    select_server(servers, best, ret_server);
    return true;
}
