#include "proto/reads/usage.h"

#include "proto/format_table.h"

/* NOLINTBEGIN(bugprone-macro-parentheses): `sum` is the name of a member */
#define SUM(type, sum)                                                                             \
    MEMBER(type, sum.keys), MEMBER(type, sum.bytes), MEMBER(type, sum.old_keys),                   \
        MEMBER(type, sum.old_bytes)
/* NOLINTEND(bugprone-macro-parentheses) */

const struct format usage_row_format = {
    sizeof(struct usage_row), MEMBERS(SUM(usage_row, sum), MEMBER(usage_row, is_folder),
                                      MEMBER(usage_row, author_added), COPY(usage_row, author))};

const struct format usage_summary_format = {
    sizeof(struct usage_summary),
    MEMBERS(SUM(usage_summary, total.sum), MEMBER(usage_summary, total.author_added),
            COPY(usage_summary, total.author), SUM(usage_summary, other),
            MEMBER(usage_summary, omitted), MEMBER(usage_summary, since),
            MEMBER(usage_summary, file_bytes), MEMBER(usage_summary, history_bytes),
            MEMBER(usage_summary, free_bytes))};
