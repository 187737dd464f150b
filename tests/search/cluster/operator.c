#include "tests/search/cluster/operator.h"

#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>

#define RETRY_US (250 * MS)

/* Several tasks act as the operator at once, so each needs its own client. */
static struct client *operator_at(struct node *node)
{
    struct client *client = client_new("operator");
    client->is_admin = true;
    client->pinned = node;
    return client;
}

static bool has_membership(struct client *client, const char *membership)
{
    return ask(client, "200", "GET /status") == 200 &&
           !strcmp(json_get_text(client->json, "membership"), membership);
}

bool operator_finds_ready(struct node *node)
{
    struct client *client = operator_at(node);
    uint64_t revision = ledger_revision();
    return ask(client, "200", "GET /readyz") == 200 &&
           ask(client, "200 404 410", "GET /kv/secret?at=%lu", revision) > 0;
}

bool operator_finds_intact(struct node *node)
{
    struct client *client = operator_at(node);
    int result = ask(client, "200", "POST /scrub");
    while (result == 200 && !strcmp(json_get_text(client->json, "state"), "running")) {
        pause_us(RETRY_US / 4);
        result = ask(client, "200", "GET /scrub");
    }
    return result == 200 && !strcmp(json_get_text(client->json, "state"), "clean");
}

void operator_await_repairs(unsigned damaged_max)
{
    uint64_t until_us = now_us + RECOVERY_US;
    for (; excused_nodes(WAS_UNREADABLE) || excused_nodes(WAS_DAMAGED) > damaged_max;
         pause_us(RETRY_US))
        REQUIRE(now_us < until_us, "%u nodes do not recover from damage or read errors",
                excused_nodes(MAY_REPAIR));
}

bool operator_finds_all_ready(void)
{
    struct client *client = operator_at(nodes);
    for (; client->pinned < nodes + plan.nodes; client->pinned++)
        if (!has_membership(client, "member") || number_of(client->json, "members") != plan.nodes ||
            ask(client, "200", "GET /readyz") != 200)
            return false;
    return true;
}

bool operator_await_all_ready(uint64_t until_us)
{
    for (struct client *client = operator_at(nodes); now_us < until_us; pause_us(RETRY_US)) {
        if (operator_finds_all_ready())
            return true;
        client->pinned = random_node();
        if (has_membership(client, "removed") && !client_sees_new_epoch(client))
            node_replace_disk(client->pinned);
    }
    return false;
}

void operator_set_up(void)
{
    struct client *client = operator_at(nodes);
    REQUIRE(ask(client, "200", "PUT /kv/secret\n\n%s", write_new(1)->value) == 200,
            "no first write");
    for (uint64_t i = one_in(2) ? random_below(100) : 0; i; i--)
        (void)ask(client, "200", "PUT /kv/old/%lu\n\n%s", i, write_new(1)->value);
    struct client *etcdctl = client_new("operator");
    if (plan.counts_versions)
        REQUIRE(write_probe(etcdctl, true), "no first write of etcd");
    if (!plan.has_members_file && one_in(6))
        members_try_learner(etcdctl);
    if (!plan.has_tokens)
        return;
    REQUIRE(
        ask(client, "200", "POST /tokens\n\n%s",
            "{\"id\":\"all\",\"read\":[\"\"],\"write\":[\"\"],\"cluster\":true,\"tokens\":true}") ==
            200,
        "no first token");
    token_for_all = memory_copy_string(json_get_text(client->json, "token"));
    for (; client->pinned < nodes + plan.nodes; client->pinned++) /* each has then applied it */
        REQUIRE(ask(client, "200", "GET /kv/secret") == 200, "no first read");
    etcdctl->token = token_for_all;
    if (plan.has_users)
        users_enable(etcdctl);
}

void operator_remove(struct node *node)
{
    if (one_in(2))
        members_remove(node);
    else
        (void)ask(operator_at(random_node()), "200 409", "POST /remove\n\n{\"ID\":\"%s\"}",
                  node->id);
}

void operator_transfer(const struct node *node)
{
    if (one_in(3))
        members_transfer(node);
    else
        (void)ask(operator_at(random_node()), "200 404 409", "POST /transfer\n\n{\"ID\":\"%s\"}",
                  node->id);
}

/* The observer's check compares the hashes of nodes at the same index. */
static bool have_same_index(struct client *client)
{
    uint64_t index = 0;
    for (client->pinned = nodes; client->pinned < nodes + plan.nodes; client->pinned++) {
        if (!observe_status(client) || (index && index != number_of(client->json, "applied_index")))
            return false;
        index = number_of(client->json, "applied_index");
    }
    return true;
}

void operator_check_final_state(uint64_t until_us)
{
    struct client *client = operator_at(nodes);
    while (ask(client, "200", "GET /leases") != 200 || !strstr(body_of(client), "{\"count\":0,")) {
        REQUIRE(now_us < until_us, "leases outlive their clients: %s", body_of(client));
        pause_us(RETRY_US);
    }
    for (; !have_same_index(client); pause_us(RETRY_US))
        REQUIRE(now_us < until_us, "the nodes do not reach the same index");
    for (client->pinned = nodes; client->pinned < nodes + plan.nodes; client->pinned++)
        for (; !keys_list(client, true, 0); pause_us(RETRY_US))
            REQUIRE(now_us < until_us, "n%u cannot list its keys", client->pinned->number);
    ledger_check_writes();
}
