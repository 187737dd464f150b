/* What the methods of Auth share. */
#pragma once

#include "httpd/etcd/auth/bcrypt.h"
#include "httpd/etcd/auth/login.h"

struct auth_call {
    union {
        struct call call;
        struct bcrypt_call bcrypt;
    };
    struct auth_change change;
    void (*next)(struct auth_call *auth);
    uint64_t index, until_ms;
    struct login login;
    uint8_t login_hash[TOKEN_HASH_BYTES];
};

/* Calls `next` when this process has all users and roles that the cluster had at the start. */
void auth_catch_up(struct auth_call *auth, void (*next)(struct auth_call *auth));
/* Writes auth->change. Calls `next` when the front ends of this node know it, or refuses the call. */
void auth_write(struct auth_call *auth, void (*next)(struct auth_call *auth));
const struct etcd_error *auth_error(uint64_t refusal);
