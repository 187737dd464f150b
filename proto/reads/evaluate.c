#include "proto/reads/evaluate.h"

#include "common/limits.h"
#include "proto/format_table.h"

/* eval_decode checks the length of the command. */
const struct format evaluate_format = {
    sizeof(struct evaluate),
    MEMBERS(MEMBER(evaluate, index_min), MEMBER(evaluate, wait_ms),
            BLOB(evaluate, command, 0, LIMIT_FRAME_BODY_BYTES_MAX), MEMBER(evaluate, is_long))};
