/* Checks of the other members, or of the seeds while the node knows no members, and of the
 * cluster's upgrade and time. */
#include "deploy/admin/base/fetch.h"
#include "deploy/admin/base/user.h"

#include "common/bus/tls.h"
#include "common/clock.h"
#include "common/config/members_file.h"
#include "common/config/moment.h"
#include "common/config/value.h"
#include "deploy/admin/base/ports.h"
#include "deploy/admin/base/url.h"
#include "deploy/admin/doctor/checks.h"
#include "proto/contracts/reasons.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define CLOCK_S_MAX 2     /* the Date header has whole seconds */
#define PROBE_MS_MAX 2000 /* after the name lookup; allows for one lost packet */

static void check_clock(const char *url, const struct fetched *answer)
{
    long long ahead_s = (long long)time(NULL) - answer->date;
    if (answer->date && llabs(ahead_s) > CLOCK_S_MAX + (long long)answer->took_s)
        finding_problem(
            "troubleshooting.md#clock-skew",
            "the clock of this machine is %lld s %s that of %s: run timedatectl on both, "
            "and correct the wrong one",
            llabs(ahead_s), ahead_s > 0 ? "ahead of" : "later than", url);
}

/* Whether it has an IP address instead of a name. */
static bool is_number(const char *text)
{
    struct config_address address;
    return !config_parse_address(text, &address, NULL) && config_is_ip_address(address.host);
}

/* A node with the name of a member runs, but has no connection to this one. */
static void report_stranger(const struct config *config, const char *id, const char *url)
{
    struct fetched ready =
        fetch(config, (struct fetch_call){.url = url, .path = "/readyz", .is_unchecked = true});
    if (ready.has_timed_out || fetched_has_reason(&ready, reason_raftd_down))
        finding_problem("troubleshooting.md#unreachable-member",
                        "%s accepts connections, but does not respond: check whether its machine "
                        "or its disk hangs, and run conure-launch doctor there",
                        id);
    else if (readiness_lacks_data(json_get_text(ready.json, "code")))
        finding_problem(
            "backup-restore.md#quorum-loss",
            "%s runs, but without its data, so it does not count towards the quorum" THEN
            "With seeds, it joins again once there is a leader: start all members that have their "
            "data." THEN "Only if those are too few: stop all nodes, run conure-launch recover on "
            "the one with the newest data, and start it. "
            "This can lose writes. Then start the others with an empty data directory.",
            id);
    else
        finding_problem(
            "troubleshooting.md#unreachable-member",
            "%s runs, but refuses this node: the log says why (member_refuses, "
            "member_unreachable). Often the "
            "cluster_key_file differs" THEN
            "If the log says that the TLS negotiation failed, compare the crypto policies of both "
            "machines instead." THEN
            "If it was restored or recovered, it is another cluster. To keep that one, start no "
            "further old member, and move the data directory of this node away.",
            id);
    fetched_free(&ready);
}

/* Clients use http_addr, and the nodes themselves raft_addr. One line says what is wrong. */
static void check_server(struct doctor *doctor, const cJSON *server)
{
    static const char section[] = "troubleshooting.md#unreachable-member";
    const cJSON *connected = json_get(server, "connected");
    const char *id = json_get_text(server, "id"), *address = json_get_text(server, "address"),
               *url = json_get_text(server, "http_url");
    if (!connected) /* this node */
        return;
    if (!url[0]) {
        finding_problem("clustering.md#membership-with-etcdctl",
                        "%s was added, but no node has joined at %s: start one with seeds, or "
                        "remove the member",
                        id, address);
        return;
    }
    bool knows_ca = doctor->config->tls_ca[0]; /* otherwise, clients may still know it */
    struct fetched answer =
        fetch(doctor->config,
              (struct fetch_call){.url = url, .path = "/livez", .is_unchecked = !knows_ca});
    int last, result = ports_try(address, PROBE_MS_MAX, &last);
    int code = result ? -last : 0; /* one address must work */
    if (code == ETIMEDOUT)
        finding_problem(section,
                        "%s: no answer from %s: its machine is off, or a firewall blocks the port "
                        "(iptables -S, nft list ruleset)",
                        id, address);
    else if (code == ECONNREFUSED)
        finding_problem(section, "%s does not run at %s (%s): start it", id, address,
                        strerror(code));
    else if (code)
        finding_problem(section,
                        "%s cannot be reached at %s (%s): check its machine and the network", id,
                        address, result == -ENOENT ? "name lookup failed" : strerror(code));
    else if (cJSON_IsTrue(json_get(server, "incompatible")))
        finding_problem(
            SKIPPED_RELEASE,
            "%s runs a release that cannot work with that of this node: compare the "
            "version in conure-repl status on both" THEN
            "If a node has skipped a release, install that one there. Upgrade the older "
            "nodes, one release at a time.",
            id);
    else if (cJSON_IsFalse(connected) && doctor->lacks_names && !is_number(address))
        finding_problem(section,
                        "%s runs, but this node may not find the address of %s: see names above",
                        id, address);
    else if (cJSON_IsFalse(connected))
        report_stranger(doctor->config, id, url);
    else if (!fetched_is_node(&answer))
        finding_problem(section, "%s: clients cannot use %s: %s", id, url,
                        answer.status ? "another program answers" : answer.reason);
    else
        finding_ok("%s answers", id);
    check_clock(url, &answer);
    fetched_free(&answer);
}

/* Such a member answers like any other. It is only a warning, because this node is in order. */
static void check_data_of_others(const struct config *config)
{
    struct fetched nodes = fetch(config, (struct fetch_call){.path = "/nodes"});
    const cJSON *member, *condition;
    cJSON_ArrayForEach(member, json_get(nodes.json, "members"))
    {
        const char *id = json_get_text(member, "id");
        cJSON_ArrayForEach(condition, json_get(member, "conditions"))
        {
            const char *name = json_get_text(condition, "name");
            if (strcmp(id, json_get_text(nodes.json, "node_id")) != 0 &&
                (!strcmp(name, "state_differs") || !strcmp(name, "data_lost")))
                finding_warning("%s has different data (%s): run conure-launch doctor there", id,
                                name);
        }
    }
    fetched_free(&nodes);
}

/* /readyz needs no token. A node with a cluster of its own fails the check of its membership. */
bool members_have_leader(const struct config *config)
{
    struct fetched members = fetch(config, (struct fetch_call){.path = "/raft/config"});
    const cJSON *servers = json_get(members.json, "servers");
    bool has_leader = false;
    for (const cJSON *each = servers ? servers->child : NULL; each && !has_leader;
         each = each->next) {
        const char *url = json_get_text(each, "http_url");
        if (!json_get(each, "connected") || !url[0]) /* this node, or one that has not joined */
            continue;
        struct fetched ready =
            fetch(config,
                  (struct fetch_call){.url = url, .path = "/readyz?verbose", .is_unchecked = true});
        const char *text = ready.status ? (const char *)ready.body.bytes : "";
        has_leader = strstr(text, "[+] membership ok") && strstr(text, "[+] leader ok");
        fetched_free(&ready);
    }
    fetched_free(&members);
    return has_leader;
}

/* Only a warning if the node can start, because a single node needs no handshake. */
void check_crypto_policy(struct doctor *doctor)
{
    struct tls tls;
    struct error error = {""};
    if (!doctor->config->cluster_key_file[0])
        return;
    if (tls_open(&tls, NULL, &error))
        finding_problem(CRYPTO_POLICY, "%s", error.text);
    else if (tls.is_forbidden)
        finding_warning("this node cannot connect to others: " TLS_FORBIDDEN THEN
                        "See deploy/docs/" CRYPTO_POLICY " in the manual.");
}

/* ---- seeds ---- */

/* All nodes may have the same list, so it also contains this node. */
static bool is_own_url(const struct config *config, const char *url)
{
    const struct config_address *own = &config->http_advertise_address;
    struct config_address address;
    return !url_parse(url, &address, NULL) && address.port == own->port &&
           (!strcmp(address.host, own->host) ||
            (!strcmp(address.host, "localhost") && config_is_loopback(own->host)));
}

static void report_seed(const char *url, const char *reason)
{
    /* The first row counts whose sign is in the reason; libcurl has no codes for the others. */
    static const char *const remedies[][2] = {
        {sentence_needs_https, "Correct seeds on all nodes, and restart them."},
        {sentence_needs_http, "Correct seeds on all nodes, and restart them."},
        {"subject name",
         "Give that node a certificate for this name or address, or use one from "
         "its certificate in seeds." THEN "If init has created it: conure-launch init DIR "
         "--replace NAME=HOST, and copy the new folder."},
        {"expired", "Replace the certificate of that node, or correct the clock of this machine."},
        {"certificate", "Set tls_ca to the CA that has signed the certificate of that node, and "
                        "restart this one."},
        {"resolve", "Correct the name in seeds, or in DNS."},
        {"timed out", "Start its machine, or open the port in the firewall."},
        {"", "Start that node, or correct seeds and restart this one."},
    };
    size_t row = 0;
    while (!strcasestr(reason, remedies[row][0]))
        row++;
    finding_problem("troubleshooting.md#a-new-node-is-not-ready", "the seed %s: %s" THEN "%s", url,
                    reason, remedies[row][1]);
}

static void check_seed(const struct config *config, const char *url)
{
    struct fetched answer = fetch(config, (struct fetch_call){.url = url, .path = "/livez"});
    if (fetched_is_node(&answer))
        finding_ok("the seed %s answers", url);
    else if (fetched_has_reason(&answer, reason_needs_https))
        report_seed(url, sentence_needs_https);
    else if (!config->bootstrap && answer.is_dropped)
        finding_problem("clustering.md#if-no-node-is-ready",
                        "the seed %s closes each connection, as a load balancer does while no "
                        "node is ready: %s",
                        url, answer.reason);
    else
        report_seed(url, answer.status ? "another program responds" : answer.reason);
    check_clock(url, &answer);
    fetched_free(&answer);
}

/* Returns false if nothing was found out about any. */
static bool check_seeds(struct doctor *doctor)
{
    const struct config *config = doctor->config;
    bool has_finding = false, uses_tls = config->tls_cert[0];
    for (uint32_t i = 0; i < config->seeds_count; i++) {
        const char *url = config->seeds[i];
        if (doctor->is_running || !is_own_url(config, url))
            check_seed(config, url);
        else if (uses_tls != url_is_https(url))
            report_seed(url, uses_tls ? sentence_needs_https : sentence_needs_http);
        else
            continue;
        has_finding = true;
    }
    return has_finding;
}

/* ---- all of them ---- */

static void check_listed(const struct config *config, const cJSON *servers)
{
    static const char section[] = "clustering.md#scale-with-a-file";
    struct member_list list;
    struct error error = {""};
    const cJSON *server;
    user_become_node();
    int code = members_file_read(config->members_file, &list, &error);
    user_return();
    if (code) {
        finding_problem(section, "%s", error.text);
        return;
    }
    cJSON_ArrayForEach(server, servers)
    {
        if (json_get_text(server, "http_url")[0] &&
            !member_list_contains(&list, json_get_text(server, "id")))
            finding_problem(section,
                            "%s is a member, but members_file does not list it: give all nodes the "
                            "same file, and start the listed ones",
                            json_get_text(server, "id"));
    }
}

void check_members(struct doctor *doctor)
{
    const struct config *config = doctor->config;
    struct fetched members = {.status = 0};
    if (doctor->is_running && !doctor->is_outside) /* its list is empty or out of date */
        members = fetch(config, (struct fetch_call){.path = "/raft/config"});
    const cJSON *servers = members.status == 200 ? json_get(members.json, "servers") : NULL,
                *server;
    cJSON_ArrayForEach(server, servers)
    {
        check_server(doctor, server);
    }
    if (cJSON_GetArraySize(servers) > 1)
        check_data_of_others(config);
    if (config->members_file[0])
        check_listed(config, servers);
    if (cJSON_GetArraySize(servers) == 1)
        finding_ok("this node is the only member: if its disk is lost, the data is lost");
    if (!cJSON_GetArraySize(servers) && !check_seeds(doctor))
        finding_ok("not known while the node does not %s", doctor->is_outside   ? "serve"
                                                           : doctor->is_running ? "answer"
                                                                                : "run");
    fetched_free(&members);
}

/* ---- the upgrade ---- */

/* An unfinished upgrade is only a warning, because the operator may want to keep the way back. */
void check_upgrade(struct doctor *doctor)
{
    struct fetched status = {.status = 0};
    if (doctor->is_running)
        status = fetch(doctor->config, (struct fetch_call){.path = "/status"});
    const cJSON *finished = json_get(status.json, "upgrade_finished"), *member;
    const char *version = json_get_text(status.json, "version");
    if (cJSON_IsTrue(finished))
        finding_ok("all features of %s are enabled", version);
    else if (finished)
        finding_warning(
            "the upgrade to %s is not finished" THEN
            "Once all members run it, and you will not downgrade: conure-repl finish-upgrade",
            version);
    cJSON_ArrayForEach(member, json_get(status.json, "older_members"))
    {
        finding_warning("%s still runs an older release", cJSON_GetStringValue(member));
    }
    fetched_free(&status);
}

/* ---- the time in the log ---- */

void check_time(struct doctor *doctor)
{
    struct fetched status = {.status = 0};
    struct moment last = {.value = 0};
    char now[MOMENT_BYTES], dated[MOMENT_BYTES];
    if (doctor->is_running)
        status = fetch(doctor->config, (struct fetch_call){.path = "/status"});
    bool is_known = moment_parse(json_get_text(status.json, "applied_time"), &last);
    uint64_t now_ms = clock_wall_ms();
    moment_format(now_ms, now);
    moment_format(last.value, dated);
    if (is_known && last.value > now_ms + CLOCK_SKEW_MS_MAX)
        finding_problem("troubleshooting.md#changes-are-dated-in-the-future",
                        "changes are dated %s, but the clock of this machine shows %s" THEN
                        "Correct the clocks. If all of them are right: conure-repl reset-clock",
                        dated, now);
    else
        finding_ok("it is %s%s", now, is_known ? ", and the log is not ahead" : "");
    fetched_free(&status);
}
