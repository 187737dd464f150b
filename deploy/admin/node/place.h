/* Where a node will run, for commands that check this before its start. */
#pragma once

#include "common/config/config.h"

#define PLACE_PORTS_MAX 3u

struct place_port {
    const char *key; /* "http_addr" */
    const struct config_address *address;
    char text[LIMIT_ADDRESS_BYTES_MAX];
    int code; /* 0: it is free; otherwise a negative errno */
};

/* Changes into the directory in which the missing data directory will be created. */
int place_enter_parent(const char *data_dir, struct error *error);
/* Tries to listen on each address of the node. Returns their number. */
unsigned place_try_ports(const struct config *config, struct place_port ret[PLACE_PORTS_MAX]);
