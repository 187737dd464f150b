/* Turns the settings of etcd into those of ConureDB. The node is never more open than the member was,
 * unless `to_do` says so. */
#pragma once

#include "common/buffer.h"
#include "deploy/admin/from_etcd/settings.h"

/* Zero-initialised except for `settings`. */
struct conversion {
    struct settings *settings;
    struct buffer yaml;
    struct buffer to_do;   /* comments: what the operator must do or check */
    struct buffer dropped; /* comments: settings that are not needed */
    struct error error;    /* the first one; empty: none */
};

void convert_all(struct conversion *conversion);
