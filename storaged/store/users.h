/* Users and roles as part of the replicated state. proto/commands/user.h has the records. Owner: storaged. */
#pragma once

#include "proto/commands/user.h"
#include "storaged/store/context.h"
#include "storaged/store/store.h"

/* Applies a change. Returns 0, an enum auth_refusal (nothing has changed), or an error of
 * store_apply. An import calls it offline, in this order: AUTH_ADD_ROLE, AUTH_GRANT_PERMISSION,
 * AUTH_ADD_USER, AUTH_GRANT_ROLE, AUTH_ENABLE. */
int users_change(struct apply *apply, const struct auth_change *change);

/* Calls `fn` for the records of one kind in the order of their names, until it returns something other
 * than 0. Returns that, or an error of cursor.h. Read `value` with user_decode or permission_next. */
typedef int users_visit_fn(void *context, struct bytes name, struct bytes value);
int users_walk(const struct view *view, enum user_record kind, users_visit_fn *fn, void *context);
/* All zero if there has never been a user or role. Returns 0 or an error of cursor.h. */
int users_state_in(const struct view *view, struct auth_state *ret_state);

/* The value is valid until the next change. Returns 0, STORE_NOT_FOUND or -EBADMSG. */
int users_get(struct store *store, enum user_record kind, struct bytes name,
              struct bytes *ret_value);
/* Also true if the page is damaged. */
bool users_are_enabled(struct store *store);
/* `fn` is called for each record that changes. It must not use the store. */
typedef void users_record_fn(void *context, const struct users_record *record);
void users_on_record(struct store *store, users_record_fn *fn, void *context);
