/* Uses the running node like a client: connects to http_addr, stores and reads. The write has a
 * condition that never holds. So it takes the way of every other write, into the logs of a majority and
 * to storaged, but no key, lease or history changes. */
#include "common/config/value.h"
#include "common/process/socket_owner.h"
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/program.h"
#include "deploy/admin/base/url.h"
#include "deploy/admin/doctor/checks.h"

#include <stdio.h>
#include <string.h>

#define ANSWER_MS_MAX 12000L /* a node waits for a new leader, and then 5 seconds for a write */
#define REDIRECTS_MAX 3u
#define KEY "conure-doctor"

static const struct trial {
    const char *method, *path, *header;
    long status; /* if it succeeds */
} trials[] = {
    {.method = "PUT",
     .path = "/kv?value=x&key=",
     .header = "If-Match: \"0\"", /* no key has revision 0 */
     .status = 412},
    {.method = "GET", .path = "/kv?keys_only=true&limit=1&prefix=", .status = 200},
};

/* How the node is reached. */
struct way {
    char url[LIMIT_URL_BYTES_MAX]; /* http_addr on this machine */
    /* What clients need and this program lacks, so that it uses run/admin.sock; NULL: nothing. */
    const char *needed;
};

static bool uses_https(const struct doctor *doctor)
{
    bool is_encrypted = doctor->config->tls_cert[0] != '\0';
    struct fetched members = fetch(doctor->config, (struct fetch_call){.path = "/raft/config"});
    const cJSON *server;
    cJSON_ArrayForEach(server, json_get(members.json, "servers"))
    {
        const char *url = json_get_text_or(server, "http_url", NULL);
        if (url && !cJSON_HasObjectItem(server, "connected")) /* this node */
            is_encrypted = url_is_https(url);
    }
    fetched_free(&members);
    return is_encrypted;
}

/* Asks the node for its address, because it may run with other flags than this program. `key` is
 * http_addr or etcd_addr. */
static void find_url(const struct doctor *doctor, const char *key, struct config_address address,
                     char into[LIMIT_URL_BYTES_MAX])
{
    char text[LIMIT_ADDRESS_BYTES_MAX], status[4096];
    struct program program = {.words = {"conure-launch", "--data-dir", ".", "status", "--json"},
                              .joins_errors = true};
    (void)program_run(program, status, sizeof(status), NULL);
    cJSON *report = cJSON_Parse(status);
    (void)config_parse_address(json_get_text(report, key), &address, NULL);
    cJSON_Delete(report);
    if (config_is_wildcard(address.host))
        strcpy(address.host, "localhost");
    config_address_format(&address, text, sizeof(text));
    snprintf(into, LIMIT_URL_BYTES_MAX, "%s://%s", uses_https(doctor) ? "https" : "http", text);
}

static const char *section_of(const struct fetched *answer)
{
    static const struct {
        long status;
        const char *section;
    } sections[] = {{401, "security.md#authentication"},
                    {403, "security.md#authentication"},
                    {421, "configuration.md"},
                    {503, "troubleshooting.md#errors-or-high-latency"},
                    {504, "troubleshooting.md#errors-or-high-latency"},
                    {507, "production.md#when-the-quota-is-reached"}};
    for (size_t i = 0; i < sizeof(sections) / sizeof(*sections); i++)
        if (sections[i].status == answer->status)
            return sections[i].section;
    return "monitoring.md#the-log";
}

/* ---- store and read ---- */

/* A node that is not the leader redirects its clients, or tells them to use the leader. */
static bool find_leader(const struct fetched *answer, char ret_url[LIMIT_URL_BYTES_MAX])
{
    bool is_referred = answer->status == 307 || answer->status == 409;
    const char *url = is_referred ? json_get_text_or(answer->json, "leader_url", NULL) : NULL;
    if (url)
        snprintf(ret_url, LIMIT_URL_BYTES_MAX, "%s", url);
    return url != NULL;
}

struct outcome {
    double took_s;
    const char *section; /* of a problem; NULL: there is none */
    char reason[LIMIT_URL_BYTES_MAX + 600];
};

/* Follows the node to the leader. */
static void attempt(const struct config *config, const struct way *way, const struct trial *trial,
                    struct outcome *ret)
{
    char path[128], leader[LIMIT_URL_BYTES_MAX] = "";
    snprintf(path, sizeof(path), "%s%.*s", trial->path,
             trial->header ? (int)config->key_bytes_max : 0, KEY);
    struct fetch_call call = {.url = way->needed ? NULL : way->url,
                              .path = path,
                              .method = trial->method,
                              .header = trial->header,
                              .wait_ms = ANSWER_MS_MAX,
                              .is_client = true,
                              .is_unchecked = true};
    struct fetched answer = fetch(config, call);
    for (unsigned i = 0; i < REDIRECTS_MAX && find_leader(&answer, leader); i++) {
        fetched_free(&answer);
        call.url = leader;
        call.is_unchecked = !config->tls_ca[0]; /* clients may know other authorities */
        answer = fetch(config, call);
    }
    bool is_good = answer.status == trial->status || fetched_wants_certificate(&answer);
    ret->took_s = answer.took_s;
    ret->section = is_good ? NULL : section_of(&answer);
    snprintf(ret->reason, sizeof(ret->reason), "%s%s: %s",
             leader[0] ? ". This node sends them to " : "", leader, answer.reason);
    fetched_free(&answer);
}

/* Returns whether there is none. */
static bool report_problems(const struct outcome *store, const struct outcome *read)
{
    bool is_same = store->section && read->section && !strcmp(store->reason, read->reason);
    if (store->section)
        finding_problem(store->section, "clients cannot store%s%s", is_same ? " or read" : "",
                        store->reason);
    if (read->section && !is_same)
        finding_problem(read->section, "clients cannot read%s", read->reason);
    return !store->section && !read->section;
}

/* ---- connect ---- */

/* A cluster with tokens would log that it refuses this program. This is asked before the node is used as
 * a client, because a node forwards all requests while run/admin.sock is used. */
static bool has_tokens(const struct doctor *doctor)
{
    struct fetched answer = fetch(doctor->config, (struct fetch_call){.path = "/tokens"});
    bool has_some = cJSON_GetArraySize(json_get(answer.json, "tokens")) > 0 ||
                    cJSON_IsTrue(json_get(answer.json, "etcd_auth"));
    fetched_free(&answer);
    return has_some || doctor->config->initial_token_file[0];
}

/* Connects like a client that uses `host`, or the URL itself (NULL). */
static bool connect_as(struct doctor *doctor, struct way *way, const char *host)
{
    char header[LIMIT_HOST_BYTES_MAX + 16];
    snprintf(header, sizeof(header), "Host: %s", host ? host : "");
    struct fetched answer =
        fetch(doctor->config, (struct fetch_call){.url = way->url,
                                                  .path = "/livez",
                                                  .header = host ? header : NULL,
                                                  .is_client = true,
                                                  .is_unchecked = true});
    bool is_good = fetched_is_node(&answer);
    if (fetched_wants_certificate(&answer))
        way->needed = "certificate";
    if (!is_good && host && answer.status == 421)
        finding_problem("configuration.md",
                        "clients cannot use the name %s of http_hosts: apply the changed "
                        "configuration with conure-launch reload",
                        host);
    else if (!is_good)
        finding_problem(section_of(&answer), "clients cannot use %s: %s", way->url, answer.reason);
    fetched_free(&answer);
    return is_good;
}

/* Returns false if there is a problem. */
static bool check_etcd(struct doctor *doctor)
{
    const struct config_address *address = &doctor->config->etcd_address;
    char url[LIMIT_URL_BYTES_MAX];
    if (!address->port)
        return true;
    find_url(doctor, "etcd_addr", *address, url);
    struct fetched answer = fetch(
        doctor->config, (struct fetch_call){.url = url, .path = "/version", .is_unchecked = true});
    bool is_good = answer.status == 200 || fetched_wants_certificate(&answer);
    if (!is_good)
        finding_problem("troubleshooting.md#daemon-down",
                        "programs written for etcd cannot use %s: %s", url, answer.reason);
    fetched_free(&answer);
    return is_good;
}

static void check_owners(const struct config *config, bool has_token)
{
    if (config->insecure || socket_owner_open(NULL) || socket_owner_is_open() ||
        (has_token && config->cluster_key_file[0]))
        return;
    finding_warning("this kernel cannot name the owners of sockets, so every user of this machine "
                    "can get all data: create a token, and set cluster_key_file");
}

void check_clients(struct doctor *doctor)
{
    const struct config *config = doctor->config;
    struct way way = {.needed = NULL};
    bool is_good = true;
    struct outcome store, read;
    if (!doctor->is_running) {
        finding_ok("none, while the node does not run");
        return;
    }
    find_url(doctor, "http_addr", config->http_address, way.url);
    bool needs_token = has_tokens(doctor);
    check_owners(config, needs_token);
    if (!connect_as(doctor, &way, NULL))
        return;
    for (uint32_t i = 0; i < config->http_hosts_count; i++)
        is_good = connect_as(doctor, &way, config->http_hosts[i]) && is_good;
    is_good = check_etcd(doctor) && is_good;
    if (doctor->is_outside) { /* the requests would only repeat the reason */
        if (is_good)
            finding_ok("they can connect, but are not served until the node is ready");
        return;
    }
    if (needs_token)
        way.needed = "token";
    attempt(config, &way, &trials[0], &store);
    attempt(config, &way, &trials[1], &read);
    if (!report_problems(&store, &read) || !is_good)
        return;
    finding_ok("it serves clients%s%s: a write took %.0f ms, and a read %.0f ms",
               way.needed ? " that have a " : "", way.needed ? way.needed : "", store.took_s * 1000,
               read.took_s * 1000);
    if (!needs_token && !config->insecure && !config->tls_client_ca[0])
        finding_ok("those %son other machines are refused until a token exists" RUN
                   "conure-repl --data-dir %s token create admin --all",
                   socket_owner_is_open() ? "of other users or " : "",
                   finding_word(config->data_dir));
}
