/* The limits of conure-admin, each with its reason and what happens when it is reached. */
#pragma once

#include "deploy/launch/launch_limits.h"

/* The time between SIGTERM and SIGKILL. storaged gets more, because it writes a checkpoint. */
#define LAUNCH_STOP_MS 10000u
#define LAUNCH_STOP_STORAGED_MS 60000u
/* If a daemon is not ready after this time, a warning is logged. It is not stopped, because
 * replaying a long log takes time. */
#define LAUNCH_SLOW_MS 60000u
#define LAUNCH_SLOW_STORAGED_MS 300000u

/* How long the launcher waits for another one that is leaving the data directory. */
#define LAUNCH_LOCK_WAIT_MS 1000u
/* How long the launcher waits for a port after its previous owner has released its lock. */
#define LAUNCH_BIND_RETRY_MS 200u

/* How long the client waits for the answer. */
#define LAUNCH_ANSWER_MS_MAX (LAUNCH_COMMAND_MS_MAX + 5000u)

/* Clients that are refused at the same time, because httpd cannot run. A further one takes the
 * place of the oldest, which has probably been answered. */
#define LAUNCH_REFUSALS_MAX 32u
/* A client that has not sent a request or read the answer by then is disconnected. */
#define LAUNCH_REFUSAL_MS_MAX 5000u
/* The answer, of which less than half is the reason. */
#define LAUNCH_REFUSAL_BYTES_MAX 1024u

/* The configuration keys whose values `reload` remembers, also those of later releases. */
#define LAUNCH_SETTINGS_MAX 128u

/* After a move, the wait for the members fails if nothing changes for so long. */
#define MEMBERS_QUIET_MS_MAX 60000u
/* Earlier, it prints why the others are not ready, so that the operator can act. */
#define MEMBERS_EXPLAIN_MS 5000u
/* The precision of the reported pause, and of the time with one copy. */
#define MEMBERS_SERVING_POLL_MS 10u
#define MEMBERS_VOTING_POLL_MS 50u

_Static_assert(LAUNCH_COMMAND_MS_MAX > LAUNCH_STOP_STORAGED_MS + LAUNCH_SLOW_STORAGED_MS,
               "a restart must not time out while it makes progress");
