/* Answers a request with the error that a status of raftd or storaged stands for. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"
#include "proto/raft/propose.h"

/* Sets the problem for a PROTO_STATUS other than OK and NOT_LEADER. The problem points into `hint`,
 * which may be NULL. */
void answer_set_problem(const struct front *front, unsigned status, const struct leader_hint *hint,
                        struct problem *problem);
/* For httpd.answer_status: answers with any PROTO_STATUS other than OK. NOT_LEADER is answered
 * according to follower_mode. `hint` may be NULL, or empty if no leader is known. */
void answer_status(struct request *request, unsigned status, const struct leader_hint *hint);

/* The value of a key, or 304 or 412 if the request has a condition. */
void answer_value(struct request *request, const struct reply_value *value);

/* 503: the node cannot serve the request now. `detail` is used if no better reason is known. */
void answer_unavailable(struct request *request, const char *detail);

/* 410: the node has dropped what the request needs from its history. */
void answer_set_gone(struct problem *problem, uint64_t oldest_revision);
void answer_gone(struct request *request, uint64_t oldest_revision);
/* The write would delete more keys than its budget allows. */
void answer_too_many_keys(struct request *request);
/* For a feature of this release, while members may still return to the previous one. */
void answer_set_unfinished_upgrade(struct problem *problem);
