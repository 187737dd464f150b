/* The kinds of daemons of a node, in the order in which they start. They stop in reverse order. Those
 * that serve clients start and stop together, and each of them may run several times. */
#pragma once

#include "common/config/config.h"
#include "deploy/launch/plan.h"

#include <stddef.h>

enum { KIND_STORAGED, KIND_RAFTD, KIND_HTTPD, KIND_ETCDD };
#define KINDS_COUNT PLAN_KINDS
#define KINDS_NAMES "storaged, raftd, httpd or etcdd"
struct kind {
    const char *name;          /* "storaged" */
    const char *program;       /* "conure-storaged" */
    uint32_t stop_ms, slow_ms; /* as in struct service_kind */
    enum config_scope scope;   /* of the settings that a restart changes */
    /* Only if it serves clients. */
    const char *protocol;            /* "HTTP"; NULL: it serves none */
    const char *address_key;         /* "http_addr" */
    size_t address_at, processes_at; /* of its address and number of processes in struct config */
    /* While it cannot run, only requests that begin with GET get a response (refuse.h). Then clients
     * of etcd use another node; after an error, they would stay. */
    bool explains_only_gets;
};

extern const struct kind kinds[KINDS_COUNT];

/* Where clients connect to this kind of daemon. NULL: the node has none that serves clients. */
const struct config_address *kinds_address(const struct kind *kind, const struct config *config);
/* By its name or that of its program. NULL: there is none. */
const struct kind *kinds_find(const char *name);
/* How many daemons of this kind the node has. */
unsigned kinds_wanted(const struct kind *kind, const struct config *config);
/* Fails if the configuration demands more front ends than the node's memory allows (common/sizing.h). */
int kinds_check_memory(const struct config *config, struct error *error);
