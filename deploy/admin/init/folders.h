/* The content of the folders of the nodes, the clients and the administrator. The functions add
 * files to the batch, which also receives their errors.
 *
 * In the folder of a node, certificates and secrets have separate folders beside the data, as the
 * sandboxes require (deploy/docs/security.md). */
#pragma once

#include "deploy/admin/init/authority.h"
#include "deploy/admin/init/batch.h"
#include "deploy/admin/init/roster.h"

struct folders {
    struct batch batch;
    struct roster roster;
    struct authority authority;
    time_t expires;           /* of new certificates */
    struct buffer key, token; /* the content of their files */
    struct buffer changes;    /* lines about the settings that were changed in existing files */
};

/* The administrator is a client, but not in the roster. */
extern const struct roster_entry folders_admin;

/* Creates the cluster key and the token, or reads them from the administrator's folder. */
void folders_create_secrets(struct folders *folders);
void folders_read_secrets(struct folders *folders);

void folders_add_authority_key(struct folders *folders);
/* Adds the roster, and the settings of the shell. */
void folders_add_roster(struct folders *folders);
void folders_add_bundle(struct folders *folders, const struct roster_entry *entry);
void folders_add_certificate(struct folders *folders, const struct roster_entry *entry);
/* Adds the secrets, and the configuration with what the operator has added to it. */
void folders_add_node(struct folders *folders, const struct roster_entry *node);

/* Appends the lines of conuredb.yaml. */
void folders_format_config(const struct roster *roster, const struct roster_entry *node,
                           struct buffer *into);
