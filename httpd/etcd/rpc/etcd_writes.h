/* Writes of etcd's clients, who need the create revision and the version of each key. storaged counts them
 * after the command COUNT_VERSIONS.
 *
 * The first write lets etcdd send this command, and waits for its result. It is not sent earlier, because
 * a new node that has stored anything can no longer join another cluster. */
#pragma once

#include "httpd/backend/front_state.h"

struct etcd_writes;

struct etcd_writes *etcd_writes_new(struct front *front);
void etcd_writes_free(struct etcd_writes *writes);
/* As writes_add. */
void etcd_writes_add(struct request *request);
