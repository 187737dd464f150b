#include "httpd/http/admission.h"

#include "httpd/http/share.h"

#include <assert.h>

void admission_leave(struct admission_place *place)
{
    struct admission *admission = place->admission;
    if (place->is_in_reserve) {
        TAILQ_REMOVE(&admission->reserve, place, link);
        admission->reserve_count--;
        place->client->held[POOL_RESERVE]--;
    } else if (place->is_regular) {
        admission->regular_count--;
        share_own()->figures.now.connections -= admission->is_shared;
        place->client->held[POOL_CONNECTIONS] -= admission->is_shared;
    }
    place->is_regular = place->is_in_reserve = false;
}

void admission_grant(struct admission_place *place)
{
    struct admission *admission = place->admission;
    admission_leave(place);
    place->is_regular = true;
    admission->regular_count++;
    share_own()->figures.now.connections += admission->is_shared;
    place->client->held[POOL_CONNECTIONS] += admission->is_shared;
}

enum overrun admission_try(struct admission_place *place)
{
    const struct admission *admission = place->admission;
    unsigned all = admission->is_shared ? share_count_connections() : admission->regular_count;
    assert(!place->is_regular);
    if (all >= admission->regular_max)
        return OVERRUN_CONNECTIONS;
    if (!pool_admits(place->client, POOL_CONNECTIONS, all, 1,
                     HTTPD_CONNECTIONS_OF_ONE(admission->regular_max)))
        return OVERRUN_ADDRESS_CONNECTIONS;
    admission_grant(place);
    return OVERRUN_NONE;
}

/* Among equal clients, a connection without a request goes first, and then the oldest one. */
static struct connection *choose_from_reserve(const struct admission *admission)
{
    const struct admission_place *each;
    struct connection *chosen = NULL;
    unsigned highest = 0;
    TAILQ_FOREACH(each, &admission->reserve, link)
    {
        unsigned rank = 2 * each->client->held[POOL_RESERVE] + admission->is_idle(each->connection);
        if (rank > highest) {
            highest = rank;
            chosen = each->connection;
        }
    }
    return chosen;
}

struct connection *admission_reserve(struct admission_place *place)
{
    struct admission *admission = place->admission;
    assert(!place->is_regular && !place->is_in_reserve);
    place->is_in_reserve = true;
    place->client->held[POOL_RESERVE]++;
    TAILQ_INSERT_TAIL(&admission->reserve, place, link);
    return ++admission->reserve_count > admission->reserve_max ? choose_from_reserve(admission)
                                                               : NULL;
}

int admission_describe(const struct admission *admission, enum overrun limit,
                       struct problem *problem)
{
    if (limit == OVERRUN_CONNECTIONS)
        problem_set(problem, HTTP_SERVICE_UNAVAILABLE,
                    "too many connections to this node (limit %u)", admission->regular_max);
    else
        problem_set(problem, HTTP_TOO_MANY_REQUESTS,
                    "too many connections from your address or IPv6 network: the rest of this "
                    "node's %u is kept for others",
                    admission->regular_max);
    problem->retry_after_s = 1;
    problem->limit = limit;
    problem->close = true;
    return (int)problem->status;
}
