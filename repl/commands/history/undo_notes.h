/* Says on standard error what a plan (undo_plan.h) does that its user may not expect. */
#pragma once

#include "repl/commands/history/undo_plan.h"

/* Keys that get an older value than their last or lose their expiry, and who has deleted keys. Returns
 * whether a key loses its expiry. */
bool undo_note_keys(const struct undo_plan *plan);
/* The revision and time that `at` means. */
void undo_note_moment(const struct undo_plan *plan, const char *at);
