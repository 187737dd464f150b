/* members_file: the node ids that should be members, one in each line. Empty lines and those that begin
 * with # are ignored. raftd/members/scaling.h describes its effect. */
#pragma once

#include "common/error.h"
#include "common/limits.h"

#include <stdbool.h>

#define MEMBERS_FILE_IDS_MAX 16u
#define MEMBERS_FILE_BYTES_MAX 8192u

/* The ids are sorted and separated by commas, so equal lists have equal texts. Empty: there is no list. */
struct member_list {
    char ids[MEMBERS_FILE_IDS_MAX * (LIMIT_NODE_ID_BYTES_MAX + 1)];
};

/* Returns 0, or -EINVAL with a text and an empty list. A file without ids is invalid. A half-written one
 * may be valid; raftd/members/removal.h allows for that. */
int members_file_read(const char *path, struct member_list *ret_list, struct error *error);
bool member_list_contains(const struct member_list *list, const char *id);
