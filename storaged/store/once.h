/* The results of commands that clients may repeat (proto/commands/once.h). No clock is used here (invariant
 * 4); expiry.h knows when a result is old. Owner: storaged.
 *
 * System records (the index is big-endian, so that the oldest result is the first one):
 *
 *   'I' key    -> u64 hash of command and client, result           revision: index of its entry
 *   'T' index  -> key                                              finds old results
 *
 * The result is stored even if the command was refused, for example because its condition did not
 * hold: otherwise, a repetition could change something after the client has seen the refusal. */
#pragma once

#include "proto/commands/once.h"
#include "storaged/store/context.h"
#include "storaged/store/store.h"

/* ONCE and WITH_CLIENT may contain each other, and each level needs stack. A ONCE within so many
 * others is invalid. No front end of any release puts one within another. */
#define ONCE_DEPTH_MAX 16u

/* Whether there is a result that FORGET with this index would delete. */
bool once_has_older(struct store *store, uint64_t index);
/* Whether the command is a ONCE that has a stored result, and so will change nothing. */
bool once_is_repeated(struct store *store, struct bytes command);
