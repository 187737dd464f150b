/* What a plan prints: its changes, and the counts. Values appear only on a terminal or on request, because the
 * output of a program often ends up in a log. */
#pragma once

#include "repl/commands/plan/plan.h"

enum report_line {
    LINE_CREATE,
    LINE_UPDATE,
    LINE_DELETE,
    LINE_SKIP,
    /* After a failure: */
    LINE_WRITTEN,
    LINE_DELETED,
    LINE_CONFLICT,
    LINE_UNKNOWN,
    LINE_SKIPPED,
    LINES_COUNT
};

/* Zero-initialised except for `plan`. */
struct report {
    struct plan *plan;
    struct buffer text; /* that is not printed yet */
    uint64_t counts[LINES_COUNT];
};

/* These return an exit code after an error was printed. */
int report_changes(struct report *report);
/* Adds a line to a list, which report_end_list ends. */
int report_line(struct report *report, enum report_line line, const struct change *change);
int report_end_list(struct report *report);
/* Prints the counts, and the command that undoes what was written. After a failure, it prints only that command. */
int report_summary(struct report *report, bool has_failed);

/* Appends a line such as "delete KEY", for a command that has no plan. */
void report_append_key(const struct invocation *invocation, const char *type, struct bytes key,
                       struct buffer *into);
