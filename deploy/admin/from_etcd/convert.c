#include "deploy/admin/from_etcd/convert.h"

#include "common/config/value.h"
#include "common/text.h"
#include "deploy/admin/from_etcd/reasons.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define FOLDER "/etc/conuredb/"
/* From etcd's peer port 2380 to the HTTP port 8081. Each member can thus derive all seeds, and members on
 * one machine get different ports. */
#define HTTP_PORT_DISTANCE 5701

/* ---- output ---- */

static void fail(struct conversion *conversion, const char *name, const char *value,
                 const char *reason)
{
    if (strpbrk(value, "$%"))
        reason = "variables are not expanded, so pass this flag after the file";
    if (!conversion->error.text[0])
        (void)error_set(&conversion->error, -EINVAL, "--%s: invalid value \"%s\": %s", name, value,
                        reason);
}

static void to_do(struct conversion *conversion, const char *name, const char *text)
{
    buffer_printf(&conversion->to_do, "# - %s: %s\n", name, text);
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
    if (strpbrk(value, "$%") || !text_is_readable((const uint8_t *)value, strlen(value)) ||
        config_set(&scratch, row, value, &reason)) {
        fail(conversion, name, value, reason.text);
        return;
    }
    buffer_printf(&conversion->yaml, "%s:", key);
    for (size_t length; *value; value += length + (value[length] == ',')) {
        length = strcspn(value, is_list ? "," : "");
        buffer_printf(&conversion->yaml, "%s", is_list ? "\n  - " : " ");
        json_append_string(&conversion->yaml, value, length);
    }
    buffer_printf(&conversion->yaml, "\n");
}

static void copy(struct conversion *conversion, const char *name, const char *key,
                 const char *fallback)
{
    put(conversion, name, key, settings_take(conversion->settings, name, fallback));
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

/* Takes the next URL of a list. false: there is none. */
static bool take_url(struct conversion *conversion, const char *name, const char **list,
                     struct url *ret_url)
{
    struct error reason = {"expected http://HOST:PORT or https://HOST:PORT"};
    char text[LIMIT_URL_BYTES_MAX];
    *list += strspn(*list, ", \n");
    size_t length = strcspn(*list, ", \n");
    (void)snprintf(text, sizeof(text), "%.*s", (int)length, *list);
    *list += length;
    const char *equals = strchr(text, '='), *url = equals ? equals + 1 : text;
    *ret_url = (struct url){.has_tls = !strncmp(url, "https://", strlen("https://"))};
    memcpy(ret_url->member, text, (size_t)(url - text));
    if (!length || !strncmp(url, "unix", strlen("unix")))
        return length > 0;
    if ((!ret_url->has_tls && strncmp(url, "http://", strlen("http://")) != 0) ||
        config_parse_address(url + strlen("http://") + ret_url->has_tls, &ret_url->address,
                             &reason))
        fail(conversion, name, text, reason.text);
    return true;
}

static int rank_of(const struct url *url)
{
    return (url->address.port > 0) + 2 * url->has_tls + 4 * is_remote(url);
}

/* The first URL of those that matter most. */
static struct url main_url(struct conversion *conversion, const char *name, const char *fallback)
{
    const char *list = settings_take(conversion->settings, name, fallback);
    struct url best = {0}, url;
    while (take_url(conversion, name, &list, &url))
        if (rank_of(&url) > rank_of(&best))
            best = url;
    return best;
}

/* A node has one socket for each purpose. */
static struct url put_listener(struct conversion *conversion, const char *name, const char *key,
                               const char *fallback)
{
    const char *list = settings_take(conversion->settings, name, fallback);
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
    if (has_hosts) {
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

/* Returns how many there are. A member with several URLs is one seed. */
static unsigned put_seeds(struct conversion *conversion, bool has_tls)
{
    const char *name = "initial-cluster", *list = settings_take(conversion->settings, name, "");
    char text[LIMIT_ADDRESS_BYTES_MAX];
    struct buffer seeds = {0};
    unsigned count = 0;
    for (struct url url, last = {0}; take_url(conversion, name, &list, &url); last = url) {
        if (!url.address.port || (count && !strcmp(url.member, last.member)))
            continue;
        url.address.port = http_port_of(&url);
        config_address_format(&url.address, text, sizeof(text));
        buffer_printf(&seeds, "%shttp%s://%s", count++ ? "," : "", has_tls ? "s" : "", text);
    }
    buffer_append(&seeds, "", 1);
    put(conversion, name, "seeds", count > 1 ? (const char *)seeds.bytes : NULL);
    buffer_free(&seeds);
    return count;
}

/* The HTTP API must be reachable for clients and for new nodes. */
static void put_http(struct conversion *conversion, const struct url *clients,
                     const struct url *peers)
{
    struct url peer = main_url(conversion, "initial-advertise-peer-urls", "");
    struct url client = main_url(conversion, "advertise-client-urls", "");
    struct config_address http = is_remote(clients) ? clients->address : peers->address;
    if (is_remote(clients) && strcmp(http.host, peers->address.host) != 0)
        http.host[0] = '\0';
    http.port = http_port_of(peers);
    if (client.address.port && client.address.port != clients->address.port)
        to_do(conversion, "advertise-client-urls", "the member list shows the port of etcd_addr");
    if (client.address.port)
        client.address.port = http_port_of(peer.address.port ? &peer : peers);
    put_address(conversion, "initial-advertise-peer-urls", "raft_advertise_addr", &peer.address);
    put_address(conversion, "listen-client-urls", "http_addr", &http);
    put_address(conversion, "advertise-client-urls", "http_advertise_addr", &client.address);
}

/* ---- security ---- */

static bool is_on(const char *value)
{
    return *value && strcasecmp(value, "false") != 0 && strcmp(value, "0") != 0;
}

/* etcd requires client certificates as soon as it has a CA for them. Returns whether it does. */
static bool put_tls(struct conversion *conversion, bool has_seeds)
{
    struct settings *settings = conversion->settings;
    const char *ca = settings_take(settings, "trusted-ca-file", NULL);
    if (is_on(settings_take(settings, "client-cert-auth", "")) && !ca)
        fail(conversion, "trusted-ca-file", "", "--client-cert-auth needs the CA of the clients");
    copy(conversion, "cert-file", "tls_cert", FOLDER "tls/node.pem");
    copy(conversion, "key-file", "tls_key", FOLDER "tls/node.key");
    to_do(conversion, "tls_cert, tls_key",
          "the node's user must be able to read them; keep CA keys in another directory");
    if (has_seeds)
        to_do(conversion, "seeds",
              ca ? "each tls_cert must name its seed's host, allow clientAuth, and come from tls_ca"
                 : "each tls_cert must name its seed's host; set tls_ca if the CA is private");
    put(conversion, "trusted-ca-file", "tls_client_ca", ca);
    put(conversion, "trusted-ca-file", "tls_ca", ca);
    put(conversion, "trusted-ca-file", "etcd_trust_client_ca", ca ? "true" : NULL);
    return ca;
}

static void put_network(struct conversion *conversion)
{
    struct url clients =
        put_listener(conversion, "listen-client-urls", "etcd_addr", "http://localhost:2379");
    struct url peers =
        put_listener(conversion, "listen-peer-urls", "raft_addr", "http://localhost:2380");
    const char *hosts = settings_take(conversion->settings, "host-whitelist", "*");
    put_http(conversion, &clients, &peers);
    put(conversion, "host-whitelist", "http_hosts", strchr(hosts, '*') ? NULL : hosts);
    bool has_seeds = put_seeds(conversion, clients.has_tls) > 1;
    if (has_seeds || is_remote(&peers) || peers.has_tls) {
        put(conversion, "listen-peer-urls", "cluster_key_file", FOLDER "cluster.key");
        to_do(conversion, "cluster_key_file",
              "create it once with conure-launch new-key, and copy it to all nodes");
    }
    bool has_mtls = clients.has_tls && put_tls(conversion, has_seeds);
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

/* A bare number counts `unit`s after it is divided. */
static void put_duration(struct conversion *conversion, const char *name, const char *key,
                         const char *unit, uint64_t divisor)
{
    const char *value = settings_take(conversion->settings, name, "0");
    char text[32];
    uint64_t number;
    if (read_number(value, &number)) {
        (void)snprintf(text, sizeof(text), "%llu%s", (unsigned long long)(number / divisor), unit);
        value = number ? text : NULL;
    }
    put(conversion, name, key, value && strcmp(value, "0s") != 0 ? value : NULL);
}

static void put_numbers(struct conversion *conversion)
{
    const char *size = settings_take(conversion->settings, "max-request-bytes", "");
    uint64_t bytes;
    put_duration(conversion, "heartbeat-interval", "heartbeat_interval", "ms", 1);
    put_duration(conversion, "election-timeout", "election_timeout", "ms", 1);
    put_duration(conversion, "watch-progress-notify-interval", "etcd_progress_interval", "ms",
                 1000000);
    if (!strcmp(settings_take(conversion->settings, "auto-compaction-mode", "periodic"),
                "periodic"))
        put_duration(conversion, "auto-compaction-retention", "history_max_age", "h", 1);
    if (read_number(size, &bytes) && bytes > LIMIT_VALUE_BYTES_CAP) {
        size = "16MiB";
        to_do(conversion, "max-request-bytes", "values and transactions are limited to 16 MiB");
    }
    put(conversion, "max-request-bytes", "value_bytes_max", size);
}

void convert_all(struct conversion *conversion)
{
    copy(conversion, "name", "node_id", "default");
    put(conversion, "data-dir", "data_dir", "/var/lib/conuredb");
    put_network(conversion);
    put_numbers(conversion);
    for (size_t i = 0; i < conversion->settings->count; i++) {
        const struct setting *setting = &conversion->settings->list[i];
        const struct reason *reason = reason_of(setting->name);
        if (!setting->is_taken && setting->value[0])
            buffer_printf(reason->needs_attention && is_on(setting->value) ? &conversion->to_do
                                                                           : &conversion->dropped,
                          "# - %s: %s\n", setting->name, reason->text);
    }
}
