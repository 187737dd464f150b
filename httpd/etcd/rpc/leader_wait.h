/* Without a leader, etcd lets a call wait, and serves it if one appears in time. raftd holds a request only
 * for an election, so a call that it has refused is served again from the beginning. Such a call has done
 * nothing, so it can still be sent away (send_away.h). */
#pragma once

#include "httpd/backend/front_state.h"

/* Whether the request is better off at another node. Otherwise it can be served as soon as this one reaches a
 * leader, and gets a response in any case. */
bool leader_wait_is_useless(const struct request *request);
/* Whether it stays although the node sends its clients away. */
bool leader_wait_keeps(const struct request *request);
/* A gRPC client that was sent away may have no other endpoint. Its calls wait for the new connection, so that is
 * not completed until the leader is back, or they would have timed out in etcd. Returns this time, or 0. */
uint64_t leader_wait_greeting_ms(const struct front *front);
/* Instead of failing a call with UNAVAILABLE. `hint` is that of raftd's refusal, or NULL. false: it may not wait,
 * so the caller must answer it. */
bool leader_wait_try(struct request *request, const struct leader_hint *hint);
/* Whether the client has the metadata `hasleader`, and the node sends its clients away because it has no leader.
 * Client libraries resume a stream that is sent away without telling the application, which would never learn
 * of the partition if it has no other endpoint. So such a stream ends with "no leader" instead, as in etcd. */
bool leader_wait_reports_partition(const struct request *request);
/* Whether the client has that metadata, and the node has had no leader for some time. */
bool leader_wait_is_declined(const struct request *request);
