#include "deploy/admin/migration/from_etcd/membership.h"

#include "common/config/value.h"
#include "deploy/admin/base/url.h"
#include "deploy/admin/migration/from_etcd/running.h"

#include <errno.h>
#include <stdio.h>

/* Appends "NAME=URL,NAME=URL,", or without a name "URL,URL,". */
static void append_urls(struct buffer *into, struct bytes name, const struct bytes *urls,
                        size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buffer_append(into, name.bytes, name.length);
        buffer_printf(into, "%s%.*s,", name.length ? "=" : "", (int)urls[i].length,
                      (const char *)urls[i].bytes);
    }
}

static void set_list(struct settings *settings, const char *name, struct buffer *list)
{
    buffer_append(list, "", 1);
    settings_set(settings, name, (const char *)list->bytes);
    buffer_free(list);
}

/* Names must be able to become node ids. The response must come from this process, unless that is a
 * learner. */
static int check_members(const struct etcd_members_response *response, const char *name,
                         const char *url, struct error *error)
{
    bool is_own = false;
    for (size_t i = 0; i < response->members_count; i++) {
        const struct etcd_member *member = &response->members[i];
        if (member->ID == response->header->member_id || member->isLearner)
            is_own |= !bytes_compare(member->name, bytes_of_text(name));
        for (size_t j = 0; member->name.length && j < i; j++)
            if (!bytes_compare(member->name, response->members[j].name))
                return error_set(error, -EINVAL,
                                 "two members are named %.*s: restart one with another name",
                                 (int)member->name.length, (const char *)member->name.bytes);
    }
    return is_own ? 0 : error_set(error, -EINVAL, "%s is not the member %s", url, name);
}

static void add_members(struct conversion *conversion, const struct etcd_members_response *response,
                        const char *name)
{
    struct settings *settings = conversion->settings;
    struct buffer all = {0}, own = {0};
    for (size_t i = 0; i < response->members_count; i++) {
        const struct etcd_member *member = &response->members[i];
        unsigned long long id = member->ID;
        if (!member->name.length) {
            settings_to_do(settings, "seeds",
                           "member %llx has never started and is left out; remove it from etcd",
                           id);
            continue;
        }
        if (member->isLearner)
            settings_to_do(settings, "seeds", "member %llx is a learner, but its node will vote",
                           id);
        if (!bytes_compare(member->name, bytes_of_text(name)))
            append_urls(&own, (struct bytes){0}, member->peerURLs, member->peerURLs_count);
        append_urls(&all, member->name, member->peerURLs, member->peerURLs_count);
        append_urls(&conversion->client_urls, member->name, member->clientURLs,
                    member->clientURLs_count);
    }
    buffer_append(&conversion->client_urls, "", 1);
    set_list(settings, "initial-cluster", &all);
    set_list(settings, "initial-advertise-peer-urls", &own);
}

static int ask(struct conversion *conversion, const char *url, bool is_peer_url,
               const struct etcd_credentials *credentials, struct error *error)
{
    const char *name = settings_take(conversion->settings, "name", "default");
    struct etcd_client *client = etcd_client_new(url, credentials);
    struct etcd_members_response response = {0};
    int code = is_peer_url ? etcd_read_peers(client, &response, error)
                           : etcd_call(client, ETCD_MEMBER_LIST, NULL, &response, error);
    if (!code)
        code = check_members(&response, name, url, error);
    if (!code)
        add_members(conversion, &response, name);
    etcd_client_free(client);
    return code;
}

/* Appends the URLs of a setting at which this process can reach the member. */
static void add_endpoints(const char *list, bool shares_network, struct buffer *into)
{
    char url[LIMIT_URL_BYTES_MAX], text[LIMIT_ADDRESS_BYTES_MAX];
    for (; list && *list; list += strcspn(list, ", "), list += strspn(list, ", ")) {
        struct config_address address;
        (void)snprintf(url, sizeof(url), "%.*s", (int)strcspn(list, ", "), list);
        if (url_parse(url, &address, NULL))
            continue;
        if (config_is_wildcard(address.host))
            (void)snprintf(address.host, sizeof(address.host), "127.0.0.1");
        config_address_format(&address, text, sizeof(text));
        if (shares_network || !config_is_loopback(address.host))
            buffer_printf(into, "%s://%s,", url_is_https(url) ? "https" : "http", text);
    }
}

/* Without the operator's certificate, the member's two are tried: either may be unfit for a client. */
static int ask_any(struct conversion *conversion, char *urls, const struct etcd_credentials *given,
                   struct error *error)
{
    static const char *const pairs[][2] = {{"cert-file", "key-file"},
                                           {"peer-cert-file", "peer-key-file"}};
    struct settings *settings = conversion->settings;
    struct etcd_credentials credentials = *given;
    if (!credentials.cacert)
        credentials.cacert = settings_get(settings, "trusted-ca-file");
    if (!credentials.cacert)
        credentials.cacert = settings_get(settings, "peer-trusted-ca-file");
    for (const char *url; (url = strsep(&urls, ","));)
        for (size_t i = 0; *url && i < (given->cert ? 1 : 2); i++) {
            if (!given->cert) {
                credentials.cert = settings_get(settings, pairs[i][0]);
                credentials.key = settings_get(settings, pairs[i][1]);
            }
            if ((!i || credentials.cert) &&
                !ask(conversion, url, false, &credentials, error->text[0] ? NULL : error))
                return 0;
        }
    return error->text[0]
               ? -EIO
               : error_set(error, -EINVAL, "it has no client URL that this machine can reach");
}

/* A learner lists the members only for its peers. */
static bool ask_as_peer(struct conversion *conversion, bool shares_network)
{
    struct settings *settings = conversion->settings;
    struct etcd_credentials credentials = {.cacert = settings_get(settings, "peer-trusted-ca-file"),
                                           .cert = settings_get(settings, "peer-cert-file"),
                                           .key = settings_get(settings, "peer-key-file")};
    struct buffer urls = {0};
    bool has_members = false;
    add_endpoints(settings_get(settings, "initial-advertise-peer-urls"), shares_network, &urls);
    if (shares_network)
        add_endpoints(settings_get(settings, "listen-peer-urls"), true, &urls);
    buffer_append(&urls, "", 1);
    for (char *rest = (char *)urls.bytes, *url; !has_members && (url = strsep(&rest, ","));)
        has_members = *url && !ask(conversion, url, true, &credentials, NULL);
    buffer_free(&urls);
    return has_members;
}

int membership_read(struct conversion *conversion, int pid, const char *endpoints,
                    struct etcd_credentials *credentials)
{
    struct settings *settings = conversion->settings;
    struct buffer urls = {0};
    struct error reason = {""};
    bool shares_network = running_shares_network(pid);
    if (!shares_network)
        settings_to_do(
            settings, "etcd_addr, raft_addr, http_addr",
            "etcd has a network of its own; check that these addresses fit where the node runs");
    if (!endpoints && shares_network)
        add_endpoints(settings_take(settings, "listen-client-urls", "http://localhost:2379"), true,
                      &urls);
    if (!endpoints)
        add_endpoints(settings_get(settings, "advertise-client-urls"), shares_network, &urls);
    buffer_printf(&urls, "%s%c", endpoints ? endpoints : "", 0);
    int code = etcd_credentials_complete(credentials, &conversion->error);
    if (!code && ask_any(conversion, (char *)urls.bytes, credentials, &reason) &&
        !ask_as_peer(conversion, shares_network))
        code = error_set(&conversion->error, -EIO,
                         "cannot get the members from process %d: %s (see --endpoints, --cacert, "
                         "--cert, --key and --user)",
                         pid, reason.text);
    buffer_free(&urls);
    return code;
}
