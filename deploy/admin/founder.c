#include "deploy/admin/founder.h"

#include "common/bus/tls.h"
#include "common/config/cluster_key.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/print.h"
#include "deploy/admin/base/url.h"
#include "deploy/admin/node/staging.h"
#include "deploy/admin/start.h"
#include "proto/contracts/client_header.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define HEADER_BYTES (sizeof(CLIENT_HEADER ": " CLIENT_HEADER_PROVES) + TLS_PROOF_BYTES)
#define PAUSE_US 500000u
#define ROUNDS_PER_MESSAGE 20u

/* A seed may be a load balancer in front of members and empty nodes. If it chooses at random among
 * five nodes, so many requests miss a single member once in 1,200 times. */
static constexpr unsigned BALANCED_REQUESTS_MAX = 32;

static bool is_first_seed(const struct config *config)
{
    char own[LIMIT_ADDRESS_BYTES_MAX];
    const char *seed = url_after_scheme(config->seeds[0]);
    assert(seed); /* the configuration accepts only URLs */
    config_address_format(&config->http_advertise_address, own, sizeof(own));
    return !strcasecmp(seed, own);
}

/* With the proof of the cluster key, GET /status needs no token. An unusable key is reported when the
 * node starts. */
static void make_header(const struct config *config, char into[HEADER_BYTES])
{
    struct cluster_keys keys;
    struct error ignored;
    char proof[TLS_PROOF_BYTES] = "";
    uint8_t hash[TLS_HASH_BYTES];
    if (config->cluster_key_file[0] &&
        !cluster_keys_open(&keys, config->cluster_key_file, &ignored)) {
        if (!keys.list[0].is_none)
            tls_prove(&keys.list[0], proof, hash);
        cluster_keys_close(&keys);
    }
    (void)snprintf(into, HEADER_BYTES, CLIENT_HEADER ": %s%s",
                   proof[0] ? CLIENT_HEADER_PROVES : "conure-launch", proof);
}

/* Without a cluster key, a cluster with tokens shows only whether it serves. Without `silence`, a seed
 * that may be running unseen is reported at once. A closed port proves that a node is stopped, but not
 * that the nodes behind a load balancer are. */
static struct seed_answer ask(const struct config *config, const char *seed, const char *header,
                              struct error *silence)
{
    struct fetch_call call = {.url = seed, .path = "/status", .header = header, .is_client = true};
    struct fetched response = fetch(config, call);
    struct seed_answer answer =
        answer_read(response.status == 200 ? response.json : NULL, config, 0);
    fetched_free(&response);
    if (response.status == 401) {
        call.path = "/readyz";
        struct fetched probe = fetch(config, call);
        fetched_free(&probe);
        if (probe.status == 200)
            return (struct seed_answer){
                .state = SEED_IN_CLUSTER, .has_leader = true, .cluster_id = "?"};
    }
    bool may_be_balancer = config->seeds_count == 1 && !config->bootstrap;
    if (response.status != 200 && silence)
        (void)error_set(silence, 0, " (%s: %.255s)", seed, response.reason);
    else if (answer.state == SEED_SILENT && !silence && (!response.is_closed || may_be_balancer))
        print_escaped(stderr,
                      "conure-launch: cannot check the seed %s (%s): make sure that no other "
                      "cluster runs there\n",
                      seed, response.reason);
    return answer;
}

/* Asks all seeds but the first, which is this node. `silence` gets the reason of one that has not
 * answered. */
static void ask_other_seeds(const struct config *config, struct seed_answer *answers,
                            struct error *silence)
{
    char header[HEADER_BYTES];
    make_header(config, header);
    for (uint32_t i = 1; i < config->seeds_count; i++)
        answers[i] = ask(config, config->seeds[i], header, silence);
}

/* Each request has its own connection, which a load balancer may pass to another node. */
static struct seed_answer find_member(const struct config *config, const char *seed)
{
    char header[HEADER_BYTES];
    struct seed_answer answer;
    unsigned count = 0;
    make_header(config, header);
    do
        answer = ask(config, seed, header, nullptr);
    while ((answer.state == SEED_NEW || answer.is_excluded) && ++count < BALANCED_REQUESTS_MAX);
    return answer;
}

static int await_seeds(const struct config *config, struct error *reason)
{
    struct formation_own own = {.config = config, .origin = ORIGIN_RESTORE, .cluster_id = ""};
    struct seed_answer answers[LIMIT_SEEDS_MAX] = {{.state = SEED_NEW, .is_self = true}};
    struct formation as_restored, as_empty;
    memcpy(answers[0].node_id, config->node_id, sizeof(config->node_id));
    for (unsigned round = 0;; round++) {
        reason->text[0] = '\0';
        ask_other_seeds(config, answers, reason);
        formation_decide(&own, answers, &as_restored);
        formation_decide(&(struct formation_own){.config = config, .cluster_id = ""}, answers,
                         &as_empty);
        const struct formation *found =
            as_restored.step == FORMATION_YIELD ? &as_restored : &as_empty;
        if (found->step == FORMATION_CREATE)
            return 0;
        if (found->step != FORMATION_WAIT)
            return error_set(reason, FOUNDER_IS_NOT, "the seed %s belongs to a cluster",
                             config->seeds[found->seed]);
        if (round % ROUNDS_PER_MESSAGE == 0)
            print_escaped(stderr, "conure-launch: waiting for %s of the seeds; %s%s\n",
                          config->bootstrap_needs_all ? "all" : "a majority", found->reason.text,
                          reason->text);
        (void)usleep(PAUSE_US);
    }
}

int founder_check(const struct config *config, struct error *reason)
{
    if (staging_has_data_in(config->data_dir))
        return error_set(reason, FOUNDER_IS_NOT, "%s contains the data of a node",
                         config->data_dir);
    if (!config->bootstrap)
        return error_set(reason, FOUNDER_IS_NOT, "bootstrap is false");
    if (!config->seeds_count)
        return 0;
    if (!is_first_seed(config))
        return error_set(reason, FOUNDER_IS_NOT,
                         "the first seed, %s, is not the http_advertise_addr of this node",
                         config->seeds[0]);
    int code = start_check_files(config, reason);
    return code ? code : await_seeds(config, reason);
}

/* A removed node is not always told so. False if the member `seed` does not show its list. */
static bool was_removed(const struct config *config, const char *seed)
{
    char header[HEADER_BYTES];
    make_header(config, header);
    struct fetched response = fetch(
        config, (struct fetch_call){
                    .url = seed, .path = "/raft/config", .header = header, .is_client = true});
    const cJSON *servers = json_get(response.json, "servers"), *server;
    bool is_absent = cJSON_GetArraySize(servers) > 0;
    cJSON_ArrayForEach(server, servers) is_absent &=
        strcmp(json_get_text(server, "id"), config->node_id) != 0;
    fetched_free(&response);
    return is_absent;
}

int founder_check_rivals(const struct formation_own *own, struct error *error)
{
    struct seed_answer answers[LIMIT_SEEDS_MAX];
    struct formation formation;
    for (uint32_t i = 0; i < own->config->seeds_count; i++)
        answers[i] = find_member(own->config, own->config->seeds[i]);
    formation_decide(own, answers, &formation);
    if (formation.step != FORMATION_YIELD)
        return 0;
    const char *seed = own->config->seeds[formation.seed];
    bool is_own_cluster = !strcmp(answers[formation.seed].cluster_id, own->cluster_id);
    if (is_own_cluster && answers[formation.seed].has_leader && was_removed(own->config, seed))
        return 0; /* the cluster loses no member */
    if (is_own_cluster)
        return error_set(error, -EEXIST,
                         "%.100s runs, and this node's cluster has a quorum at least with this "
                         "node: nothing was changed. Start this node again, with an empty data_dir "
                         "if its data is damaged. Only for a separate cluster, add --force",
                         seed);
    return error_set(
        error, -EEXIST,
        "%.100s belongs to a cluster with data, and this would create a second one: "
        "nothing was changed. To join that cluster, start this node with an empty "
        "data_dir. To replace it, first stop all its nodes, and move their data aside. "
        "For a separate cluster, use other seeds; recover and a restore from a backup also "
        "accept --force",
        seed);
}
