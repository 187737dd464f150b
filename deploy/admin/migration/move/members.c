#include "deploy/admin/migration/move/members.h"

#include "common/clock.h"
#include "common/config/value.h"
#include "common/entropy.h"
#include "common/json_writer.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/findings.h"
#include "deploy/admin/base/print.h"
#include "deploy/admin/node/admin_limits.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* NULL unless the request has succeeded. */
static const cJSON *json_of(const struct fetched *answer)
{
    return answer->status == 200 ? answer->json : NULL;
}

/* `url` is NULL for this node. */
static bool is_ready(const struct config *config, const char *url, struct error *reason)
{
    struct fetched answer = fetch(config, (struct fetch_call){.url = url, .path = "/readyz"});
    fetched_free(&answer);
    (void)error_set(reason, 0, "%s", answer.reason);
    return answer.status == 200;
}

/* ---- waiting ---- */

struct roll {
    unsigned voters;
    char summary[ERROR_TEXT_BYTES]; /* "infra1 votes, infra2 is not connected" */
};

static void roll_add(struct roll *roll, const char *name, const char *state)
{
    size_t length = strlen(roll->summary);
    (void)snprintf(roll->summary + length, sizeof(roll->summary) - length, "%s%s %s",
                   length ? ", " : "", name, state);
}

static struct roll call_roll(const struct config *config)
{
    struct roll roll = {0};
    struct fetched answer = fetch(config, (struct fetch_call){.path = "/raft/config"});
    const cJSON *json = json_of(&answer);
    const cJSON *servers = json_get(json, "servers"), *server;
    cJSON_ArrayForEach(server, servers)
    {
        bool votes = !strcmp(json_get_text(server, "suffrage"), "voter");
        bool is_connected = cJSON_IsTrue(json_get(server, "connected")) ||
                            !strcmp(json_get_text(server, "id"), config->node_id);
        roll.voters += votes && is_connected;
        roll_add(&roll, json_get_text(server, "id"),
                 !is_connected ? "is not connected"
                 : votes       ? "votes"
                               : "receives the data");
    }
    if (!json)
        roll_add(&roll, config->node_id, "does not respond");
    fetched_free(&answer);
    return roll;
}

/* Only a node itself knows why it does not join. */
static void print_reasons(const struct config *config)
{
    struct error reason;
    for (uint32_t i = 0; i < config->seeds_count; i++)
        if (!is_ready(config, config->seeds[i], &reason))
            print_escaped(stdout, "  %s: %s\n", config->seeds[i], reason.text);
    (void)fflush(stdout);
}

int members_wait_until_serving(const struct config *config, struct error *error)
{
    struct error reason;
    uint64_t until_ms = clock_monotonic_ms() + MEMBERS_QUIET_MS_MAX;
    while (!is_ready(config, NULL, &reason)) {
        if (clock_monotonic_ms() >= until_ms)
            return error_set(error, -ETIMEDOUT,
                             "%s, which has the data, does not serve after %u s (%.300s): start "
                             "it, and read its log",
                             config->node_id, MEMBERS_QUIET_MS_MAX / 1000, reason.text);
        (void)usleep(MEMBERS_SERVING_POLL_MS * 1000);
    }
    return 0;
}

int members_wait(const struct config *config, unsigned count, struct error *error)
{
    uint64_t changed_ms = clock_monotonic_ms();
    bool has_explained = false;
    for (struct roll shown = {0};; (void)usleep(MEMBERS_VOTING_POLL_MS * 1000)) {
        struct roll roll = call_roll(config);
        uint64_t now_ms = clock_monotonic_ms();
        if (strcmp(roll.summary, shown.summary) != 0) {
            print_escaped(stdout, "Members: %s.\n", roll.summary);
            (void)fflush(stdout);
            shown = roll;
            changed_ms = now_ms;
            has_explained = false;
        }
        if (roll.voters >= count)
            return 0;
        bool is_over = now_ms - changed_ms >= MEMBERS_QUIET_MS_MAX;
        if (is_over || (!has_explained && now_ms - changed_ms >= MEMBERS_EXPLAIN_MS)) {
            print_reasons(config);
            has_explained = true;
        }
        if (is_over)
            return error_set(
                error, -ETIMEDOUT,
                "%u of %u members vote: %.250s. Start the others, which have the data, "
                "and read their logs",
                roll.voters, count, roll.summary);
    }
}

/* ---- access ---- */

const char *members_find_lockout(const struct config *config, bool has_users)
{
    bool is_identified = has_users || config->etcd_trust_client_ca;
    if (!is_identified && config->initial_token_file[0])
        return "initial_token_file would lock out etcd's clients, which have no credentials" THEN
               "Remove it, or set etcd_trust_client_ca if they have certificates.";
    if (config->insecure || (is_identified && config->tls_cert[0]))
        return NULL;
    if (config_is_loopback(config->etcd_address.host))
        return is_identified || config->etcd_trust_local_users
                   ? NULL
                   : "clients that run as other users than root and the node would be refused" THEN
                     "To admit them as etcd does, set etcd_trust_local_users: true on all nodes.";
    return "clients on other machines would be refused: they need TLS, and a user or a trusted "
           "certificate" THEN "To admit them as etcd does, set insecure: true on all nodes.";
}

/* A client certificate gets the rights of the token that its common name names. So the id must not be
 * one that a client of etcd may have, such as "admin". */
static int create_token(const struct config *config, struct error *error)
{
    struct bytes all_keys = bytes_of_text("[\"\"]");
    struct buffer body = {};
    json_begin_object(&body, JSON_ALONE);
    json_add_printf(&body, "id", "admin-%08x", (unsigned)entropy_number());
    json_add_raw(&body, "read", all_keys);
    json_add_raw(&body, "write", all_keys);
    JSON_ADD(&body, "cluster", true, "tokens", true);
    json_end_object(&body);
    buffer_append(&body, "", 1);
    struct fetch_call call = {
        .path = "/tokens", .body = (const char *)body.bytes, .wait_ms = 2L * LIMIT_WRITE_MS_MAX};
    struct fetched answer = fetch(config, call);
    int code = 0;
    buffer_free(&body);
    if (json_of(&answer))
        printf("Token for the shell (CONURE_TOKEN) and the console, shown only once: %s\n",
               json_get_text(answer.json, "token"));
    else
        code = error_set(error, -EIO,
                         "cannot create the administrator's token (%.200s); run: conure-repl "
                         "--data-dir %.200s token create NAME --all",
                         answer.reason, config->data_dir);
    fetched_free(&answer);
    return code;
}

/* The first token closes the cluster. That changes nothing for etcd clients only if they all have a user
 * or a trusted certificate. */
int members_give_token(const struct config *config, struct error *error)
{
    struct fetched answer = fetch(config, (struct fetch_call){.path = "/tokens"});
    bool is_known = json_of(&answer), has_users = cJSON_IsTrue(json_get(answer.json, "etcd_auth"));
    fetched_free(&answer);
    if (!is_known)
        return error_set(error, -EIO, "cannot list the tokens: %.400s", answer.reason);
    if (config->initial_token_file[0] && !has_users)
        printf("Token for the shell and the console: the one in %s.\n", config->initial_token_file);
    else if (has_users || config->etcd_trust_client_ca)
        return create_token(config, error);
    else
        printf("Token for the shell and the console: none is needed%s. Creating one would lock out "
               "etcd clients that have no credentials.\n",
               config->insecure ? "" : " for root on the nodes' machines");
    return 0;
}
