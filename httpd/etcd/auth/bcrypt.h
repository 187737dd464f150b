/* Hashes passwords in a second thread, one at a time, so that logins use at most one core of a process. */
#pragma once

#include "httpd/etcd/rpc/call.h"

#define BCRYPT_TEXT_BYTES 60u
#define BCRYPT_SALT_BYTES 16u
#define BCRYPT_COST 10u     /* as in etcd: about 60 ms */
#define BCRYPT_COST_MAX 15u /* each step doubles the time */

struct bcrypt_call {
    struct call call;      /* first */
    struct bytes password; /* without NUL; only 72 bytes count */
    uint64_t user;         /* the number of the user who logs in, or 0 */
    uint64_t round;        /* set by bcrypt_add */
    char text[BCRYPT_TEXT_BYTES +
              1]; /* the cost and salt, or a hash with them; afterwards the hash */
    /* Called at its turn, unless NULL. False: it has refused the call. */
    bool (*may_begin)(struct call *call);
    void (*on_hash)(struct call *call);
};

struct bcrypt;

struct bcrypt *bcrypt_new(struct loop *loop);
void bcrypt_free(struct bcrypt *bcrypt);
/* 0: this is no bcrypt hash, or its cost exceeds BCRYPT_COST_MAX. */
unsigned bcrypt_cost(struct bytes hash);
bool bcrypt_accepts(struct bytes password);
void bcrypt_set_salt(struct bcrypt_call *call, unsigned cost, const void *salt);
/* Calls on_hash. Clients, which are pairs of address and user, take turns. If too many calls wait, the
 * client with most of them loses its last one. */
void bcrypt_add(struct bcrypt_call *call);
