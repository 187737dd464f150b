#include "deploy/admin/init/folders.h"

#include "common/config/cluster_key.h"
#include "common/config/token_text.h"
#include "common/config/value.h"
#include "common/file.h"
#include "deploy/admin/init/merge.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CLUSTER_KEYS " node_id seeds etcd_trust_client_ca "

const struct roster_entry folders_admin = {.name = "admin"};

static void add(struct folders *folders, const char *folder, const char *name,
                const struct buffer *text)
{
    batch_add(&folders->batch, folder, name, text->bytes, text->length);
}

/* ---- secrets ---- */

void folders_create_secrets(struct folders *folders)
{
    char key[CLUSTER_KEY_LINE_BYTES], secret[TOKEN_SECRET_BYTES + 1];
    cluster_key_generate(key);
    token_text_make_secret(secret);
    buffer_printf(&folders->key, "%s", key);
    buffer_printf(&folders->token, TOKEN_TEXT_PREFIX ROSTER_TOKEN_ID "_%s\n", secret);
    add(folders, "admin", "cluster.key", &folders->key);
    add(folders, "admin", "admin.token", &folders->token);
}

static int read_whole(const char *path, struct buffer *into, struct error *error)
{
    int code = file_read_whole("init.read", path, buffer_reserve(into, CLUSTER_KEY_FILE_BYTES_MAX),
                               CLUSTER_KEY_FILE_BYTES_MAX, &into->length);
    return code ? error_set_errno(error, code, "cannot read %s", path) : 0;
}

/* An operator edits both files to rotate them, so they are checked as a node would. */
void folders_read_secrets(struct folders *folders)
{
    struct cluster_keys keys;
    struct error *error = folders->batch.error;
    int code = read_whole("admin/cluster.key", &folders->key, error);
    if (!code)
        code = read_whole("admin/admin.token", &folders->token, error);
    if (!code && !(code = cluster_keys_open(&keys, "admin/cluster.key", error)))
        cluster_keys_close(&keys);
    folders->batch.code = code ? code : token_text_check("admin/admin.token", error);
}

/* ---- certificates ---- */

void folders_add_authority_key(struct folders *folders)
{
    add(folders, "admin", "ca.key", &folders->authority.own.key_pem);
}

void folders_add_bundle(struct folders *folders, const struct roster_entry *entry)
{
    struct buffer bundle = {0};
    authority_append_bundle(&folders->authority, &bundle);
    add(folders, entry->name, entry->host[0] ? "tls/ca.pem" : "ca.pem", &bundle);
    buffer_free(&bundle);
}

void folders_add_certificate(struct folders *folders, const struct roster_entry *entry)
{
    static const char *const local[] = {"localhost", "127.0.0.1", "::1"};
    const char *hosts[LIMIT_HTTP_HOSTS_MAX + 5] = {entry->host};
    unsigned count = 1;
    bool is_node = entry->host[0];
    struct identity identity = {0};
    for (unsigned i = 0; i < folders->roster.names_count + 3; i++) {
        const char *host = i < 3 ? local[i] : folders->roster.names[i - 3];
        if (strcmp(host, entry->host) != 0)
            hosts[count++] = host;
    }
    struct subject subject = {entry->name, is_node ? hosts : NULL, folders->expires,
                              entry->is_limited};
    if (!folders->batch.code)
        folders->batch.code =
            authority_issue(&folders->authority, &subject, &identity, folders->batch.error);
    add(folders, entry->name, is_node ? "tls/node.pem" : "client.pem", &identity.certificate_pem);
    add(folders, entry->name, is_node ? "tls/node.key" : "client.key", &identity.key_pem);
    identity_free(&identity);
}

/* ---- settings ---- */

static void append_urls(const struct roster *roster, const char *key, struct buffer *into)
{
    const char *separator = "";
    bool is_group = roster->balancer.host[0];
    const struct roster_entry *first = is_group ? &roster->balancer : roster->entries;
    buffer_printf(into, "%s: [", key);
    for (auto node = first; node < first + (is_group ? 1 : roster->count); node++) {
        if (!node->host[0])
            continue;
        buffer_printf(into, "%s\"https://", separator);
        roster_append_address(into, node->host, node->ports[ROSTER_HTTP]);
        buffer_printf(into, "\"");
        separator = ", ";
    }
    buffer_printf(into, "]\n");
}

static void append_address(const char *key, const char *host, uint16_t port, struct buffer *into)
{
    buffer_printf(into, "%s: \"", key);
    roster_append_address(into, host, port);
    buffer_printf(into, "\"\n");
}

/* A node with a host name listens on all addresses, because many machines resolve their own name
 * to a loopback address. */
void folders_format_config(const struct roster *roster, const struct roster_entry *node,
                           struct buffer *into)
{
    bool is_local = config_is_loopback(node->host);
    bool is_bound = is_local || config_is_ip_address(node->host);
    const char *clients_host = is_local ? node->host : "";
    buffer_printf(
        into,
        "# conuredb.yaml(5) describes all keys. {config_dir} is the folder of this file.\n"
        "node_id: \"%s\"\n"
        "# /var/lib/conuredb if this file is in /etc/conuredb, otherwise data beside it\n"
        "data_dir: \"{state_dir}\"\n\n",
        node->name);
    append_address("raft_addr", is_bound ? node->host : "", node->ports[ROSTER_RAFT], into);
    if (!is_bound)
        append_address("raft_advertise_addr", node->host, node->ports[ROSTER_RAFT], into);
    append_address("http_addr", clients_host, node->ports[ROSTER_HTTP], into);
    if (roster->has_etcd)
        append_address("etcd_addr", clients_host, node->ports[ROSTER_ETCD], into);
    append_urls(roster, "seeds", into);
    if (roster->balancer.host[0] || roster_awaits_restore(roster))
        buffer_printf(into, "bootstrap: false\n");
    buffer_printf(into, "bootstrap_quorum: all\n\n"
                        "cluster_key_file: \"{config_dir}/secrets/cluster.key\"\n"
                        "initial_token_file: \"{config_dir}/secrets/initial.token\"\n"
                        "tls_cert: \"{config_dir}/tls/node.pem\"\n"
                        "tls_key: \"{config_dir}/tls/node.key\"\n"
                        "tls_ca: \"{config_dir}/tls/ca.pem\"\n");
    if (roster->has_mtls)
        buffer_printf(into, "tls_client_ca: \"{config_dir}/tls/ca.pem\"\n");
    /* The default is written, too, so that advice.c prints it when the last client is removed. */
    if (roster->has_mtls && roster->has_etcd)
        buffer_printf(into, "etcd_trust_client_ca: %s\n",
                      roster_needs_trust(roster) ? "true" : "false");
}

/* `merge` has only the keys. */
static void add_settings(struct folders *folders, const char *folder, const char *name,
                         struct buffer *fresh, struct merge merge)
{
    char path[LIMIT_NODE_ID_BYTES_MAX + sizeof("/conuredb.yaml")];
    struct buffer text = {0};
    snprintf(path, sizeof(path), "%s/%s", folder, name);
    buffer_append(fresh, "", 1);
    merge.path = path;
    merge.fresh = (const char *)fresh->bytes;
    merge.changes = &folders->changes;
    if (!folders->batch.code)
        folders->batch.code = merge_file(&merge, &text, folders->batch.error);
    add(folders, folder, name, &text);
    buffer_free(&text);
}

/* The settings that depend on the whole roster may be from an earlier one. The addresses are right
 * unless the node moves. */
void folders_add_node(struct folders *folders, const struct roster_entry *node)
{
    struct buffer config = {0};
    folders_format_config(&folders->roster, node, &config);
    struct merge keys = {.replaced = CLUSTER_KEYS, .outdated = ""};
    if (node->is_moved)
        keys = (struct merge){.replaced = CLUSTER_KEYS "raft_addr http_addr etcd_addr ",
                              .outdated = " raft_advertise_addr http_advertise_addr "};
    add_settings(folders, node->name, "conuredb.yaml", &config, keys);
    add(folders, node->name, "secrets/cluster.key", &folders->key);
    add(folders, node->name, "secrets/initial.token", &folders->token);
    buffer_free(&config);
}

void folders_add_roster(struct folders *folders)
{
    struct buffer roster = {0}, shell = {0};
    roster_format(&folders->roster, &roster);
    buffer_printf(&shell, "# Settings of conure-repl(1). Paths are relative to this file.\n");
    append_urls(&folders->roster, "server", &shell);
    buffer_printf(&shell, "cacert: ca.pem\ntoken_file: admin.token\n%s",
                  folders->roster.has_mtls ? "cert: client.pem\nkey: client.key\n" : "");
    add(folders, "admin", "cluster.txt", &roster);
    add_settings(folders, "admin", "shell.yaml", &shell,
                 (struct merge){.replaced = " server ", .outdated = ""});
    buffer_free(&roster);
    buffer_free(&shell);
}
