/* Each node grants exactly the rights of a token, from its creation through its changes to its deletion or
 * expiry, or is unavailable (invariant 26). A token never expires early (invariant 23). */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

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

/* Its token has ended, or may no longer read the key. So it shows no later write, and ends. */
static void check_watch_ends(struct client *client, struct client *watch, const char *key)
{
    const char *value = write_new(1)->value;
    client->token = token_for_all;
    (void)ask(client, "200", "PUT /kv/%s\n\n%s", key, value);
    uint64_t until_us = now_us + 2 * SECOND;
    while (http_continue(&watch->http, until_us))
        continue;
    char quoted[32];
    snprintf(quoted, sizeof(quoted), "\"%.16s", value);
    REQUIRE(!strstr(body_of(watch), quoted),
            "a watch shows %.12s after its token has lost the right", value);
    if (!must_serve(watch->node, watch->sent_us))
        return;
    REQUIRE(now_us < until_us, "a watch at n%u outlives its right", watch->node->number);
    goal_reach("a watch that ends with its token");
}

/* Returns nullptr if the node has not begun it. */
static struct client *begin_watch(const char *token, const char *prefix)
{
    struct client *watch = client_new("token");
    watch->token = token;
    return one_in(2) && ask_stream(watch, "200", "GET /watch?prefix=%s", prefix) == 200 ? watch
                                                                                        : nullptr;
}

static void end_watch(struct client *watch)
{
    if (watch)
        http_close(&watch->http);
}

static void be_denied(struct client *client, const char *key)
{
    if (one_in(2))
        be_denied_a_write(client, key);
    else
        (void)ask(client, DENIED, "GET /kv/%s", key);
}

static void check_watch_continues(struct client *client, struct client *watch)
{
    const char *value = write_new(1)->value;
    char quoted[32];
    snprintf(quoted, sizeof(quoted), "\"%.16s", value);
    if (ask(client, "200", "PUT /kv/t/key\n\n%s", value) != 200)
        return;
    uint64_t until_us = now_us + 2 * SECOND;
    while (!strstr(body_of(watch), quoted) && http_continue(&watch->http, until_us))
        continue;
    if (strstr(body_of(watch), quoted))
        goal_reach("a watch that outlasts a change of its token");
    else
        REQUIRE(!must_serve(watch->node, watch->sent_us),
                "a watch at n%u has not outlasted a change of its token", watch->node->number);
}

/* The token keeps t/, loses tl/, and gains tg/. Without a result, the change may still be applied. */
static void change_token(struct client *client, unsigned id)
{
    const char *token = client->token;
    struct client *kept = begin_watch(token, "t/");
    struct client *lost = begin_watch(token, "tl/");
    client->token = token_for_all;
    if (ask(client, "200", "PUT /tokens/t%u\n\n{\"read\":[%s],\"write\":[%s]}", id,
            "\"t/\",\"tg/\"", "\"t/\",\"tg/\"") == 200) {
        client->token = token;
        do {
            if (one_in(2))
                be_denied(client, "tl/key");
            else
                (void)ask(client, "200", "PUT /kv/%s/key\n\n%s", one_in(2) ? "t" : "tg",
                          write_new(1)->value);
        } while (!one_in(3));
        if (kept)
            check_watch_continues(client, kept);
        if (lost)
            check_watch_ends(client, lost, "tl/key");
    }
    client->token = token;
    end_watch(kept);
    end_watch(lost);
}

static bool delete_token(struct client *client, unsigned id)
{
    const char *token = client->token;
    client->token = token_for_all;
    bool is_deleted = ask(client, "200", "DELETE /tokens/t%u", id) == 200;
    client->token = token;
    return is_deleted;
}

/* Each new leader may add time, so only that after the faults counts for being late. */
static bool await_expiry(struct client *client, uint64_t until_us, uint64_t ttl_us)
{
    for (uint64_t created_us = now_us; !one_in(30); pause_us(random_below(ttl_us / 3))) {
        bool is_overdue = must_serve(client->node, now_us) &&
                          lease_is_overdue(MAX(created_us, calm_since_us()) + ttl_us + 10 * SECOND);
        int status = ask(client, "200 401 404", "GET /kv/t/key");
        if (status == 401) {
            REQUIRE(now_us >= until_us, "a token expires %lu us early", until_us - now_us);
            goal_reach("a token that expires");
            return true;
        }
        REQUIRE(status < 0 || !is_overdue, "a token does not expire");
    }
    return false;
}

/* `more` are further members. Returns nullptr if the client has not got the token. */
static char *create_token(struct client *client, unsigned id, const char *more)
{
    client->token = token_for_all;
    if (ask(client, "200", "POST /tokens\n\n{\"id\":\"t%u\",\"read\":[%s],\"write\":[%s]%s}", id,
            "\"t/\",\"tl/\"", "\"t/\",\"tl/\"", more) != 200)
        return nullptr;
    return memory_copy_string(json_get_text(client->json, "token"));
}

static void use_lasting_token(struct client *client, unsigned id)
{
    while (!one_in(5)) {
        use_token(client);
        client_pause();
    }
    if (one_in(2))
        change_token(client, id);
}

/* The deadline of a TTL above 10 seconds is saved for the next leader. */
void tokens_round(struct client *client)
{
    unsigned id = requests_count;
    uint64_t ttl_s = !one_in(4) ? 0 : one_in(6) ? 11 : 1 + random_below(2);
    uint64_t until_us = now_us + ttl_s * SECOND;
    char ttl[32] = "";
    if (ttl_s)
        snprintf(ttl, sizeof(ttl), ",\"ttl\":%lu", ttl_s);
    char *token = create_token(client, id, ttl);
    if (!token)
        return;
    client->token = token;
    if (!ttl_s)
        use_lasting_token(client, id);
    struct client *watch = ttl_s ? nullptr : begin_watch(token, "t/");
    if (ttl_s ? await_expiry(client, until_us, ttl_s * SECOND) : delete_token(client, id)) {
        be_denied(client, "t/key");
        if (watch)
            check_watch_ends(client, watch, "t/key");
    }
    end_watch(watch);
    client->token = token_for_all;
    free(token);
    pause_us(random_below(SECOND)); /* too many invalid tokens would block the address */
}
