/* A whole raftd in the event loop of the test, with real files and real sockets to its front ends and
 * its storaged. The test plays these and the other members. The clock moves only in world_advance. */
#pragma once

#include "tests/unit/unit.h"

#include "proto/commands/lease.h"
#include "proto/message.h"
#include "proto/raft/quota.h"
#include "raftd/raftd.h"

#include <sys/param.h>

/* Defines the replacement of a function that meson.build wraps. */
#define REPLACE(type, name, ...)                                                                   \
    __typeof__(name) __wrap_##name;                                                                \
    type __wrap_##name(__VA_ARGS__)

#define ELECTION_MS 1000u
#define STEP_MS 200u        /* of world_advance */
#define OTHER 2u            /* the number of the member "n2" */
#define PENDING 0xffffu     /* the status of a call without a reply */
#define HANDED_BACK 0xfffeu /* and of one that came back in RETURNED */

extern struct raftd raftd;
extern struct config config;
extern uint64_t disk_free_bytes;
extern bool has_stopped; /* raftd wants to exit */

/* ---- world.c ---- */

/* raftd becomes the leader of so many voters. */
void world_start(unsigned count);
/* Replaces raftd by a new one on the same files. */
void world_restart(void);
void world_stop(void);
/* Runs until the log is durable and no message is in flight. */
void world_settle(void);
void world_advance(uint64_t ms);
const struct raft *core(void);

/* A call of a front end. The next world_settle delivers it. */
struct call {
    uint16_t status; /* of its last record */
    char reason[MEMBERS_REASON_BYTES_MAX];
    unsigned *in_flight;
};
struct call *call_propose(unsigned count, size_t bytes);
/* One command that declares so many steps. */
struct call *call_propose_work(uint32_t steps);
/* Frees the command. */
struct call *call_command(struct buffer *command);
struct call *call_read(void);
/* The status of its reply is the version. */
struct call *call_availability(uint64_t known_version);
struct call *call_lease(void);
struct call *call_renew(void);
/* The id is "n" and the number. */
struct call *call_join(unsigned number);
struct call *call_remove(unsigned number);
struct call *call_edit(struct member_edit edit);
/* The number of calls with this status, after world_settle. */
unsigned calls_with(uint16_t status);
/* The status after world_settle. */
uint16_t status_of(const struct call *call);

/* ---- storaged.c ---- */

extern struct storaged {
    bool hangs; /* calls wait until storaged_resume */
    size_t result_bytes;
    uint64_t applied_index, applied_term;
    uint64_t durable_index; /* these two are only in its status */
    uint16_t health;
    unsigned calls[PROTO_NUMBERS_END];
    size_t batch_records_max, batch_bytes_max;
    unsigned restarts;     /* the next storaged_start adds them to its epoch */
    uint16_t lease_status; /* of its replies to LEASE_USE */
    bool needs_checks;     /* in its status */
    uint8_t verdict;       /* for each command of a QUOTA_CHECK */
    /* The last calls. The test replies to LEASE_POLL and LEASE_DUE. */
    struct lease_use use;
    struct lease_poll poll;
    struct quota_check check;
    uint64_t passed_ms;
    struct bus_route poll_route, due_route;
} storaged;
void storaged_start(void);
void storaged_stop(void);
void storaged_resume(void);
/* Starts a new process after storaged_stop, and waits until raftd is connected. */
void storaged_start_again(void);

/* ---- members.c ---- */

extern struct members {
    bool are_silent;       /* they reply to nothing */
    uint64_t down;         /* a bit for each member number that replies to nothing */
    uint64_t disconnected; /* the member whose connection has closed after its replies */
    uint64_t new_disk;     /* if not 0, the member number of invited nodes */
    uint64_t stored_max;   /* they acknowledge no later entry */
    bool is_full;          /* there is no space for a call to them */
    bool is_blocked;       /* the socket to them is full */
    uint64_t abandoned;    /* the last member whose silent connections were to be closed */
    uint64_t told_of_removal; /* a bit for each member number */
    size_t url_bytes;      /* of invited nodes */
    bool is_inviting;      /* an invitation has been neither answered nor ended */
    bool ignores_invitations;
    unsigned appends; /* with entries */
    size_t batch_records_max, batch_bytes_max;
    unsigned forwards;
    bus_reply_fn *on_reply; /* of the last FORWARD */
    void *context;
} members;
/* Delivers their replies. Returns false if there were none. */
bool members_reply(void);
/* OTHER sends a heartbeat as the leader of this term. */
void members_lead(uint64_t term);
