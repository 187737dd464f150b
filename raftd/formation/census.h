/* What a node without a cluster has learned about other nodes since it started: which are empty, and
 * which have the data of a cluster. With bootstrap_quorum: all, the seeds do not suffice for the
 * decision, because the members that are not seeds may be the only ones that still have data.
 *
 *   - A seed reports both in GET /status.
 *   - A member keeps dialing the addresses of the other members, so it greets the empty node there.
 *   - An empty node that is not a seed sends POST /join to the seeds. The same request from an operator
 *     proves nothing, so httpd does not pass it on.
 *
 * The latest information about a node counts. It does not expire: silence is no sign that data is lost. */
#pragma once

#include "common/config/members_file.h"

#include <stdbool.h>
#include <stdint.h>

/* All seeds, and all ids of members_file. A further node replaces one that is empty and not listed. */
#define CENSUS_NODES_MAX (LIMIT_SEEDS_MAX + MEMBERS_FILE_IDS_MAX)

struct census {
    const struct member_list *listed; /* in members_file */
    uint32_t count;
    struct census_node {
        char id[LIMIT_NODE_ID_BYTES_MAX + 1];
        bool has_data;
    } nodes[CENSUS_NODES_MAX];
};

void census_note(struct census *census, const char *node_id, bool has_data);
/* The id of a node with data, or NULL. */
const char *census_find_data(const struct census *census);
/* Counts the listed nodes of which nothing is known, and copies the id of the last one. */
uint32_t census_count_unknown(const struct census *census,
                              char ret_id[LIMIT_NODE_ID_BYTES_MAX + 1]);
