/* Finds out whether addresses accept TCP connections. Only a refusal proves that nothing listens: a
 * silent server may still have other clients. Names are resolved only once, so a probe does not wait for DNS. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <stdbool.h>

struct ports {
    struct buffer list;
    int wait_ms;   /* for each connection */
    int last_code; /* of the last address that ports_add has tried */
};

/* Adds the addresses of the URL that accept a connection. Fails if there is none, with
 * -ECONNREFUSED only if all of them refuse. */
int ports_add(struct ports *ports, const char *url, struct error *error);
/* Whether one of them has this port number. */
bool ports_include(const struct ports *ports, unsigned number);

/* Tries all addresses at once. Fails with -ETIMEDOUT if one neither accepts nor refuses, and otherwise
 * with -EISCONN if one accepts. `ret_all_accept` may be NULL, and is set in any case. */
int ports_probe(const struct ports *ports, bool *ret_all_accept, struct error *error);

/* Tries one HOST:PORT, and returns as ports_add. *ret_last is the `last_code` of that attempt. */
int ports_try(const char *address, int wait_ms, int *ret_last);
