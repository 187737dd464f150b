/* Changes of the members and the leader. The leader's raftd checks and makes them (raftd/members/edits.h).
 * As with etcd, only the leader accepts MoveLeader. */
#pragma once

#include "httpd/http/request.h"

void members_serve_add(struct request *request);
void members_serve_update(struct request *request);
void members_serve_promote(struct request *request);
void members_serve_remove(struct request *request);
void members_serve_move_leader(struct request *request);
