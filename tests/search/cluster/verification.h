/* Lets each storaged run store_verify, for which witness.c is linked into it. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Waits until all nodes have verified their stores. */
void verification_run(uint64_t until_us);

/* For the storaged that is running. */
bool verification_is_due(void);
void verification_note_done(void);
void verification_on_finding(void *context, const char *line);
