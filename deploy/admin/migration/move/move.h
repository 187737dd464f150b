/* `conure-launch restore --follow`: copies a running etcd, and takes over from it (README.md). */
#pragma once

#include "common/config/config.h"
#include "deploy/admin/migration/etcd/client.h"

/* The values of the flags; NULL: not given. */
struct move_options {
    const char *endpoints, *standby, *stop, *start, *is_dry_run, *is_confirmed, *is_undo;
    struct etcd_credentials credentials;
};

/* Returns the exit code. */
int move_run(const struct config *config, const struct move_options *options);
