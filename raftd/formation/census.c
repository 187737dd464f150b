#include "raftd/formation/census.h"

#include <stdio.h>
#include <string.h>

static uint32_t position_of(const struct census *census, const char *node_id)
{
    uint32_t position = 0;
    while (position < census->count && strcmp(census->nodes[position].id, node_id) != 0)
        position++;
    return position;
}

static uint32_t position_to_replace(const struct census *census)
{
    uint32_t position = 0;
    while (position < census->count &&
           (census->nodes[position].has_data ||
            member_list_contains(census->listed, census->nodes[position].id)))
        position++;
    return position;
}

void census_note(struct census *census, const char *node_id, bool has_data)
{
    uint32_t position = position_of(census, node_id);
    if (position == CENSUS_NODES_MAX)
        position = position_to_replace(census);
    if (position == CENSUS_NODES_MAX)
        return; /* most of them have data, so no cluster is created anyway */
    census->count += position == census->count;
    struct census_node *node = &census->nodes[position];
    (void)snprintf(node->id, sizeof(node->id), "%s", node_id);
    node->has_data = has_data;
}

const char *census_find_data(const struct census *census)
{
    for (uint32_t i = 0; i < census->count; i++)
        if (census->nodes[i].has_data)
            return census->nodes[i].id;
    return NULL;
}

uint32_t census_count_unknown(const struct census *census, char ret_id[LIMIT_NODE_ID_BYTES_MAX + 1])
{
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    uint32_t count = 0;
    for (const char *at = census->listed->ids; *at;) {
        size_t length = strcspn(at, ",");
        (void)snprintf(id, sizeof(id), "%.*s", (int)length, at);
        if (position_of(census, id) == census->count) {
            memcpy(ret_id, id, sizeof(id));
            count++;
        }
        at += length + (at[length] == ',');
    }
    return count;
}
