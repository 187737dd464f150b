/* Changes of members through etcd's API, as etcdctl makes them. */
#include "tests/search/cluster/clients/client.h"

#include <stdio.h>

#define URL_BYTES 32u
/* No machine listens on these. */
#define FIRST_URL "http://127.0.0.1:7005"
#define SECOND_URL "http://127.0.0.1:7015"

static const cJSON *find_member(const struct client *client, const char *peer_url)
{
    const cJSON *member;
    cJSON_ArrayForEach(member, json_get(client->json, "members"))
    {
        if (!strcmp(json_get(member, "peerURLs")->child->valuestring, peer_url))
            return member;
    }
    return NULL;
}

/* 0: the list lacks it, or is not available. */
static uint64_t ask_for_id(struct client *client, const char *peer_url)
{
    return ask(client, "200", "POST /v3/cluster/member/list\n\n{\"linearizable\":true}") == 200
               ? number_of(find_member(client, peer_url), "ID")
               : 0;
}

static const char *url_of(const struct node *node, char into[static URL_BYTES])
{
    snprintf(into, URL_BYTES, "http://127.0.0.1:700%u", node->number);
    return into;
}

void members_remove(const struct node *node)
{
    struct client *client = client_new("operator");
    char url[URL_BYTES];
    uint64_t id = ask_for_id(client, url_of(node, url));
    if (id &&
        ask(client, "200 400 404", "POST /v3/cluster/member/remove\n\n{\"ID\":\"%lu\"}", id) == 200)
        REQUIRE(!find_member(client, url), "the removal of n%u leaves %s", node->number,
                body_of(client));
}

/* Only the leader takes this request. */
void members_transfer(const struct node *node)
{
    struct client *client = client_new("operator");
    uint64_t id = ask_for_id(client, url_of(node, (char[URL_BYTES]){0}));
    client->pinned = latest_leader;
    if (id)
        (void)ask(client, "200 400 404",
                  "POST /v3/maintenance/transfer-leadership\n\n{\"targetID\":\"%lu\"}", id);
}

/* Each request goes to a random node, which must know the last change. */
void members_try_learner(struct client *client)
{
    REQUIRE(ask(client, "200",
                "POST /v3/cluster/member/add\n\n{\"peerURLs\":[\"" FIRST_URL
                "\"],\"isLearner\":true}") == 200,
            "a learner cannot be added");
    uint64_t id = number_of(json_get(client->json, "member"), "ID");
    REQUIRE(id && ask_for_id(client, FIRST_URL) == id &&
                cJSON_IsTrue(json_get(find_member(client, FIRST_URL), "isLearner")),
            "the members lack the new learner");
    REQUIRE(ask(client, "400", "POST /v3/cluster/member/promote\n\n{\"ID\":\"%lu\"}", id) == 400,
            "a learner that has never started is not refused a vote");
    REQUIRE(ask(client, "200",
                "POST /v3/cluster/member/update\n\n{\"ID\":\"%lu\",\"peerURLs\":[\"" SECOND_URL
                "\"]}",
                id) == 200 &&
                ask_for_id(client, SECOND_URL) == id && !find_member(client, FIRST_URL),
            "a learner keeps its old URL");
    REQUIRE(ask(client, "200", "POST /v3/cluster/member/remove\n\n{\"ID\":\"%lu\"}", id) == 200 &&
                !ask_for_id(client, SECOND_URL),
            "a learner stays after its removal");
}
