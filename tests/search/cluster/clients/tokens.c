/* Each node grants exactly the rights of a token, from its creation to its deletion, or is unavailable
 * (invariant 26). */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"

#include <stdio.h>
#include <stdlib.h>

#define DENIED "400 401 403" /* etcd's gateway has 400 for a missing token */

static void be_denied_a_write(struct client *client, const char *key)
{
    struct write *write = write_new(1);
    write_refuse(write);
    if (one_in(2))
        (void)ask(client, DENIED, "PUT /kv/%s\n\n%s", key, write->value);
    else
        (void)ask(client, DENIED, "POST /v3/kv/put\n\n{\"key\":\"%s\",\"value\":\"%s\"}",
                  base64(key), base64(write->value));
}

static void be_denied_the_secret(struct client *client)
{
    static const char *const requests[] = {
        "GET /kv/secret",
        "GET /kv/secret?stale=true",
        "GET /kv?prefix=&stale=true",
        "GET /watch?prefix=&from=1&until=now",
        "GET /backup",
        "POST /v3/kv/range\n\n{\"key\":\"c2VjcmV0\",\"serializable\":true}",
    };
    if (one_in(4))
        be_denied_a_write(client, "secret");
    else
        (void)ask(client, DENIED, "%s", requests[random_below(COUNT(requests))]);
}

void stranger_round(struct client *client)
{
    client->token = NULL;
    client->patience_us = one_in(2) ? 200 * MS : 0;
    be_denied_the_secret(client);
}

static void use_token(struct client *client)
{
    const char *token = client->token;
    if (one_in(3)) {
        be_denied_the_secret(client);
    } else if (one_in(2)) {
        (void)ask(client, "200 404", "GET /kv/t/key%s", one_in(2) ? "?stale=true" : "");
    } else {
        /* The result belongs to this token. Without a result, the first attempt may still be applied. */
        const char *value = write_new(1)->value;
        for (bool is_first = true;; is_first = false, client->token = token_for_all)
            if (ask(client, is_first ? "200" : "422", "PUT /kv/t/key\nIdempotency-Key: %.16s\n\n%s",
                    value, value) != 200 ||
                one_in(2))
                break;
        client->token = token;
    }
}

/* Its token is deleted, so it shows no later write, and ends. */
static void check_watch_ends(struct client *client, struct client *watch)
{
    const char *value = write_new(1)->value;
    client->token = token_for_all;
    (void)ask(client, "200", "PUT /kv/t/key\n\n%s", value);
    uint64_t until_us = now_us + 2 * SECOND;
    while (http_continue(&watch->http, until_us))
        continue;
    char quoted[32];
    snprintf(quoted, sizeof(quoted), "\"%.16s", value);
    REQUIRE(!strstr(body_of(watch), quoted), "a watch shows %.12s after its token was deleted",
            value);
    if (!must_serve(watch->node, watch->sent_us))
        return;
    REQUIRE(now_us < until_us, "a watch at n%u outlives its token", watch->node->number);
    goal_reach("a watch that ends with its token");
}

void tokens_round(struct client *client)
{
    unsigned id = requests_count;
    client->token = token_for_all;
    if (ask(client, "200", "POST /tokens\n\n{\"id\":\"t%u\",\"read\":[\"t/\"],\"write\":[\"t/\"]}",
            id) != 200)
        return;
    char *token = memory_copy_string(json_get_text(client->json, "token"));
    for (client->token = token; !one_in(5); client_pause())
        use_token(client);
    struct client *watch = client_new("token");
    watch->token = token;
    bool is_watching = one_in(2) && ask_stream(watch, "200", "GET /watch?prefix=t/") == 200;
    client->token = token_for_all;
    if (ask(client, "200", "DELETE /tokens/t%u", id) == 200) {
        client->token = token;
        if (one_in(2))
            be_denied_a_write(client, "t/key");
        else
            (void)ask(client, DENIED, "GET /kv/t/key");
        if (is_watching)
            check_watch_ends(client, watch);
    }
    if (is_watching)
        http_close(&watch->http);
    free(token);
    pause_us(random_below(SECOND)); /* too many invalid tokens would block the address */
}
