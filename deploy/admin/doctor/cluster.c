/* Checks of the running node and of the other members. */
#include "deploy/admin/doctor/fetch.h"

#include "common/config/members_file.h"

#include <arpa/inet.h>
#include <cjson/cJSON.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CLOCK_S_MAX 2 /* the Date header has whole seconds */
#define PROBE_S_MAX 2

static const char *text_of(const cJSON *object, const char *name)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
    return text ? text : "";
}

/* ---- the node ---- */

/* The checks of /readyz, and what to do if they fail. With "", the node's answer says it. */
static const struct advice {
    const char *name, *section, *text;
} advice[] = {
    {"raftd", "monitoring.md#log-events", "look at its last lines in the log"},
    {"membership", "clustering.md#replace-a-node", ""},
    {"leader", "clustering.md#quorum-loss", ""},
    {"storaged", "monitoring.md#log-events", "look at its last lines in the log"},
    {"state_hash", "clustering.md#replace-a-node",
     "move the data directory of this node away, and keep it"},
    {"accepting_requests", "monitoring.md#log-events", "wait until the node has stopped"},
    {"certificate", "security.md#tls", "replace the certificate"},
    /* Former names: they only repeat state_hash and accepting_requests. */
    {"state", NULL, NULL},
    {"accepting", NULL, NULL},
};

/* "[-] leader: there is no leader: ..." `is_first`: no check before it has failed. */
static void take_line(struct doctor *doctor, char *line, bool is_first)
{
    char *name = line + strlen("[-] "), *reason = strchr(name, ':');
    const struct advice *found = &advice[0];
    if (!reason)
        return;
    *reason = '\0';
    for (size_t i = 0; i < sizeof(advice) / sizeof(*advice); i++)
        if (!strcmp(name, advice[i].name))
            found = &advice[i];
    if (!strcmp(name, "leader") && !is_first)
        return; /* a node without a cluster or without raftd knows no leader */
    if (found->text)
        finding_problem(doctor, found->section, "%s:%s%s%s", name, reason + 1,
                        found->text[0] ? ": " : "", found->text);
}

void check_node(struct doctor *doctor)
{
    struct fetched ready;
    char reason[512];
    unsigned before = doctor->problems;
    if (doctor->is_new) {
        finding_ok(doctor, "it was never started here");
        return;
    }
    if (!doctor->is_running) {
        finding_problem(
            doctor, "troubleshooting.md#daemon-down",
            "it does not run: start it. If it ends again, its log says why (start_failed)");
        return;
    }
    fetch(doctor, NULL, "/readyz?verbose", &ready);
    char *rest = (char *)ready.body.bytes;
    if (!ready.status)
        finding_problem(doctor, "monitoring.md#log-events",
                        "httpd does not answer (%s): conure-launch status shows the daemons",
                        ready.error);
    for (char *line; ready.status && (line = strsep(&rest, "\n"));)
        if (!strncmp(line, "[-] ", 4) || !strncmp(line, "[!] ", 4))
            take_line(doctor, line, doctor->problems == before);
    fetched_describe(&ready, reason, sizeof(reason));
    if (doctor->problems == before && ready.status != 200)
        finding_problem(doctor, "monitoring.md#log-events",
                        "httpd refuses the question whether the node is ready: %s", reason);
    else if (doctor->problems == before)
        finding_ok(doctor, "it is ready");
    fetched_free(&ready);
}

/* ---- the other members ---- */

static void check_clock(struct doctor *doctor, const char *url, const struct fetched *answer)
{
    long long ahead_s = (long long)time(NULL) - answer->date;
    if (answer->date && llabs(ahead_s) > CLOCK_S_MAX + (long long)answer->took_s)
        finding_problem(
            doctor, "troubleshooting.md#clock-skew",
            "the clock of this machine is %lld s %s that of %s: run timedatectl on both, "
            "and correct the wrong one",
            llabs(ahead_s), ahead_s > 0 ? "ahead of" : "later than", url);
}

static int try_to_connect(const struct addrinfo *address)
{
    struct timeval limit = {.tv_sec = PROBE_S_MAX};
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0), code = 0;
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)); /* also of connect */
    if (fd < 0 || connect(fd, address->ai_addr, address->ai_addrlen) < 0)
        code = errno == EINPROGRESS ? ETIMEDOUT : errno;
    if (fd >= 0)
        (void)close(fd);
    return code;
}

/* Connects to raft_addr of another node. Returns 0 or an errno. Of several addresses, one must work. */
static int probe(const char *text)
{
    struct config_address address;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    char port[8];
    if (config_parse_address(text, &address, NULL))
        return EINVAL;
    snprintf(port, sizeof(port), "%u", address.port);
    if (getaddrinfo(address.host, port, &hints, &found))
        return EADDRNOTAVAIL;
    int code = EADDRNOTAVAIL;
    for (const struct addrinfo *each = found; each && code; each = each->ai_next)
        code = try_to_connect(each);
    freeaddrinfo(found);
    return code;
}

/* Whether it has an IP address instead of a name. */
static bool is_number(const char *text)
{
    struct config_address address;
    struct in6_addr number;
    return !config_parse_address(text, &address, NULL) &&
           (inet_pton(AF_INET, address.host, &number) == 1 ||
            inet_pton(AF_INET6, address.host, &number) == 1);
}

/* Clients use http_addr, and the nodes themselves raft_addr. One line says what is wrong. */
static void check_server(struct doctor *doctor, const cJSON *server)
{
    static const char section[] = "troubleshooting.md#unreachable-member";
    const cJSON *connected = cJSON_GetObjectItemCaseSensitive(server, "connected");
    const char *id = text_of(server, "id"), *address = text_of(server, "address"),
               *url = text_of(server, "http_url");
    struct fetched answer;
    if (!connected) /* this node */
        return;
    if (!url[0]) {
        finding_problem(doctor, "clustering.md#membership-with-etcdctl",
                        "%s was added, but no node has joined at %s: start one with seeds, or "
                        "remove the member",
                        id, address);
        return;
    }
    fetch(doctor, url, "/livez", &answer);
    int code = probe(address);
    if (code == ETIMEDOUT)
        finding_problem(doctor, section,
                        "%s: no answer from %s: its machine is off, or a firewall blocks the port "
                        "(iptables -S, nft list ruleset)",
                        id, address);
    else if (code)
        finding_problem(doctor, section, "%s does not run at %s (%s): start it", id, address,
                        strerror(code));
    else if (cJSON_IsFalse(connected) && doctor->lacks_names && !is_number(address))
        finding_problem(doctor, section,
                        "%s runs, but this node may not find the address of %s: see names above",
                        id, address);
    else if (cJSON_IsFalse(connected))
        finding_problem(
            doctor, section,
            "%s runs, but refuses this node: the log says why (member_refuses). Often the "
            "cluster_key_file differs",
            id);
    else if (!fetched_is_node(&answer))
        finding_problem(doctor, section, "%s: clients cannot use %s: %s", id, url,
                        answer.status ? "another program answers" : answer.error);
    else
        finding_ok(doctor, "%s answers", id);
    check_clock(doctor, url, &answer);
    fetched_free(&answer);
}

/* All nodes may have the same list, so it also contains this node. */
static bool is_own_url(const struct config *config, const char *url)
{
    char own[LIMIT_URL_BYTES_MAX];
    const char *host = strstr(url, "://");
    config_address_format(&config->http_advertise_address, own, sizeof(own));
    return host && !strcmp(host + 3, own);
}

static void check_seed(struct doctor *doctor, const char *url)
{
    struct fetched answer;
    fetch(doctor, url, "/livez", &answer);
    if (fetched_is_node(&answer))
        finding_ok(doctor, "the seed %s answers", url);
    else
        finding_problem(doctor, "troubleshooting.md#unreachable-member", "the seed %s: %s", url,
                        answer.status ? "another program answers there" : answer.error);
    check_clock(doctor, url, &answer);
    fetched_free(&answer);
}

static void check_listed(struct doctor *doctor, const cJSON *servers)
{
    static const char section[] = "clustering.md#scale-with-a-file";
    struct member_list list;
    struct error error = {""};
    const cJSON *server;
    if (members_file_read(doctor->config->members_file, &list, &error)) {
        finding_problem(doctor, section, "%s", error.text);
        return;
    }
    cJSON_ArrayForEach(server, servers)
    {
        if (text_of(server, "http_url")[0] && !member_list_contains(&list, text_of(server, "id")))
            finding_problem(doctor, section,
                            "%s is a member, but members_file does not list it: give all nodes the "
                            "same file, and start the listed ones",
                            text_of(server, "id"));
    }
}

void check_members(struct doctor *doctor)
{
    const struct config *config = doctor->config;
    struct fetched members = {.status = 0};
    uint32_t others = 0;
    if (doctor->is_running)
        fetch(doctor, NULL, "/raft/config", &members);
    cJSON *answer = members.status == 200 ? cJSON_Parse((const char *)members.body.bytes) : NULL;
    const cJSON *servers = cJSON_GetObjectItemCaseSensitive(answer, "servers"), *server;
    cJSON_ArrayForEach(server, servers)
    {
        check_server(doctor, server);
    }
    if (config->members_file[0])
        check_listed(doctor, servers);
    if (cJSON_GetArraySize(servers) == 1)
        finding_ok(doctor, "this node is the only member: if its disk is lost, the data is lost");
    for (uint32_t i = 0; i < config->seeds_count && !servers; i++) {
        if (!doctor->is_running && is_own_url(config, config->seeds[i]))
            continue;
        check_seed(doctor, config->seeds[i]);
        others++;
    }
    if (!servers && !others)
        finding_ok(doctor, "not known while the node does not %s",
                   doctor->is_running ? "answer" : "run");
    cJSON_Delete(answer);
    fetched_free(&members);
}
