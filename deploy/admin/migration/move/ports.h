/* Proves that etcd is gone: each address that accepted connections while its member ran now refuses
 * them. Silence proves nothing, because the member may serve other clients. The peer ports count, too:
 * after SIGTERM, etcd closes its client port at once, but serves open connections for several seconds.
 *
 * Names are resolved only once, so the proof does not wait for DNS. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <stdbool.h>

struct ports {
    struct buffer list;
};

/* Adds the addresses of the URL that accept a connection. Fails if there is none, with
 * -ECONNREFUSED only if all of them refuse. */
int ports_add(struct ports *ports, const char *url, struct error *error);
/* Whether one of them has this port number. */
bool ports_include(const struct ports *ports, unsigned number);

/* Tries all addresses at once. Fails with -ETIMEDOUT if one neither accepts nor refuses, and otherwise
 * with -EISCONN if one accepts. `ret_all_accept` may be NULL, and is set in any case. */
int ports_probe(const struct ports *ports, bool *ret_all_accept, struct error *error);

/* Returns false if the URL has no host or no port. An IPv6 host loses its brackets. */
#define PORTS_HOST_BYTES 256u
bool ports_split_url(const char *url, char ret_host[PORTS_HOST_BYTES], const char **ret_port);
