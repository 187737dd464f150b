/* Reports the degraded modes of httpd and etcdd. Their conditions include those of raftd, and draining. */
#include "httpd/backend/drain.h"
#include "httpd/backend/status/grace.h"
#include "httpd/backend/writes/renewals.h"
#include "tests/search/cluster/degraded.h"
#include "tests/search/cluster/witness.h"

WRAP(void, drain_at_turn_end, struct front *front, uint32_t conditions, bool knows_tokens)
{
    __real_drain_at_turn_end(front, conditions, knows_tokens);
    const char *mode = NULL;
    for (unsigned peer = 0; peer < UPSTREAMS_COUNT; peer++)
        if (front->drain.daemons[peer] != UPSTREAM_UP ||
            front->grace.outages[peer].ms >= grace_period_ms(front))
            mode = "an outage of a daemon";
    conditions &= ~IS(etcdd_down); /* raftd finds that by a file lock, which is not simulated */
    degraded_note(conditions ? conditions_first(conditions)->text : mode);
    if (renewals_count(front->renewals) && drain_action(front, KIND_RENEWAL) == DO_WAIT)
        degraded_note_held_renewal();
}
