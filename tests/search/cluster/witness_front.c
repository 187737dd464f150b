/* Reports the degraded modes of httpd and etcdd. Their conditions include those of raftd, and draining. */
#include "httpd/backend/daemons/outage.h"
#include "httpd/backend/writes/renewals.h"
#include "tests/search/cluster/degraded.h"
#include "tests/search/cluster/witness.h"

WRAP(bool, outage_at_turn_end, struct front *front, uint32_t conditions)
{
    bool has_changed = __real_outage_at_turn_end(front, conditions);
    const char *mode = NULL;
    for (unsigned peer = 0; peer < UPSTREAMS_COUNT; peer++)
        if (front->upstreams[peer].state != UPSTREAM_UP || front->upstreams[peer].is_overdue)
            mode = "an outage of a daemon";
    conditions &= ~IS(etcdd_down); /* raftd finds that by a file lock, which is not simulated */
    degraded_note(conditions ? conditions_first(conditions)->text : mode);
    if (renewals_count(front->renewals) && outage_action(front, OUTAGE_RENEWAL) == OUTAGE_WAIT)
        degraded_note_held_renewal();
    return has_changed;
}
