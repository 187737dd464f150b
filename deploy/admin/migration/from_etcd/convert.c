#include "deploy/admin/migration/from_etcd/convert.h"

#include "common/config/value.h"
#include "common/json_writer.h"
#include "common/text.h"
#include "common/utf8.h"
#include "deploy/admin/base/url.h"
#include "deploy/admin/migration/from_etcd/reasons.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* From etcd's peer port 2380 to the HTTP port 8081. Each member can thus derive all seeds, and members on
 * one machine get different ports. */
#define HTTP_PORT_DISTANCE 5701

/* ---- output ---- */

static void fail(struct conversion *conversion, const char *name, const char *value,
                 const char *reason)
{
    if (!conversion->error.text[0])
        (void)error_set(&conversion->error, -EINVAL, "--%s: invalid value \"%s\": %s", name, value,
                        reason);
}

static void to_do(struct conversion *conversion, const char *name, const char *text)
{
    settings_to_do(conversion->settings, name, "%s", text);
}

static const char *take(struct conversion *conversion, const char *name, const char *fallback)
{
    const char *value = settings_take(conversion->settings, name, fallback);
    if (value && !conversion->is_running && strpbrk(value, "$%`\\"))
        fail(conversion, name, value,
             "this is not expanded, so pass the flag after the file, or " SETTINGS_OTHER_WAY);
    return value;
}

/* Adds the key if there is a value. `name` is the setting that it comes from. */
static void put(struct conversion *conversion, const char *name, const char *key, const char *value)
{
    static struct config scratch;
    const struct config_key *row = config_key_of(key, '_');
    struct error reason = {"it is not readable text"};
    bool is_list = row->kind >= KIND_URLS;
    if (!value || !*value)
        return;
    if (!text_is_readable((const uint8_t *)value, strlen(value)) ||
        config_set(&scratch, row, value, &reason)) {
        fail(conversion, name, value, reason.text);
        return;
    }
    buffer_printf(&conversion->yaml, "%s:", key);
    for (size_t length; *value; value += length + (value[length] == ',')) {
        length = strcspn(value, is_list ? "," : "");
        buffer_printf(&conversion->yaml, "%s", is_list ? "\n  - " : " ");
        json_add_string(&conversion->yaml, JSON_ALONE, value, length);
    }
    buffer_printf(&conversion->yaml, "\n");
}

static void put_path(struct conversion *conversion, const char *name, const char *key,
                     const char *path)
{
    put(conversion, name, key, path);
    if (path && *path != '/')
        to_do(conversion, key,
              "the path is relative to etcd's working directory; make it absolute");
}

static void put_address(struct conversion *conversion, const char *name, const char *key,
                        const struct config_address *address)
{
    char text[LIMIT_ADDRESS_BYTES_MAX];
    config_address_format(address, text, sizeof(text));
    put(conversion, name, key, address->port ? text : NULL);
}

/* ---- URLs ---- */

struct url {
    struct config_address address; /* port 0: there is no URL, or it is a Unix socket */
    bool has_tls;
    char member[LIMIT_URL_BYTES_MAX]; /* in front of "=" */
};

static bool is_remote(const struct url *url)
{
    return url->address.port && !config_is_loopback(url->address.host);
}

/* An address that another node can dial. */
static bool has_host(const struct url *url)
{
    return url->address.port && url->address.host[0];
}

static bool has_same_address(const struct url *a, const struct url *b)
{
    return a->address.port == b->address.port && !strcmp(a->address.host, b->address.host);
}

/* Takes the next URL of a list. false: there is none. */
static bool take_url(struct conversion *conversion, const char *name, const char **list,
                     struct url *ret_url)
{
    struct error reason;
    char text[LIMIT_URL_BYTES_MAX];
    *list += strspn(*list, ", \n");
    size_t length = strcspn(*list, ", \n");
    (void)snprintf(text, sizeof(text), "%.*s", (int)length, *list);
    *list += length;
    const char *equals = strchr(text, '='), *url = equals ? equals + 1 : text;
    *ret_url = (struct url){.has_tls = url_is_https(url)};
    memcpy(ret_url->member, text, equals ? (size_t)(equals - text) : 0);
    if (!length || !strncmp(url, "unix", strlen("unix")))
        return length > 0;
    if (url_parse(url, &ret_url->address, &reason))
        fail(conversion, name, text, reason.text);
    /* In Go, 0.0.0.0 and :: both mean all addresses of both families. */
    if (config_is_wildcard(ret_url->address.host))
        ret_url->address.host[0] = '\0';
    return true;
}

static int rank_of(const struct url *url)
{
    return (url->address.port > 0) + 2 * url->has_tls + 4 * is_remote(url);
}

/* The first URL of those that matter most. `member`: only its URLs count; NULL: all. */
static struct url best_url(struct conversion *conversion, const char *name, const char *list,
                           const char *member)
{
    struct url best = {0}, url;
    while (take_url(conversion, name, &list, &url))
        if (rank_of(&url) > rank_of(&best) && (!member || !strcmp(url.member, member)))
            best = url;
    return best;
}

static struct url main_url(struct conversion *conversion, const char *name, const char *fallback)
{
    return best_url(conversion, name, take(conversion, name, fallback), NULL);
}

/* A node has one socket for each purpose. */
static struct url put_listener(struct conversion *conversion, const char *name, const char *key,
                               const char *fallback)
{
    const char *list = take(conversion, name, fallback);
    struct url best = main_url(conversion, name, fallback), url;
    bool has_hosts = false, has_others = false;
    if (!best.address.port)
        fail(conversion, name, list, "Unix sockets are not supported");
    while (take_url(conversion, name, &list, &url)) {
        bool is_alike = url.address.port == best.address.port && url.has_tls == best.has_tls;
        bool has_own_host = strcmp(url.address.host, best.address.host) != 0;
        has_hosts = has_hosts || (is_alike && has_own_host && is_remote(&best));
        has_others = has_others || !is_alike || (has_own_host && !is_remote(&best));
    }
    if (has_hosts && best.address.host[0]) {
        best.address.host[0] = '\0';
        to_do(conversion, name,
              "the node listens on all addresses instead of several; check the firewall");
    }
    if (has_others)
        to_do(conversion, name,
              "only one port and scheme is served; move the clients of the other URLs");
    put_address(conversion, name, key, &best.address);
    return best;
}

static uint16_t http_port_of(const struct url *peer)
{
    int port = peer->address.port + HTTP_PORT_DISTANCE;
    return (uint16_t)(port <= UINT16_MAX ? port : port - 2 * HTTP_PORT_DISTANCE);
}

/* ---- members ---- */

struct members {
    struct url peers[LIMIT_SEEDS_MAX]; /* one for each member */
    unsigned count;
    const char *own_name;
    struct url own; /* where the others reach this member */
};

static const struct url *member_named(const struct members *members, const char *name)
{
    for (unsigned i = 0; i < members->count; i++)
        if (!strcmp(members->peers[i].member, name))
            return &members->peers[i];
    return NULL;
}

/* Units set the name, so a file of variables often lacks it. The list of members then tells it. */
static void find_own_name(struct conversion *conversion, struct members *members)
{
    members->own_name = take(conversion, "name", NULL);
    for (unsigned i = 0; !members->own_name && i < members->count; i++)
        if (has_same_address(&members->peers[i], &members->own))
            members->own_name = members->peers[i].member;
    if (members->own_name && *members->own_name)
        return;
    members->own_name = "default";
    if (members->count && !member_named(members, members->own_name))
        fail(conversion, "name", "",
             "initial-cluster does not tell which member this is, so pass this flag");
    else if (is_remote(&members->own))
        to_do(conversion, "node_id", "etcd's name is not set; each node needs a name of its own");
}

static void read_members(struct conversion *conversion, struct members *members)
{
    const char *name = "initial-cluster", *all = take(conversion, name, ""), *list = all;
    for (struct url url; take_url(conversion, name, &list, &url);)
        if (members->count == LIMIT_SEEDS_MAX && !member_named(members, url.member))
            fail(conversion, name, url.member, "there are more members than seeds can list");
        else if (url.address.port && !member_named(members, url.member))
            members->peers[members->count++] = best_url(conversion, name, all, url.member);
    struct url advertised = main_url(conversion, "initial-advertise-peer-urls", "");
    struct url listener = main_url(conversion, "listen-peer-urls", "http://localhost:2380");
    members->own = has_host(&advertised) ? advertised : listener;
    find_own_name(conversion, members);
    const struct url *listed = member_named(members, members->own_name);
    if (!has_host(&advertised) && listed && has_host(listed))
        members->own = *listed;
    if (members->count && !listed)
        to_do(conversion, "node_id", "initial-cluster does not list this name; check it");
    if (members->count > 1 && !has_host(&members->own))
        fail(conversion, "initial-advertise-peer-urls", "",
             "pass the URL at which the other members reach this one");
    if (is_remote(&listener) && !(has_host(&members->own) && is_remote(&members->own)))
        to_do(conversion, "raft_advertise_addr",
              "set it to an address that other machines can reach");
    else if (is_remote(&listener) && !has_host(&advertised) && !listed)
        to_do(conversion, "raft_advertise_addr",
              "it is taken from listen-peer-urls; check that the other members use this address");
}

/* The certificate names the host that clients use, which may differ from that of the peers. A host
 * that several members advertise is a load balancer. */
static struct config_address seed_of(struct conversion *conversion, const struct url *peer,
                                     bool has_tls)
{
    const char *name = "advertise-client-urls";
    const char *list = conversion->client_urls.length ? (char *)conversion->client_urls.bytes : "";
    struct url client = best_url(conversion, name, list, peer->member), other;
    bool is_usable = has_tls && has_host(&client) && is_remote(&client);
    while (take_url(conversion, name, &list, &other))
        if (has_same_address(&other, &client) && strcmp(other.member, client.member) != 0)
            is_usable = false;
    struct config_address seed = is_usable ? client.address : peer->address;
    seed.port = http_port_of(peer);
    return seed;
}

static void put_seeds(struct conversion *conversion, const struct members *members, bool has_tls)
{
    char text[LIMIT_ADDRESS_BYTES_MAX];
    struct buffer seeds = {0};
    for (unsigned i = 0; i < members->count; i++) {
        struct config_address seed = seed_of(conversion, &members->peers[i], has_tls);
        config_address_format(&seed, text, sizeof(text));
        buffer_printf(&seeds, "%shttp%s://%s", i ? "," : "", has_tls ? "s" : "", text);
    }
    buffer_append(&seeds, "", 1);
    put(conversion, "initial-cluster", "seeds",
        members->count > 1 ? (const char *)seeds.bytes : NULL);
    buffer_free(&seeds);
}

/* Only the files of a member that no other can reach, as on a developer's machine, give a node that
 * starts without data. */
static bool is_standalone(struct conversion *conversion, const struct members *members,
                          const struct url *peers)
{
    if (conversion->is_running || is_remote(peers) || is_remote(&members->own))
        return false;
    if (!members->count)
        return !take(conversion, "listen-peer-urls", NULL);
    return members->count == 1;
}

static void put_cluster(struct conversion *conversion, const struct members *members, bool has_tls)
{
    put(conversion, "initial-cluster", "bootstrap", "false");
    to_do(conversion, "bootstrap",
          "this node never creates a cluster; give one node the data with conure-launch restore, "
          "and the others join it");
    put_seeds(conversion, members, has_tls);
    if (!conversion->is_running)
        to_do(conversion, "seeds",
              members->count > 1 ? "initial-cluster lacks members that joined later; compare it "
                                   "with etcdctl member list"
                                 : "no other member is listed; add the HTTP URLs of all members, "
                                   "or " SETTINGS_OTHER_WAY);
    if (members->count > 1 || !conversion->is_running)
        settings_to_do(conversion->settings, "http_addr",
                       "members also need TCP port %u between them; open it in the firewall",
                       http_port_of(&members->own));
}

/* The HTTP API must be reachable for clients and for new nodes. */
static void put_http(struct conversion *conversion, const struct url *clients,
                     const struct url *peers, const struct url *peer)
{
    struct url client = main_url(conversion, "advertise-client-urls", "");
    struct config_address http = is_remote(clients) ? clients->address : peers->address;
    if (is_remote(clients) && strcmp(http.host, peers->address.host) != 0)
        http.host[0] = '\0';
    http.port = http_port_of(peers);
    if (client.address.port && client.address.port != clients->address.port)
        to_do(conversion, "advertise-client-urls", "the member list shows the port of etcd_addr");
    if (!has_host(&client) || (is_remote(peer) && !is_remote(&client)))
        client = *peer;
    client.address.port = http_port_of(peer);
    if (has_host(peer))
        put_address(conversion, "initial-advertise-peer-urls", "raft_advertise_addr",
                    &peer->address);
    put_address(conversion, "listen-client-urls", "http_addr", &http);
    if (has_host(&client) &&
        (is_remote(&client) || take(conversion, "advertise-client-urls", NULL)))
        put_address(conversion, "advertise-client-urls", "http_advertise_addr", &client.address);
}

/* ---- security ---- */

/* As Go's flags and YAML write it. */
static bool is_off(const char *value)
{
    return !fnmatch("?(0|f|false|n|no|off)", value, FNM_EXTMATCH | FNM_CASEFOLD);
}

/* etcd requires client certificates as soon as it has a CA for them. Returns whether it does. They
 * name users only with client-cert-auth. */
static bool put_tls(struct conversion *conversion, bool has_seeds)
{
    const char *ca = take(conversion, "trusted-ca-file", NULL);
    const char *names_users = take(conversion, "client-cert-auth", "");
    if (!is_off(names_users) &&
        fnmatch("@(1|t|true|y|yes|on)", names_users, FNM_EXTMATCH | FNM_CASEFOLD))
        fail(conversion, "client-cert-auth", names_users, "use true or false");
    if (!is_off(names_users) && !ca)
        fail(conversion, "trusted-ca-file", "", "--client-cert-auth needs the CA of the clients");
    put_path(conversion, "cert-file", "tls_cert",
             take(conversion, "cert-file", CONVERT_FOLDER "tls/node.pem"));
    put_path(conversion, "key-file", "tls_key",
             take(conversion, "key-file", CONVERT_FOLDER "tls/node.key"));
    to_do(conversion, "tls_cert, tls_key",
          "the node's user must be able to read them; keep CA keys in another directory");
    if (has_seeds)
        to_do(conversion, "seeds",
              ca ? "each tls_cert must name its seed's host, allow clientAuth, and come from tls_ca"
                 : "each tls_cert must name its seed's host; set tls_ca if the CA is private");
    put_path(conversion, "trusted-ca-file", "tls_client_ca", ca);
    put(conversion, "trusted-ca-file", "tls_ca", ca);
    put(conversion, "trusted-ca-file", "etcd_trust_client_ca", ca ? "true" : NULL);
    put(conversion, "client-cert-auth", "etcd_client_cert_auth",
        ca && is_off(names_users) ? "false" : NULL);
    return ca;
}

static void put_network(struct conversion *conversion, const struct members *members)
{
    struct url clients =
        put_listener(conversion, "listen-client-urls", "etcd_addr", "http://localhost:2379");
    struct url peers =
        put_listener(conversion, "listen-peer-urls", "raft_addr", "http://localhost:2380");
    const char *hosts = take(conversion, "host-whitelist", "*");
    put_http(conversion, &clients, &peers, &members->own);
    put(conversion, "host-whitelist", "http_hosts", strchr(hosts, '*') ? NULL : hosts);
    if (!is_standalone(conversion, members, &peers))
        put_cluster(conversion, members, clients.has_tls);
    bool has_seeds = members->count > 1;
    if (has_seeds || is_remote(&peers) || peers.has_tls) {
        put(conversion, "listen-peer-urls", "cluster_key_file", CONVERT_FOLDER "cluster.key");
        to_do(conversion, "cluster_key_file",
              "create it once with conure-launch new-key, and copy it to all nodes");
    }
    bool has_mtls = clients.has_tls && put_tls(conversion, has_seeds);
    if (!has_mtls && !(has_host(&clients) && is_remote(&clients)))
        put(conversion, "listen-client-urls", "etcd_trust_local_users", "true");
    if (!has_mtls && is_remote(&clients))
        to_do(conversion, "listen-client-urls",
              "remote clients need TLS and a user or token; add \"insecure: true\" to admit them "
              "without");
}

/* ---- numbers ---- */

static bool read_number(const char *text, uint64_t *ret_number)
{
    return text_read_number(text, strlen(text), ret_number);
}

static const struct {
    const char *name;
    double ms;
} units[] = {{"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1},
             {"us", 1e-3},   {"µs", 1e-3}, {"ns", 1e-6}};
#define UNITS (sizeof(units) / sizeof(*units))

/* A duration of Go, such as 1h30m or 1.5s, or a number of `bare_ms`. Negative: it is neither. */
static double read_duration_ms(const char *text, double bare_ms)
{
    uint64_t number;
    double sum = 0;
    if (read_number(text, &number))
        return (double)number * bare_ms;
    while (*text) {
        char *unit;
        double amount = strtod(text, &unit);
        size_t length = strcspn(unit, "0123456789."), i = 0;
        while (i < UNITS &&
               (strlen(units[i].name) != length || strncmp(unit, units[i].name, length) != 0))
            i++;
        if (i == UNITS || unit == text || unit != text + strspn(text, "0123456789."))
            return -1;
        sum += amount * units[i].ms;
        text = unit + length;
    }
    return sum;
}

static void put_duration(struct conversion *conversion, const char *name, const char *key,
                         double bare_ms)
{
    const char *value = take(conversion, name, "0");
    double exact = read_duration_ms(value, bare_ms);
    char text[32];
    if (exact < 0 || exact > (double)INT64_MAX / 2) {
        fail(conversion, name, value, "use a number, or a duration such as 500ms or 1h30m");
        return;
    }
    unsigned long long ms = (unsigned long long)(exact + 0.5), i = 0;
    while (ms % (uint64_t)units[i].ms)
        i++;
    (void)snprintf(text, sizeof(text), "%llu%s", ms / (uint64_t)units[i].ms, units[i].name);
    put(conversion, name, key, exact > 0 ? text : NULL);
}

/* etcd has a quota even without the setting. A negative number turns it off. */
static void put_quota(struct conversion *conversion)
{
    static const char name[] = "quota-backend-bytes";
    const char *value = take(conversion, name, "0");
    bool is_negative = value[0] == '-';
    uint64_t bytes;
    if (!read_number(value + is_negative, &bytes))
        fail(conversion, name, value, "use a number of bytes");
    else if (!bytes)
        put(conversion, name, "quota", "2GiB");
    else if (is_negative)
        put(conversion, name, "quota", "0");
    else
        put(conversion, name, "quota",
            bytes < LIMIT_QUOTA_BYTES_MIN   ? "64KiB"
            : bytes > LIMIT_QUOTA_BYTES_CAP ? "1024GiB"
                                            : value);
}

static void put_numbers(struct conversion *conversion)
{
    const char *size = take(conversion, "max-request-bytes", "");
    uint64_t bytes;
    const char *mode = take(conversion, "auto-compaction-mode", "periodic");
    put_duration(conversion, "heartbeat-interval", "heartbeat_interval", 1);
    put_duration(conversion, "election-timeout", "election_timeout", 1);
    put_duration(conversion, "watch-progress-notify-interval", "etcd_progress_interval", 1e-6);
    if (!strcmp(mode, "periodic"))
        put_duration(conversion, "auto-compaction-retention", "history_max_age", units[0].ms);
    else if (strcmp(mode, "revision") != 0)
        fail(conversion, "auto-compaction-mode", mode, "use periodic or revision");
    if (read_number(size, &bytes) && bytes > LIMIT_VALUE_BYTES_CAP) {
        size = "16MiB";
        to_do(conversion, "max-request-bytes", "values and transactions are limited to 16 MiB");
    }
    put(conversion, "max-request-bytes", "value_bytes_max", size);
}

void convert_all(struct conversion *conversion)
{
    struct members members = {0};
    read_members(conversion, &members);
    put(conversion, "name", "node_id", members.own_name);
    put(conversion, "data-dir", "data_dir", "/var/lib/conuredb");
    put_network(conversion, &members);
    put_numbers(conversion);
    put_quota(conversion);
    for (size_t i = 0; i < conversion->settings->count; i++) {
        const struct setting *setting = &conversion->settings->list[i];
        const struct reason *reason = reason_of(setting->name);
        if (!setting->is_taken && setting->value[0])
            buffer_printf(reason->needs_attention && !is_off(setting->value)
                              ? &conversion->settings->to_do
                              : &conversion->dropped,
                          "# - %s: %s\n", setting->name, reason->text);
    }
}
