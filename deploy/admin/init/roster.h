/* The nodes, clients and options of a cluster. They come from the command line, and later from
 * ROSTER_PATH, which has the same arguments, one in each line. */
#pragma once

#include "common/buffer.h"
#include "common/config/config.h"
#include "deploy/admin/init/init_limits.h"

#define ROSTER_PATH "admin/cluster.txt"
#define ROSTER_TOKEN_ID "initial" /* of the first token */

enum roster_port { ROSTER_HTTP, ROSTER_RAFT, ROSTER_ETCD, ROSTER_PORTS };

/* A node or a client. Its folder has its name. */
struct roster_entry {
    char name[LIMIT_NODE_ID_BYTES_MAX + 1];
    char host[LIMIT_HOST_BYTES_MAX]; /* without brackets; empty: a client */
    uint16_t ports[ROSTER_PORTS];
    bool is_limited; /* a client with the rights of the token of its name */
    bool is_moved;   /* this command has changed its host or a port */
    bool is_new;     /* this command has added or replaced it */
};

struct roster {
    struct roster_entry entries[INIT_ENTRIES_MAX];
    unsigned count;
    char names[LIMIT_HTTP_HOSTS_MAX][LIMIT_HOST_BYTES_MAX]; /* in the certificate of each node */
    unsigned names_count;
    struct roster_entry balancer; /* the only seed and server, unless its host is empty */
    unsigned replaced_count;      /* the nodes that this command has replaced */
    bool has_etcd, has_mtls;
};

/* All functions that return an int return -EINVAL with a line for wrong input. */

/* `text` is NAME=HOST[:HTTP[:RAFT[:ETCD]]]. */
int roster_add_node(struct roster *roster, const char *text, struct error *error);
/* The same, but the host and the ports default to those that the node has. */
int roster_replace_node(struct roster *roster, const char *text, struct error *error);
int roster_add_client(struct roster *roster, const char *name, struct error *error);
int roster_add_limited(struct roster *roster, const char *name, struct error *error);
int roster_add_name(struct roster *roster, const char *host, struct error *error);
/* `text` is HOST[:PORT]. */
int roster_set_balancer(struct roster *roster, const char *text, struct error *error);
int roster_remove(struct roster *roster, const char *name, struct error *error);
/* Checks that the nodes can form a cluster. */
int roster_check(const struct roster *roster, struct error *error);

unsigned roster_count_nodes(const struct roster *roster);
/* Whether this command has replaced all nodes, so that only a backup has the data of the cluster.
 * Not if there is just one: it is also replaced to correct its address before the first start. */
bool roster_awaits_restore(const struct roster *roster);
/* Whether the nodes need etcd_trust_client_ca: only limited clients have tokens. */
bool roster_needs_trust(const struct roster *roster);
void roster_append_address(struct buffer *into, const char *host, uint16_t port);

int roster_read(struct roster *roster, struct error *error);
void roster_format(const struct roster *roster, struct buffer *into);
