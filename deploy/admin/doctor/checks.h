/* The checks of the doctor. Each prints at least one finding. */
#pragma once

#include "common/config/config.h"
#include "deploy/admin/base/findings.h"

#define SKIPPED_RELEASE "upgrade.md#a-skipped-release"
#define CRYPTO_POLICY "security.md#peer-encryption"

struct doctor {
    const struct config *config;
    bool is_new;       /* no node was started in the data directory */
    bool is_outside;   /* the node runs, but is not a working member of a cluster */
    bool is_damaged;   /* and waits for a repair */
    bool is_receiving; /* a snapshot */
    bool is_running;   /* the node of this data directory */
    bool lacks_names;  /* the node resolves fewer names than this command */
};

/* Whether no key except data_dir is set. */
bool settings_are_defaults(const struct config *config);

/* In the order in which they run. */
void check_settings(struct doctor *doctor); /* may replace doctor->config */
void check_directory(struct doctor *doctor);
void check_store(struct doctor *doctor);
void check_repairs(struct doctor *doctor);
void check_disk(struct doctor *doctor);
void check_ports(struct doctor *doctor);
void check_machine(struct doctor *doctor);
void check_crypto_policy(struct doctor *doctor); /* prints only a warning or a problem */
void check_names(struct doctor *doctor);
void check_snapshot(struct doctor *doctor); /* prints nothing if none is under way */
void check_node(struct doctor *doctor);
void check_quota(struct doctor *doctor);
void check_scrub(struct doctor *doctor);
void check_backup(struct doctor *doctor);
void check_clients(struct doctor *doctor);
void check_members(struct doctor *doctor);
void check_upgrade(struct doctor *doctor); /* prints nothing if the node does not know the state */
void check_time(struct doctor *doctor);

/* Whether another member says over HTTP that it has a leader. */
bool members_have_leader(const struct config *config);
/* Whether a node whose /readyz gives this reason has no cluster, or only one of its own. */
bool readiness_lacks_data(const char *code);
