/* Turns the settings of etcd into those of ConureDB. The node is never more open than the member was,
 * unless the "To do" list says so. */
#pragma once

#include "common/buffer.h"
#include "deploy/admin/migration/from_etcd/settings.h"

/* Zero-initialised except for the first three members. */
struct conversion {
    struct settings *settings;
    bool is_running;           /* the values are literal, and initial-cluster has today's members */
    struct buffer client_urls; /* of these members, in the same form, with a NUL */
    struct buffer yaml;
    struct buffer dropped; /* comments: settings that are not needed */
    struct error error;    /* the first one; empty: none */
};

/* Where the operator puts the files that a node needs. */
#define CONVERT_FOLDER "/etc/conuredb/"

void convert_all(struct conversion *conversion);
