/* The messages of a scrub (raftd/scrub.h).
 *
 * SCRUB asks raftd about the last scrub that an operator has started. With SCRUB_STEP, raftd lets
 * storaged check the next pages of conure.db. Both are answered with a report. */
#pragma once

#include "common/error.h"
#include "proto/format.h"

/* 1: a new scrub begins first. */
NUMBER_FORMAT(scrub)
/* The id of the scrub. storaged begins with the first page if its last step had another one. */
NUMBER_FORMAT(scrub_step)

enum scrub_state {
    SCRUB_NONE, /* none was started since raftd started */
    SCRUB_RUNNING,
    SCRUB_CLEAN,
    SCRUB_DAMAGED,
    SCRUB_FAILED, /* it could not check everything, and has found no damage */
};

struct scrub_report {
    uint64_t id;         /* random, so that a scrub after a restart has another one */
    uint8_t state;       /* enum scrub_state */
    struct error reason; /* the first damage, or why it has failed */
};
MESSAGE_FORMAT(scrub_report, scrub_report)
