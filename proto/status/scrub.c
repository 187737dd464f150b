#include "proto/status/scrub.h"

#include "proto/format_table.h"

const struct format scrub_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(1))};
const struct format scrub_step_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT64_MAX))};
const struct format scrub_report_format = {sizeof(struct scrub_report),
                                           MEMBERS(MEMBER(scrub_report, id),
                                                   MEMBER_UP_TO(scrub_report, state, SCRUB_FAILED),
                                                   MEMBER(scrub_report, reason.text))};
