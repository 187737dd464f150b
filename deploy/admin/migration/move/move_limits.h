/* The limits of a live move, each with its reason and what happens when it is reached. */
#pragma once

#include "common/limits.h"

/* Each member becomes a seed. The checks refuse more. */
#define MOVE_MEMBERS_MAX LIMIT_SEEDS_MAX
/* The given endpoints and the members' client URLs. Further ones are not used. */
#define MOVE_ENDPOINTS_MAX (3 * MOVE_MEMBERS_MAX)

/* The time for one call, after which the next member is tried. It is short while clients wait, and
 * long for work whose duration depends on the size of the data. On a network that is too slow for
 * them, the checks fail before anything has changed; a longer time would prolong the clients' pause. */
#define MOVE_CALL_MS_MAX 5000u
#define MOVE_FENCED_CALL_MS_MAX 2000u
#define MOVE_SLOW_CALL_MS_MAX 20000u
/* The pause before the next member is tried. */
#define MOVE_RETRY_MS 50u
/* A step fails if no member has completed it within this time after its first failure. */
#define MOVE_LOST_MS_MAX 60000u
/* The same for all steps between the fence and --stop together; the fence is then lifted. */
#define MOVE_FENCED_MS_MAX 10000u
/* The same for lifting the fence, which may need an election; the operator must then repeat it. */
#define MOVE_LIFT_MS_MAX 15000u

/* The copy is ready once it makes up its lag within this time. Also the interval of progress lines. */
#define MOVE_TICK_MS 1000u
/* Between two checks of the users and of the copy's limits, which both write to a disk. */
#define MOVE_REVIEW_MS 5000u
/* Before the fence, the copy catches up in rounds until one is this short, or no shorter than the
 * previous one. */
#define MOVE_ROUND_MS 50u

/* A standby shows so often that it lives. One that is silent for the second time is lost, or for the
 * third before its first word. Until etcd is stopped, that ends the move. */
#define MOVE_PULSE_MS 1000
#define MOVE_SILENCE_MS_MAX 10000u
#define MOVE_LOGIN_MS_MAX 30000u
/* --undo waits so long for the standby of a killed move, and then kills it. */
#define MOVE_SUCCESSION_MS 3000u

/* The command of --stop is then killed, if etcd still runs. Once etcd is gone, the nodes wait for the
 * command only for the second time, and leave it running. */
#define MOVE_STOP_MS_MAX 30000u
#define MOVE_STOP_AFTER_GONE_MS_MAX 1000u
/* After that command, etcd has this long to close its ports; it needs 7 s after SIGTERM. If the
 * command has failed, there is less reason to keep clients waiting. The fence is then lifted. */
#define MOVE_GONE_MS_MAX 10000u
#define MOVE_GONE_AFTER_FAILURE_MS_MAX 1000u
/* An address that neither accepts nor refuses within this time proves nothing. It allows for one lost
 * packet. */
#define MOVE_CONNECT_MS_MAX 1500
/* Between two looks at processes or ports while clients wait. */
#define MOVE_POLL_MS 2u

/* The TTL of each lease takes one call. With more leases, only the import of the snapshot checks them. */
#define MOVE_ASKED_LEASES_MAX 200u
