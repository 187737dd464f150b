#include "deploy/admin/init/roster.h"

#include "common/config/value.h"
#include "common/text.h"
#include "common/text_file.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define HOST_LETTERS "abcdefghijklmnopqrstuvwxyz0123456789-_."

static constexpr uint16_t DEFAULT_HTTP_PORT = 8081;

/* ---- hosts ---- */

static int family_of(const char *host)
{
    return strchr(host, ':') ? AF_INET6 : AF_INET;
}

/* A name does not end with a number: 10.0.0.256 and 10.0.1 are mistyped addresses. */
static bool is_host_name(const char *host)
{
    const char *dot = strrchr(host, '.'), *last = dot ? dot + 1 : host;
    return !host[strspn(host, HOST_LETTERS)] && isalnum((unsigned char)host[0]) &&
           !strstr(host, "..") && last[strspn(last, "0123456789")];
}

/* Normalises the spelling, so that equal hosts are equal strings. */
static bool parse_host(const char *text, size_t length, char into[LIMIT_HOST_BYTES_MAX])
{
    struct in6_addr address;
    if (length > 2 && text[0] == '[' && text[length - 1] == ']')
        text++, length -= 2;
    if (length >= LIMIT_HOST_BYTES_MAX)
        return false;
    for (size_t i = 0; i < length; i++)
        into[i] = (char)tolower((unsigned char)text[i]);
    into[length] = '\0';
    if (inet_pton(family_of(into), into, &address) != 1)
        return is_host_name(into);
    (void)inet_ntop(family_of(into), &address, into, LIMIT_HOST_BYTES_MAX);
    return !config_is_wildcard(into);
}

static bool parse_place(const char *text, struct roster_entry *node)
{
    size_t length = text[0] == '[' ? strcspn(text, "]") : strcspn(text, ":");
    length += text[length] == ']';
    if (config_is_ip_address(text))
        length = strlen(text);
    if (!parse_host(text, length, node->host))
        return false;
    text += length;
    for (unsigned i = 0; i < ROSTER_PORTS && text[0] == ':'; i++, text += length) {
        uint64_t port;
        length = strcspn(++text, ":");
        if (!text_read_number(text, length, &port) || !port || port > UINT16_MAX)
            return false;
        node->ports[i] = (uint16_t)port;
    }
    return !text[0];
}

void roster_append_address(struct buffer *into, const char *host, uint16_t port)
{
    buffer_printf(into, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
}

/* ---- changes ---- */

static struct roster_entry *find(struct roster *roster, const char *name, size_t length)
{
    for (struct roster_entry *each = roster->entries; each < roster->entries + roster->count;
         each++)
        if (strlen(each->name) == length && !strncmp(each->name, name, length))
            return each;
    return NULL;
}

static int fail_unknown(const struct roster *roster, const char *what, const char *text,
                        struct error *error)
{
    struct buffer names = {0};
    for (unsigned i = 0; i < roster->count; i++)
        buffer_printf(&names, " %s", roster->entries[i].name);
    (void)error_set(error, -EINVAL, "there is no %s \"%.*s\": " ROSTER_PATH " has%.*s", what,
                    (int)strcspn(text, "="), text, (int)names.length, (const char *)names.bytes);
    buffer_free(&names);
    return -EINVAL;
}

static int add(struct roster *roster, const char *text, size_t length, struct error *error)
{
    struct roster_entry entry = {.ports = {DEFAULT_HTTP_PORT, 7001, 2379}, .is_new = true};
    char name[sizeof(entry.name) + 1];
    snprintf(name, sizeof(name), "%.*s", (int)length, text);
    if (config_parse_node_id(name, entry.name, NULL) || !isalnum((unsigned char)name[0]))
        return error_set(error, -EINVAL,
                         "invalid name \"%s\": use 1 to %u letters, digits, '.', '_' or '-', "
                         "and begin with a letter or digit",
                         name, LIMIT_NODE_ID_BYTES_MAX);
    if (!strcmp(name, "admin") || !strcmp(name, "old"))
        return error_set(error, -EINVAL, "init needs the folder %s itself: use another name", name);
    const struct roster_entry *other = find(roster, text, length);
    if (other)
        return error_set(error, -EINVAL, "the name %s is taken: use another one%s", name,
                         other->is_new || !other->host[0] ? "" : ", or --replace");
    if (roster->count == INIT_ENTRIES_MAX)
        return error_set(error, -EINVAL, "at most %u nodes and clients are allowed",
                         INIT_ENTRIES_MAX);
    roster->entries[roster->count++] = entry;
    return 0;
}

static int set_place(struct roster_entry *node, const char *text, struct error *error)
{
    if (parse_place(text, node))
        return 0;
    return error_set(error, -EINVAL,
                     "%s: invalid host \"%.300s\": use the name or address that other machines "
                     "connect to, and optionally ports: db1.example.com, 10.0.0.1, "
                     "[fd00::1]:8081:7001",
                     node->name, text);
}

int roster_add_node(struct roster *roster, const char *text, struct error *error)
{
    const char *equals = strchr(text, '=');
    if (!equals)
        return error_set(error, -EINVAL,
                         "invalid node \"%.300s\": use NAME=HOST, such as node1=10.0.0.1", text);
    int code = add(roster, text, (size_t)(equals - text), error);
    return code ? code : set_place(&roster->entries[roster->count - 1], equals + 1, error);
}

int roster_replace_node(struct roster *roster, const char *text, struct error *error)
{
    size_t length = strcspn(text, "=");
    struct roster_entry *node = find(roster, text, length);
    if (!node || !node->host[0])
        return fail_unknown(roster, "node", text, error);
    if (node->is_new)
        return error_set(error, -EINVAL, "%s is given twice", node->name);
    roster->replaced_count++;
    node->is_new = true;
    struct roster_entry before = *node;
    int code = text[length] ? set_place(node, text + length + 1, error) : 0;
    node->is_moved = strcmp(node->host, before.host) != 0 ||
                     memcmp(node->ports, before.ports, sizeof(node->ports)) != 0;
    return code;
}

int roster_add_client(struct roster *roster, const char *name, struct error *error)
{
    roster->has_etcd = roster->has_mtls = true;
    return add(roster, name, strlen(name), error);
}

int roster_add_limited(struct roster *roster, const char *name, struct error *error)
{
    if (!strcmp(name, ROSTER_TOKEN_ID))
        return error_set(error, -EINVAL, "the token %s has all permissions: use another name",
                         name);
    int code = add(roster, name, strlen(name), error);
    if (!code)
        roster->has_mtls = roster->entries[roster->count - 1].is_limited = true;
    return code;
}

bool roster_awaits_restore(const struct roster *roster)
{
    return roster->replaced_count > 1 && roster->replaced_count == roster_count_nodes(roster);
}

bool roster_needs_trust(const struct roster *roster)
{
    for (unsigned i = 0; i < roster->count; i++)
        if (!roster->entries[i].host[0] && !roster->entries[i].is_limited)
            return true;
    return false;
}

int roster_add_name(struct roster *roster, const char *host, struct error *error)
{
    char name[LIMIT_HOST_BYTES_MAX];
    if (!parse_host(host, strlen(host), name))
        return error_set(error, -EINVAL,
                         "--name: invalid value \"%.300s\": use one host name or address, "
                         "without a port",
                         host);
    for (unsigned i = 0; i < roster->names_count; i++)
        if (!strcmp(roster->names[i], name))
            return 0;
    if (roster->names_count == LIMIT_HTTP_HOSTS_MAX)
        return error_set(error, -EINVAL, "--name: at most %u are allowed", LIMIT_HTTP_HOSTS_MAX);
    strcpy(roster->names[roster->names_count++], name);
    return 0;
}

int roster_set_balancer(struct roster *roster, const char *text, struct error *error)
{
    struct roster_entry *balancer = &roster->balancer;
    if (balancer->host[0])
        return error_set(error, -EINVAL, "--balancer is given twice");
    balancer->ports[ROSTER_HTTP] = DEFAULT_HTTP_PORT;
    if (!parse_place(text, balancer) || balancer->ports[ROSTER_RAFT])
        return error_set(error, -EINVAL,
                         "--balancer: invalid value \"%.300s\": use HOST or HOST:PORT, such as "
                         "10.0.0.5:8081",
                         text);
    return roster_add_name(roster, balancer->host, error);
}

int roster_remove(struct roster *roster, const char *name, struct error *error)
{
    struct roster_entry *entry = find(roster, name, strcspn(name, "="));
    if (!entry)
        return fail_unknown(roster, "node or client", name, error);
    memmove(entry, entry + 1, (size_t)(roster->entries + --roster->count - entry) * sizeof(*entry));
    return 0;
}

/* ---- checks ---- */

unsigned roster_count_nodes(const struct roster *roster)
{
    unsigned count = 0;
    for (unsigned i = 0; i < roster->count; i++)
        count += roster->entries[i].host[0] != '\0';
    return count;
}

static bool is_localhost(const char *name, const char *address)
{
    return !strcmp(name, "localhost") && (!strcmp(address, "127.0.0.1") || !strcmp(address, "::1"));
}

/* `a` and `b` may be the same node. */
static int check_pair(const struct roster_entry *a, const struct roster_entry *b, unsigned ports,
                      struct error *error)
{
    if (config_is_loopback(a->host) != config_is_loopback(b->host))
        return error_set(error, -EINVAL,
                         "%s (%s) and %s (%s) cannot reach each other: use loopback addresses for "
                         "all nodes or for none",
                         a->name, a->host, b->name, b->host);
    if (strcmp(a->host, b->host) != 0 && !is_localhost(a->host, b->host) &&
        !is_localhost(b->host, a->host))
        return 0;
    for (unsigned i = 0; i < ports; i++)
        for (unsigned k = 0; k < ports; k++)
            if (a->ports[i] == b->ports[k] && (a != b || i != k))
                return error_set(error, -EINVAL,
                                 "%s%s%s would use port %u of %s twice: choose ports with "
                                 "%s=HOST:HTTP_PORT:RAFT_PORT%s",
                                 a->name, a == b ? "" : " and ", a == b ? "" : b->name, a->ports[i],
                                 a->host, b->name, ports > ROSTER_ETCD ? ":ETCD_PORT" : "");
    return 0;
}

int roster_check(const struct roster *roster, struct error *error)
{
    const struct roster_entry *end = roster->entries + roster->count;
    unsigned nodes = roster_count_nodes(roster);
    int code = 0;
    if ((!nodes && !roster->balancer.host[0]) || nodes > LIMIT_SEEDS_MAX)
        return error_set(error, -EINVAL, "a cluster has 1 to %u nodes, each given as NAME=HOST",
                         LIMIT_SEEDS_MAX);
    for (const struct roster_entry *a = roster->entries; a < end; a++)
        for (const struct roster_entry *b = a; b < end && !code; b++)
            if (a->host[0] && b->host[0])
                code = check_pair(a, b, roster->has_etcd ? ROSTER_PORTS : ROSTER_ETCD, error);
    return code;
}

/* ---- the file ---- */

static int read_line(struct roster *roster, char *line, struct error *error)
{
    size_t length = strlen(line);
    while (length && isspace((unsigned char)line[length - 1]))
        line[--length] = '\0';
    line += strspn(line, " \t");
    if (!strncmp(line, "--client=", 9))
        return roster_add_client(roster, line + 9, error);
    if (!strncmp(line, "--limited-client=", 17))
        return roster_add_limited(roster, line + 17, error);
    if (!strncmp(line, "--name=", 7))
        return roster_add_name(roster, line + 7, error);
    if (!strncmp(line, "--balancer=", 11))
        return roster_set_balancer(roster, line + 11, error);
    if (!strcmp(line, "--etcd"))
        roster->has_etcd = true;
    else if (!strcmp(line, "--mtls"))
        roster->has_mtls = true;
    else if (line[0] && line[0] != '#')
        return roster_add_node(roster, line, error);
    return 0;
}

int roster_read(struct roster *roster, struct error *error)
{
    struct error reason = {""};
    struct buffer line = {0};
    struct text_file text = {.file = fopen(ROSTER_PATH, "re")};
    if (!text.file)
        return error_set_errno(error, -errno, "cannot read " ROSTER_PATH);
    int code = text_file_begin(&text, &reason);
    while (!code && text_file_peek(&text) != EOF) {
        text_file_take_line(&text, SIZE_MAX, &line);
        buffer_append(&line, "", 1);
        code = read_line(roster, (char *)line.bytes, &reason);
    }
    if (!code && ferror(text.file))
        code = error_set_errno(&reason, -errno, "cannot read it");
    buffer_free(&line);
    (void)fclose(text.file);
    for (unsigned i = 0; i < roster->count; i++)
        roster->entries[i].is_new = false;
    return code ? error_set(error, code, ROSTER_PATH ":%zu: %s", (size_t)MAX(text.line, 1),
                            reason.text)
                : 0;
}

void roster_format(const struct roster *roster, struct buffer *into)
{
    buffer_printf(
        into, "# The cluster, for later runs of conure-launch init, which rewrite this file.\n%s%s",
        roster->has_etcd ? "--etcd\n" : "", roster->has_mtls ? "--mtls\n" : "");
    for (unsigned i = 0; i < roster->names_count; i++)
        buffer_printf(into, "--name=%s\n", roster->names[i]);
    if (roster->balancer.host[0]) {
        buffer_printf(into, "--balancer=");
        roster_append_address(into, roster->balancer.host, roster->balancer.ports[ROSTER_HTTP]);
        buffer_printf(into, "\n");
    }
    for (unsigned i = 0; i < roster->count; i++) {
        const struct roster_entry *entry = &roster->entries[i];
        if (!entry->host[0]) {
            buffer_printf(into, "--%sclient=%s\n", entry->is_limited ? "limited-" : "",
                          entry->name);
            continue;
        }
        buffer_printf(into, "%s=", entry->name);
        roster_append_address(into, entry->host, entry->ports[ROSTER_HTTP]);
        buffer_printf(into, ":%u:%u\n", entry->ports[ROSTER_RAFT], entry->ports[ROSTER_ETCD]);
    }
}
