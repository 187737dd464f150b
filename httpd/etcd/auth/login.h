/* The text that a user gets for the password, and sends with each request.
 *
 * Its secret is a second bcrypt of the password, with a salt that changes with user.login_number. The
 * cluster stores the SHA-256 of the secret, as for a token. So every front end can check a login, none
 * has to remember it, and a backup contains nothing from which one could be forged. */
#pragma once

#include "proto/commands/user.h"

#define LOGIN_SECRET_BYTES 31u /* the end of bcrypt's text */

struct login {
    uint64_t serial; /* of the auth_state; a node with an earlier one is behind */
    uint8_t secret[LOGIN_SECRET_BYTES];
    uint8_t name[USER_NAME_BYTES_MAX];
    size_t name_bytes;
};

void login_encode(struct buffer *into, const struct login *login);
/* False: the text is something else. */
bool login_decode(const char *text, struct login *ret_login);
bool login_is_of(const struct login *login, const struct user *user);
