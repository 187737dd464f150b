/* Sends USERS (proto/commands/user.h) to the front ends, and nothing in a cluster without users and roles. Owner:
 * storaged. */
#pragma once

#include "common/bus/bus.h"
#include "storaged/store/store.h"

struct user_feed;

struct user_feed *user_feed_new(struct store *store);
void user_feed_free(struct user_feed *feed);
/* From now on, this client gets the records, unless it does already. -EBADMSG: they cannot be read. */
int user_feed_add(struct user_feed *feed, const struct bus_route *route);
void user_feed_on_gone(struct user_feed *feed, uint64_t link);
/* The store was replaced by that of another node. All clients must be added again. */
void user_feed_on_installed(struct user_feed *feed);
