/* Converts a snapshot of etcd into the records of a new conure.db (README.md). */
#pragma once

#include "storaged/etcd/bolt_reader.h"
#include "storaged/etcd/refusals.h"
#include "storaged/tree/bulk.h"

struct imported {
    uint64_t revision;
    uint64_t leases, tokens;
    size_t longest_key_bytes;
    uint64_t history_begin;
    const char *history_cut_text; /* why that is later than in etcd, or NULL */
};

/* Adds all trees, without users and roles. The reader is open, and gets the text of an error.
 * Temporary files are in `directory`. What exceeds a limit is added to `refusals`, and then the
 * result must be discarded. Returns 0, -EBADMSG if the snapshot is damaged, or another negative errno.
 * `omits_values`: the result is small, has no history, and is good only for checks. */
int import_records(struct bolt_reader *reader, const char *directory, struct bulk *bulk,
                   bool omits_values, struct refusals *refusals, struct imported *ret_imported);
