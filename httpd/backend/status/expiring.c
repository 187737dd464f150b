#include "httpd/backend/status/expiring.h"

#include "common/logger.h"
#include "httpd/backend/front_state.h"
#include "httpd/http/certificate.h"
#include "httpd/http/connection.h"
#include "proto/contracts/client_header.h"

#include <string.h>
#include <time.h>

#define DAY_S 86400

/* ---- records ---- */

static struct expiring_client client_of(struct expiring_use use)
{
    struct expiring_client client = {.address = *use.address, .expires_s = use.expires_s};
    for (size_t i = 0; use.name[i] && i + 1 < sizeof(client.name); i++) {
        char letter = use.name[i];
        bool is_plain = letter >= ' ' && letter <= '~' && letter != '"' && letter != '\\';
        client.name[i] = (char)(is_plain ? letter : '?');
    }
    return client;
}

/* The record of this client, or NULL. */
static struct expiring_client *find(struct expiring_client *list,
                                    const struct expiring_client *client)
{
    for (struct expiring_client *each = list; each < list + HTTPD_EXPIRING_MAX; each++)
        if (each->expires_s && IN6_ARE_ADDR_EQUAL(&each->address, &client->address) &&
            !strcmp(each->name, client->name))
            return each;
    return NULL;
}

/* The list keeps the certificates that expire first, one for each client. NULL: this is none of them. */
static struct expiring_client *put(struct expiring_client *list,
                                   const struct expiring_client *client)
{
    struct expiring_client *known = find(list, client), *slot = known ? known : list;
    for (unsigned i = 1; !known && slot->expires_s && i < HTTPD_EXPIRING_MAX; i++)
        if (!list[i].expires_s || list[i].expires_s > slot->expires_s)
            slot = &list[i];
    if (slot->expires_s && slot->expires_s <= client->expires_s)
        return known && known->expires_s == client->expires_s ? known : NULL;
    *slot = *client;
    return slot;
}

void expiring_note_use(struct expiring_use use, bool is_new, int64_t now_s)
{
    if (!use.expires_s || certificate_days_until(use.expires_s, now_s) < 0)
        return;
    struct expiring_client client = client_of(use);
    struct expiring_client *record = put(share_own()->expiring, &client);
    if (record)
        record->seen_s = now_s;
    if (record && is_new)
        record->connected_s = now_s;
}

void expiring_note_renewal(struct expiring_use use, int64_t now_s)
{
    struct expiring_client client = client_of(use), *list = share_own()->renewed;
    bool is_later = false;
    for (struct share_part *part = NULL; !is_later && (part = share_next(part));) {
        const struct expiring_client *warned = find(part->expiring, &client);
        is_later = warned && warned->expires_s < client.expires_s;
    }
    if (!is_later)
        return;
    struct expiring_client *known = find(list, &client), *slot = known ? known : list;
    for (unsigned i = 1; !known && i < HTTPD_EXPIRING_MAX; i++)
        if (list[i].connected_s < slot->connected_s)
            slot = &list[i];
    client.connected_s = now_s;
    *slot = client;
}

static bool is_renewed(const struct expiring_client *client)
{
    for (struct share_part *part = NULL; (part = share_next(part));) {
        const struct expiring_client *later = find(part->renewed, client);
        if (later && later->expires_s > client->expires_s &&
            later->connected_s >= client->connected_s)
            return true;
    }
    return false;
}

void expiring_review(int64_t now_s)
{
    struct expiring_client *list = share_own()->expiring, *due = NULL;
    char address[INET6_ADDRSTRLEN];
    for (struct expiring_client *each = list; each < list + HTTPD_EXPIRING_MAX; each++) {
        if (!each->expires_s)
            continue;
        bool is_old = each->seen_s > now_s || now_s - each->seen_s >= HTTPD_EXPIRING_KEEP_S;
        if (each->seen_s != now_s && (is_old || is_renewed(each)))
            each->expires_s = 0;
        else if (now_s - each->logged_s >= DAY_S)
            due = each;
    }
    if (!due)
        return;
    due->logged_s = now_s;
    logger_warning("client_certificate_expires", "days_left=%d name=\"%s\" address=%s",
                   certificate_days_until(due->expires_s, now_s), due->name,
                   request_format_address(&due->address, address));
}

/* A record that its process is writing may be a mix of two, but its name always ends. */
unsigned expiring_list(struct expiring_client ret_clients[HTTPD_EXPIRING_MAX])
{
    unsigned count = 0;
    memset(ret_clients, 0, HTTPD_EXPIRING_MAX * sizeof(*ret_clients));
    for (struct share_part *part = NULL; (part = share_next(part));)
        for (unsigned i = 0; i < HTTPD_EXPIRING_MAX; i++) {
            struct expiring_client client = part->expiring[i];
            if (client.expires_s)
                (void)put(ret_clients, &client);
        }
    while (count < HTTPD_EXPIRING_MAX && ret_clients[count].expires_s)
        count++;
    return count;
}

/* ---- connections ---- */

static struct expiring_use use_of(const struct connection *connection)
{
    return (struct expiring_use){connection->credentials.certificate, &connection->request.address,
                                 connection->certificate_expires_s};
}

static void on_review(void *context);

static void plan_review(struct front *front)
{
    if (!loop_timer_is_set(&front->expiring_timer))
        loop_timer_set(front->loop, &front->expiring_timer,
                       loop_now_ms(front->loop) + HTTPD_EXPIRING_REVIEW_MS, on_review, front);
}

static void on_review(void *context)
{
    struct front *front = context;
    struct connection *connection;
    int64_t now_s = time(NULL);
    TAILQ_FOREACH(connection, &front->server.connections, link)
    {
        expiring_note_use(use_of(connection), false, now_s);
    }
    expiring_review(now_s);
    plan_review(front);
}

/* A node warns of its own certificate, and a second warning would outlast the renewal. So raftd and
 * the doctor do not count. The doctor also acts as an ordinary client of its own node, so a client with
 * that node's certificate counts only if it stays until a review. */
void expiring_on_certificate(const struct request *request, struct channel_client client)
{
    const char *program = request->head.program;
    if (program && strcmp(program, CLIENT_HEADER_SHELL) != 0)
        return;
    request->connection->certificate_expires_s = client.expires_s;
    expiring_note_renewal(use_of(request->connection), time(NULL));
    if (!client.is_own)
        expiring_note_use(use_of(request->connection), true, time(NULL));
    plan_review(request->front);
}
