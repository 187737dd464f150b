/* Converts users and roles between etcd's buckets and proto/commands/user.h. */
#pragma once

#include "storaged/etcd/bolt_reader.h"
#include "storaged/etcd/refusals.h"
#include "storaged/store/users.h"

/* Adds those of the snapshot to a store that has none, and enables auth if etcd did. Results as
 * import_records. *ret_state has only the flag and the two counts. */
int auth_import(struct bolt_reader *reader, struct store *store, struct refusals *refusals,
                struct auth_state *ret_state);

/* Append etcd's message for a system record. Return 0 or -EBADMSG. */
int auth_export_user(const struct tree_record *record, struct buffer *into);
int auth_export_role(const struct tree_record *record, struct buffer *into);
