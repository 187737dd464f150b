/* Requests of httpd that wait while there is no leader, or while it may have ended.
 *
 * After the process of a leader has ended, the next one is elected within about 100 ms. Without
 * this module, requests that arrive meanwhile would be refused, and many clients wait for a whole
 * second before they try again. Or they would be sent to the old leader, where they could hang. So
 * a node keeps a request until the leader has answered a PING, which takes one round trip, or until
 * there is another leader. Forwarded reads need no PING, because they are sent again to the next
 * leader (forward_on_role). A leader also keeps commands while it transfers leadership.
 *
 * With follower_mode: forward, requests also wait while the leader cannot be reached. In the other
 * modes, the client may still reach it.
 *
 * No request waits for longer than twice the election timeout, or HELD_MS_MAX. A node that has had
 * no leader for twice the election timeout refuses requests at once. */
#pragma once

#include "common/bus/bus.h"
#include "common/limits.h"

#include <stdbool.h>

#define HELD_POLL_MS 10u /* from one check whether requests still have to wait to the next */
/* Later, httpd would answer that the outcome of the write is unknown. */
#define HELD_MS_MAX (LIMIT_WRITE_MS_MAX - 1000u)
/* All httpds and etcdds together have no more calls in flight. Further ones are not kept. */
#define HELD_COUNT_MAX (2 * LIMIT_FRONTS_MAX * LIMIT_BUS_CALLS_MAX)

struct raftd;
struct held;

struct held *held_new(struct raftd *raftd);
void held_free(struct held *held);
bool held_is_empty(const struct held *held);
/* The leader has changed. */
void held_on_role(struct held *held);
/* Keeps a request that arrived at `arrived_us` if it has to wait. False: it does not have to, or
 * there is no space. */
bool held_keep(struct held *held, const struct bus_request *request, uint64_t arrived_us);
/* Keeps a request that came at `arrived_us` and that another node refused because it is not the
 * leader any more, for at least HELD_POLL_MS. False: it has waited for too long, or there is no
 * space. */
bool held_repeat(struct held *held, const struct bus_request *request, uint64_t arrived_us);
/* Handles the requests that do not have to wait any more. Call at turn end. */
void held_flush(struct held *held);
