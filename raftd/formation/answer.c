#include "raftd/formation/answer.h"

#include "proto/contracts/reasons.h"

#include <stdio.h>
#include <string.h>

static bool has_same_seeds(const struct config *config, const cJSON *seeds)
{
    if ((uint32_t)cJSON_GetArraySize(seeds) != config->seeds_count)
        return false;
    for (uint32_t i = 0; i < config->seeds_count; i++) {
        const char *seed = cJSON_GetStringValue(cJSON_GetArrayItem(seeds, (int)i));
        if (!seed || strcmp(seed, config->seeds[i]) != 0)
            return false;
    }
    return true;
}

static void read_address(const cJSON *status, char into[LIMIT_ADDRESS_BYTES_MAX])
{
    struct config_address address;
    if (!config_parse_address(json_get_text(status, "raft_address"), &address, NULL))
        config_address_format(&address, into, LIMIT_ADDRESS_BYTES_MAX);
}

/* A restored node knows its cluster only after storaged has reported its state, and is not empty
 * before that. */
struct seed_answer answer_read(const cJSON *status, const struct config *config, uint64_t instance)
{
    const char *membership = json_get_text(status, "membership");
    const char *code = json_get_text(status, "unavailable_code");
    const char *cluster_id = json_get_text(status, "cluster_id");
    bool is_starting = !strcmp(membership, "unknown") && !cluster_id[0];
    char own[24];
    struct seed_answer answer = {
        .is_empty = cJSON_IsTrue(json_get(status, "cluster_is_empty")),
        .has_same_seeds = has_same_seeds(config, json_get(status, "seeds")),
        .has_doubt = cJSON_IsTrue(json_get(status, "cluster_may_exist")),
        .is_excluded = !strcmp(membership, "removed") || !strcmp(membership, "displaced"),
        .has_leader = json_get_text(status, "leader_id")[0] != '\0',
        .is_electing = !strcmp(code, reason_election),
        .is_member = !strcmp(membership, "member"),
        .is_alone = json_get_number(status, "members", 0) == 1,
        .is_founding = !strcmp(code, reason_founding),
    };
    if (!cJSON_IsTrue(json_get(status, "raftd_up")) || answer.is_excluded || is_starting)
        return answer;
    (void)snprintf(answer.node_id, sizeof(answer.node_id), "%s", json_get_text(status, "node_id"));
    (void)snprintf(answer.cluster_id, sizeof(answer.cluster_id), "%s", cluster_id);
    (void)snprintf(own, sizeof(own), "%016llx", (unsigned long long)instance);
    answer.is_self = !strcmp(json_get_text(status, "instance_id"), own);
    answer.state = cluster_id[0] ? SEED_IN_CLUSTER : SEED_NEW;
    read_address(status, answer.raft_address);
    return answer;
}
