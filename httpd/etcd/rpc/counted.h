/* Writes of etcd's clients, who need the create revision and the version of each key. storaged counts them
 * after the command COUNT_VERSIONS, which the leader accepts as soon as all members can apply it.
 *
 * The first write lets etcdd send this command, and waits for its result. It is not sent earlier, because
 * a new node that has stored anything can no longer join another cluster. */
#pragma once

#include "httpd/backend/front_state.h"

struct counted;

struct counted *counted_new(struct front *front);
void counted_free(struct counted *counted);
/* As writes_add. */
void counted_add(struct request *request);
