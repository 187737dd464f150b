/* Applies the entries of a log file to a store, without its node. Owner: storaged. */
#pragma once

#include "storaged/store/store.h"

#include <stdio.h>

/* Reads entries as conure-raftd --entries-after writes them. They must follow the applied index of the
 * store. An empty file has none. Writes no checkpoint. Errors: negative errno with a text. */
int replay_entries(struct store *store, FILE *in, struct error *error);

/* Its parts. replay_walk calls `fn` for each list of entries, until it fails. */
typedef int replay_fn(void *context, uint64_t first_index, struct message_list list,
                      struct error *error);
int replay_walk(FILE *in, replay_fn *fn, void *context, struct error *error);
int replay_entry(struct store *store, const struct apply_entry *entry, struct error *error);

/* Writes a checkpoint, also if records have changed without an entry. */
int replay_commit(struct store *store, struct error *error);
/* Before a change of this size: bounds the memory with a checkpoint, and reserves the space. Returns 0 or a
 * negative errno. */
int replay_reserve(struct store *store, size_t bytes);
