#include "deploy/admin/founder.h"

#include "common/bus/tls.h"
#include "common/config/cluster_key.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/url.h"
#include "deploy/admin/node/staging.h"
#include "proto/contracts/client_header.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define HEADER_BYTES (sizeof(CLIENT_HEADER ": " CLIENT_HEADER_PROVES) + TLS_PROOF_BYTES)
#define PAUSE_US 500000u
#define ROUNDS_PER_MESSAGE 20u

enum seed_reply { REPLY_NONE, REPLY_NEW, REPLY_IN_CLUSTER };

static int look_for_data(const struct config *config, bool *ret_has_data, struct error *error)
{
    int here = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (here < 0)
        return error_set_errno(error, -errno, "cannot open the working directory");
    *ret_has_data = chdir(config->data_dir) == 0 && staging_has_data();
    int code = fchdir(here) < 0 ? -errno : 0;
    (void)close(here);
    return code ? error_set_errno(error, code, "cannot return to the working directory") : 0;
}

static bool is_first_seed(const struct config *config)
{
    char own[LIMIT_ADDRESS_BYTES_MAX];
    const char *seed = url_after_scheme(config->seeds[0]);
    assert(seed); /* the configuration accepts only URLs */
    config_address_format(&config->http_advertise_address, own, sizeof(own));
    return !strcasecmp(seed, own);
}

/* With the proof of the cluster key, GET /status needs no token. */
static int make_header(const struct config *config, char into[HEADER_BYTES], struct error *error)
{
    struct cluster_keys keys;
    char proof[TLS_PROOF_BYTES] = "";
    uint8_t hash[TLS_HASH_BYTES];
    if (config->cluster_key_file[0]) {
        int code = cluster_keys_open(&keys, config->cluster_key_file, error);
        if (code)
            return code;
        if (!keys.list[0].is_none)
            tls_prove(&keys.list[0], proof, hash);
        cluster_keys_close(&keys);
    }
    (void)snprintf(into, HEADER_BYTES, CLIENT_HEADER ": %s%s",
                   proof[0] ? CLIENT_HEADER_PROVES : "conure-launch", proof);
    return 0;
}

/* Sets `silence` for REPLY_NONE. */
static enum seed_reply ask(const struct config *config, const char *seed, const char *header,
                           struct error *silence)
{
    struct fetch_call call = {.url = seed, .path = "/status", .header = header, .is_client = true};
    struct fetched response = fetch(config, call);
    enum seed_reply reply = REPLY_NONE;
    const cJSON *status = response.status == 200 ? response.json : NULL;
    bool is_up = cJSON_IsTrue(json_get(status, "raftd_up"));
    if (is_up && json_get_text(status, "cluster_id")[0])
        reply = REPLY_IN_CLUSTER;
    else if (config->bootstrap_needs_all && cJSON_IsTrue(json_get(status, "cluster_may_exist")))
        (void)error_set(
            silence, 0,
            "%s cannot rule out that a cluster exists: a node that is no seed may have data", seed);
    else if (is_up)
        reply = REPLY_NEW;
    else
        (void)error_set(silence, 0, "%s: %.255s", seed,
                        status ? "its raftd does not run" : response.reason);
    fetched_free(&response);
    return reply;
}

static int await_seeds(const struct config *config, const char *header, struct error *reason)
{
    for (unsigned round = 0;; round++) {
        struct error silence = {""};
        uint32_t new_count = 1; /* this node */
        for (uint32_t i = 1; i < config->seeds_count; i++) {
            enum seed_reply reply = ask(config, config->seeds[i], header, &silence);
            if (reply == REPLY_IN_CLUSTER)
                return error_set(reason, FOUNDER_IS_NOT, "the seed %s belongs to a cluster",
                                 config->seeds[i]);
            new_count += reply == REPLY_NEW;
        }
        if (new_count >= config_seeds_needed(config))
            return 0;
        if (round % ROUNDS_PER_MESSAGE == 0)
            (void)fprintf(stderr, "conure-launch: waiting for %s of the seeds; %s\n",
                          config->bootstrap_needs_all ? "all" : "a majority", silence.text);
        (void)usleep(PAUSE_US);
    }
}

int founder_check(const struct config *config, struct error *reason)
{
    char header[HEADER_BYTES];
    bool has_data = false;
    int code = look_for_data(config, &has_data, reason);
    if (code)
        return code;
    if (has_data)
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
    code = make_header(config, header, reason);
    return code ? code : await_seeds(config, header, reason);
}
