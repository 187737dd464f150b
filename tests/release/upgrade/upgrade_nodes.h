/* For the upgrade tests: nodes whose programs come from this release or the previous one, and
 * requests that use all kinds of commands.
 *
 * previous_release.sh builds the previous release and sets $CONURE_PREVIOUS to its folder. */
#pragma once

#include "tests/support/harness/cluster.h"

#define NODES 3u
#define WRITER_PAUSE_MS 10u
#define SERVES_MS_MAX 5000u /* after a node or a daemon was replaced */
#define DAEMONS 4u
#define PROGRAMS (DAEMONS + 1)
#define COMBINATIONS (1u << DAEMONS)
#define PUT_E "{\"key\":\"ZQ==\",\"value\":\"MQ==\"}"
#define GET_E "{\"key\":\"ZQ==\"}"

extern const char *const programs[PROGRAMS]; /* the launcher, then the daemons */
extern const struct cluster_options options;

/* A release is the folder with its programs. */
const char *this_release(void);
const char *previous_release(void);
const char *name_of(const char *release);

/* Like a package: a process that is running keeps the old file. */
void install(const struct node *node, const char *program, const char *release);
void install_all(const struct node *node, const char *release);

/* The node gets programs of its own. It must not run yet. */
void install_first(struct node *node, const char *release);

void replace_node(struct cluster *cluster, unsigned node, const char *release);
void make_leader(struct cluster *cluster, unsigned node);

/* Returns the status. A response with 200 must contain the text. Keys and values are in base64. */
int etcd_call(const struct node *node, const char *method, const char *body, const char *text);

/* Replaces %u. The result is valid until the third call after this one. */
const char *numbered(const char *text, unsigned number);

/* Every node leads once, and receives each of the requests. */
void use(struct cluster *cluster);
