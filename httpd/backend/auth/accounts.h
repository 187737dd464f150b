/* A front end's copy of the users and roles (proto/commands/user.h). What the functions return is valid until the
 * next USERS. */
#pragma once

#include "proto/commands/rights.h"

/* Zero-initialised, it is empty. */
struct accounts {
    struct auth_state state;
    struct account **records; /* by kind and name */
    size_t count, capacity;
    size_t rights_bytes; /* of the cache */
};

/* Applies USERS. Without `keeps_records`, only `state` changes. Returns 0 or -EPROTO. */
int accounts_update(struct accounts *accounts, struct wire_reader *body, bool keeps_records);
void accounts_clear(struct accounts *accounts);

/* False: it does not exist. */
bool accounts_user(const struct accounts *accounts, struct bytes name, struct user *ret_user);
bool accounts_role(const struct accounts *accounts, struct bytes name,
                   struct bytes *ret_permissions);
/* Appends a struct bytes for each name, in their order. */
void accounts_list(const struct accounts *accounts, enum user_record kind, struct buffer *into);

/* For the number of a user. Empty or NULL: it is not valid. The name is followed by a NUL. The rights are
 * valid until the next call. */
struct bytes accounts_name(const struct accounts *accounts, uint64_t number);
const struct rights *accounts_rights(struct accounts *accounts, uint64_t number);
