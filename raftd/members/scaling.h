/* Makes the members follow members_file, which may reach the nodes minutes apart.
 *
 * The file is read every SCALING_PERIOD_MS. A list is in force once it was read twice in a row; otherwise
 * the node has none. It has three effects:
 *
 *   - The leader adds only nodes that it lists (changes.h).
 *   - While a member is not listed, the leader asks all members for their lists (MEMBER_LIST), and
 *     removal.h decides from the answers.
 *   - A listed node that was removed asks its seeds to add it again (seeds.h). */
#pragma once

#include "common/config/members_file.h"
#include "raftd/members/changes.h"
#include "raftd/members/seeds.h"

#define SCALING_PERIOD_MS 250u

struct scaling;

struct scaling_options {
    struct loop *loop;
    const struct config *config;
    struct member_list *list; /* kept up to date here */
    struct consensus *consensus;
    struct peers *peers;
    struct changes *changes;
    struct seeds *seeds;
};

/* Returns NULL if the configuration has no members_file. */
struct scaling *scaling_new(const struct scaling_options *options);
/* Accepts NULL. */
void scaling_free(struct scaling *scaling);
/* Answers MEMBER_LIST, also on a node without the file. */
void scaling_answer(const struct member_list *list, const struct bus_route *route);
