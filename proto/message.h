/* The table of messages (messages.def) in C, and the statuses that messages contain. */
#pragma once

#include "common/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum proto_message {
#define MESSAGE(number, name, from, to, kind, body_bytes_max, format) PROTO_##name = number,
#include "proto/messages.def"
#undef MESSAGE
    PROTO_NUMBERS_END, /* the highest number is the last one in messages.def */
};

/* What a process is, as it says in HELLO. */
enum proto_role {
    PROTO_ROLE_ANY = 0,
    PROTO_ROLE_STORAGED = 1,
    PROTO_ROLE_RAFTD = 2,
    PROTO_ROLE_HTTPD = 3,
    PROTO_ROLE_TOOL = 4,    /* tests and diagnosis; may only send messages that ANY may send */
    PROTO_ROLE_MEMBER = 5,  /* raftd of another node of the same cluster */
    PROTO_ROLE_INVITER = 6, /* raftd of another cluster that invites this node to join */
};

enum proto_kind { PROTO_KIND_CALL = 1, PROTO_KIND_REPLY = 2, PROTO_KIND_CAST = 3 };

struct proto_entry {
    uint16_t number;
    const char *name;
    enum proto_role from, to;
    enum proto_kind kind;
    uint32_t body_bytes_max;
};

/* Returns NULL for an unknown number. */
const struct proto_entry *proto_entry_of(uint16_t number);
/* Returns all messages, for tests. The last entry has the number 0. */
const struct proto_entry *proto_table(void);
/* True if `from` may send this call with so many bytes to `to`. */
bool proto_call_allowed(uint16_t number, enum proto_role from, enum proto_role to,
                        size_t body_bytes);
const char *proto_role_name(enum proto_role role);

/* Statuses in messages. errno values are not used, because they differ between systems. Numbers are
 * never reused. */
enum proto_status {
    PROTO_STATUS_OK = 0,
    PROTO_STATUS_NOT_FOUND = 1, /* the key does not exist */
    PROTO_STATUS_CONDITION_FAILED =
        2,                        /* If-Match or another condition failed; nothing was changed */
    PROTO_STATUS_TOO_LARGE = 3,   /* a limit was exceeded; nothing was changed */
    PROTO_STATUS_BUSY = 4,        /* a queue is full; nothing was or will be changed */
    PROTO_STATUS_NOT_LEADER = 5,  /* nothing was or will be changed; see the leader hint */
    PROTO_STATUS_UNAVAILABLE = 6, /* currently not possible; nothing was or will be changed */
    PROTO_STATUS_UNKNOWN = 7,     /* may or may not have been carried out, or may still be */
    PROTO_STATUS_BAD_REQUEST = 8, /* an invalid message or command */
    PROTO_STATUS_DAMAGED = 9,     /* stored data has a wrong checksum */
    PROTO_STATUS_AGAIN = 10,   /* the reply or the work (work.h) is too large; request it again */
    PROTO_STATUS_TIMEOUT = 11, /* a read could not be answered in time */
    PROTO_STATUS_GAP = 12,     /* APPLY does not continue after the applied index */
    PROTO_STATUS_NOT_GREETED = 13, /* a call before HELLO */
    PROTO_STATUS_STALE_EPOCH = 14, /* sent to a previous process */
    PROTO_STATUS_NO_SPACE = 15,    /* the disk is full; nothing was stored, but reads work */
    PROTO_STATUS_REFUSED = 16,     /* the other node refused, with a reason; nothing was changed */
    PROTO_STATUS_UNREACHABLE = 17, /* the other node could not be reached; nothing was changed */
    PROTO_STATUS_NO_LEASE = 18,    /* there is no such lease, or it has too many keys */
    PROTO_STATUS_KEY_REUSED = 19,  /* the idempotency key belongs to another command (once.h) */
    PROTO_STATUS_LEASES_FULL = 20, /* there are LIMIT_LEASES_MAX leases; nothing was changed */
    PROTO_STATUS_FORBIDDEN = 21,   /* the client's token lacks a right; nothing was changed */
    PROTO_STATUS_NO_TOKEN = 22,   /* the client's token was deleted, or it has none but needs one */
    PROTO_STATUS_OVER_QUOTA = 23, /* the store may not grow (raft/quota.h); nothing was changed */
};
#define PROTO_STATUS_MAX PROTO_STATUS_OVER_QUOTA
const char *proto_status_name(unsigned status);
