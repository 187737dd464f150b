/* What the command of a move and a standby say to each other, over the standby's stdin and stdout.
 *
 * The standby begins with the line DIALOG_GREETING. Both are then known to be of one release, so a
 * message is a `struct dialog_head` and its data. The standby answers the requests in their order, each
 * with DONE or FAILED, except the two that say otherwise. */
#pragma once

#include "common/bus/tls.h"
#include "common/config/config.h"
#include "deploy/admin/migration/move/source.h"
#include "proto/contracts/founders.h"

#define DIALOG_NAME "conure-launch standby "
#define DIALOG_GREETING DIALOG_NAME CONURE_VERSION "\n"
#define DIALOG_MAGIC 0x31796273u /* reveals other output, and another byte order */

enum dialog_kind {
    /* The data is the plan, and then these texts, each with a NUL: --stop, --start, etcd's peer URLs,
     * an empty text, and its client URLs. The reply is a card, and the findings of the local checks:
     * the number of problems as a uint32_t, and the text. */
    DIALOG_CHECK,
    DIALOG_MEET,   /* the plan with its founders; the reply is the findings about reaching them */
    DIALOG_LOCK,   /* the same plan; locks the data directory, and stores the plan in it */
    DIALOG_LOAD,   /* begins a new copy */
    DIALOG_PART,   /* of the snapshot; no reply, so a failure is that of the next request */
    DIALOG_IMPORT, /* the reply is a struct replica_state */
    DIALOG_PASS,   /* these three: enum replica_delivery; the first has no reply either */
    DIALOG_CALL,
    DIALOG_FINISH,
    DIALOG_COMMIT,   /* makes the copy the data of the node */
    DIALOG_PRESENCE, /* as DIALOG_PROGRESS */

    /* The command goes on with the others if it loses a standby in one of these. */
    DIALOG_PROGRESS, /* this and the next three are answered with a struct dialog_progress */
    DIALOG_STOP,     /* runs --stop, and --start once etcd is gone, also without the command */
    DIALOG_HALT,     /* unless etcd is gone: kills --stop, and waits no longer */
    DIALOG_GONE,     /* another has seen etcd's end */
    DIALOG_READY,    /* fails unless the node serves */
    DIALOG_EXAMINE,  /* the plan; the reply is an enum copy_state, as a byte */
    DIALOG_SEIZE,    /* the same, and keeps the node from starting */
    DIALOG_DISCARD,  /* removes a seized copy that has not served; the reply is as before */

    DIALOG_DONE,
    DIALOG_FAILED, /* the data is the reason */
    DIALOG_PULSE,  /* the standby sends one every MOVE_PULSE_MS, also while it works */
};

struct dialog_head {
    uint32_t magic;
    uint16_t kind;
    uint16_t member; /* for which the standby was started, as an index */
    uint64_t bytes;
};

struct move_plan {
    uint64_t fence_id;      /* comes first, because release 0.5 has stored only this */
    uint64_t needed_bytes;  /* on the disk */
    uint32_t copies;        /* one for each member; the checks without --standby have one */
    uint32_t members_count; /* 0: etcd does not respond */
    uint8_t has_standbys;   /* --standby */
    uint8_t has_users;      /* etcd's authentication is enabled */
    uint8_t is_etcd_whole;  /* all members serve, without an alarm */
    struct source_member members[MOVE_MEMBERS_MAX];
    struct founders founders;
};

/* What must fit the other nodes. */
struct dialog_card {
    struct founder founder;
    uint8_t key_hash[TLS_HASH_BYTES];
    uint32_t seeds_checksum;
};

struct dialog_progress {
    uint8_t is_stopping, has_stop_failed;  /* --stop */
    uint8_t has_seen_end;                  /* of etcd */
    uint8_t is_starting, has_start_failed; /* --start */
};

enum copy_state {
    COPY_UNKNOWN, /* the data directory is not known from this move */
    COPY_NONE,
    COPY_UNUSED,  /* committed, but its node has never voted or stored an entry */
    COPY_RUNNING, /* its node runs */
    COPY_USED,    /* it may have served */
    COPY_STATES
};

static inline bool dialog_has_reply(enum dialog_kind kind)
{
    return kind != DIALOG_PART && kind != DIALOG_PASS;
}

static inline struct bytes dialog_bytes_of(const struct move_plan *plan)
{
    return (struct bytes){(const uint8_t *)plan, sizeof(*plan)};
}
