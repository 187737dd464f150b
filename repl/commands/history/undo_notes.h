/* Says on standard error what a revert does that its user may not expect. */
#pragma once

#include "repl/commands/history/undo.h"

/* Keys that get an older value than their last, and who has deleted keys. */
void undo_note_keys(const struct undo *undo);
/* The revision and time that `at` means. */
void undo_note_moment(const struct undo *undo, const char *at);
