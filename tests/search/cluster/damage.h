/* Flips bits in the files of a node, and fails its reads. Damage begins an excuse, for which the caller
 * calls excuse_end_later. */
#pragma once

#include "tests/search/cluster/nodes.h"

/* LOG_LOST_END flips no bit: the last applied entry vanishes with all later ones, and raftd is killed. */
enum log_place { LOG_VERSION, LOG_HEADER, LOG_RECORD, LOG_LAST_WRITE, LOG_LOST_END, LOG_PLACES };

/* Both return false if the node has not joined yet, so that nobody would repair it. */
bool damage_store(struct node *node);
/* Also false if the log has no such place, or nothing on the node shows that its write was complete. */
bool damage_log(struct node *node, enum log_place place);
/* No byte changes. Unless `is_cached`, the map of the store fails, too. */
void read_errors_begin(struct node *node, bool is_cached);
void read_errors_end(struct node *node);
