/* Keeps the newest answer of raftd to the question whether this node may answer for keys
 * (proto/status/availability.h). One call always waits at raftd, so httpd learns of a change immediately.
 * While raftd is not running, its last answer remains valid. */
#pragma once

#include "httpd/backend/daemons/upstreams.h"
#include "httpd/http/problem.h"

/* raftd was connected. */
void availability_watch_on_up(struct front *front);
/* To be called at turn end, before requests are sent to raftd: tells it whether it must forward them
 * to the leader (httpd.forwards). */
void availability_tell_forwarding(struct front *front);
/* Whether this request is a reason for that. Others are forwarded only if they reach raftd meanwhile. */
bool availability_forwards_for(const struct request *request);
/* Whether the node's cluster does not require MESSAGES_VERSION_MIN yet (upgrade.h). */
bool availability_needs_upgrade(const struct front *front);
/* Whether the leader is to be asked for it, for which raftd must forward requests. */
bool availability_may_upgrade(const struct front *front);
/* Why this node cannot serve, or "" if no reason is known. */
const char *availability_reason(const struct front *front);
/* Replaces the text of a problem by that reason, if there is one. */
void availability_explain(const struct front *front, struct problem *problem);
