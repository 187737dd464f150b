/* The launcher reports that the node is ready, and that raftd or storaged has started, only when raftd
 * says that the node has caught up with its cluster. So a rolling restart does not go on too early.
 *
 * If the node cannot catch up, the launcher waits only for LAUNCH_BLOCKED_MS: the next node of a
 * stopped cluster may be started only after this one is ready. A raftd of an earlier release says
 * nothing, and nothing waits for it. */
#pragma once

#include "common/loop.h"
#include "deploy/launch/state.h"

#include <stdbool.h>
#include <sys/types.h>

struct node;

struct readiness {
    pid_t pid;         /* of the raftd that has reported */
    enum event report; /* EVENT_CAUGHT_UP, EVENT_BEHIND or EVENT_BLOCKED */
    uint64_t since_ms;
    struct loop_timer timer;
    bool is_announced; /* the launcher has reported that the node is ready */
};

/* Takes a message of a daemon. Ignores those that are not about catching up. */
void readiness_on_event(struct node *node, pid_t pid, enum event event);
/* Reports that the node is ready, and answers commands, as far as they need not wait any more. */
void readiness_update(void *context);
/* Whether a command that has started raftd or storaged must still wait. */
bool readiness_is_pending(const struct node *node);
/* Whether raftd says that the node has not caught up. */
bool readiness_is_behind(const struct node *node);
