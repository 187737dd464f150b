/* The context in which a command is applied. Owner: storaged.
 *
 * store_apply takes the envelope off a command (proto/commands/envelope.h). The first byte of the rest
 * selects its COMMAND_HANDLER.
 *
 * Reads that share code with commands make a context of their own. */
#pragma once

#include "proto/commands/command.h"
#include "proto/message.h"

#include <errno.h>

struct growth;
struct store;

struct apply {
    struct store *store;
    uint64_t index; /* of the entry */

    /* From the wrappers; zero without them. */
    struct apply_work {
        uint32_t limit; /* 0: there is none, or the command has begun to write */
        uint64_t spent;
        bool has_paid_rights;   /* client_rights.h */
        uint32_t checked_count; /* in the store's checked_leases (lease_access.h) */
    } work;
    struct bytes author;
    uint32_t key_budget, short_key_budget;
    uint64_t token;
    bool checks_keys;
    uint64_t lease_seed;
    struct bytes client;
    unsigned once_depth; /* the number of ONCE around the command, which store its result */

    uint32_t new_leases; /* created so far */
    bool is_expiring;    /* keys are being deleted because their lease has expired */
    /* Between leases_begin_deletes and leases_end_deletes. */
    struct {
        bool is_on;
        uint64_t lease; /* of the last leased key */
        uint32_t keys;  /* that its record still counts */
    } deletes;

    /* The result is in `answer` if that is not empty, as for transactions, otherwise in `result`. */
    struct command_result result;
    struct buffer *answer;
};

/* A handler applies a command. There is no rollback, so before its first change it counts the work
 * that depends on the data (apply_spend), and reserves the space if it writes more than its own bytes
 * (store_reserve_leaves). It changes keys only through apply_key_command. Returns 0, also if the
 * result is a refusal, or the error of apply_spend or store_apply. */
typedef int apply_fn(struct apply *apply, struct bytes command);
/* Its scout (tree/scout.h) reads the pages that the handler will need, and changes nothing in the
 * store. Returns how many keys the command may change. */
typedef uint64_t scout_fn(struct apply *apply, struct bytes command);
/* Its measure tells the quota of each key that the command may put, and a full disk of what it
 * deletes (growth.h). */
typedef void measure_fn(struct store *store, struct bytes command, struct growth *growth);

/* Each command of proto/commands/commands.def needs a handler_of_NAME, or storaged does not link. */
struct handler {
    apply_fn *apply;
    scout_fn *scout;
    measure_fn *measure;
};

/* NULL if the operation is not a command. */
const struct handler *apply_handler_of(struct bytes command);

/* Defines it from three functions that get the command as a valid struct TYPE. */
#define COMMAND_HANDLER(name, type, decode, apply_it, scout_it, measure_it)                        \
    static int apply_##name(struct apply *apply, struct bytes bytes)                               \
    {                                                                                              \
        struct type command;                                                                       \
        return decode(bytes.bytes, bytes.length, &command) ? apply_invalid(apply)                  \
                                                           : apply_it(apply, &command);            \
    }                                                                                              \
    static uint64_t scout_##name(struct apply *apply, struct bytes bytes)                          \
    {                                                                                              \
        struct type command;                                                                       \
        return decode(bytes.bytes, bytes.length, &command) ? 0 : scout_it(apply, &command);        \
    }                                                                                              \
    static void measure_##name(struct store *store, struct bytes bytes, struct growth *growth)     \
    {                                                                                              \
        struct type command;                                                                       \
        if (!decode(bytes.bytes, bytes.length, &command))                                          \
            measure_it(store, &command, growth);                                                   \
    }                                                                                              \
    const struct handler handler_of_##name = {apply_##name, scout_##name, measure_##name}
/* In place of a measure: the quota never refuses this command. It sees a contained command itself. */
#define PUTS_NO_KEY(store, command, growth) ((void)(store), (void)(growth))
/* In place of a scout: the event loop waits for the pages of this command. */
#define NO_SCOUT(reason) scout_nothing
uint64_t scout_nothing(struct apply *apply, const void *command);

/* For a command that cannot be decoded. Every node must treat it in the same way (invariant 4), so
 * it is applied without effect. */
static inline int apply_invalid(struct apply *apply)
{
    apply->result.status = PROTO_STATUS_BAD_REQUEST;
    return 0;
}

/* Counts steps that the command is about to take. -E2BIG: they exceed its limit. So it must be
 * called before the first change. */
static inline int apply_spend(struct apply *apply, uint64_t steps)
{
    apply->work.spent += steps;
    return apply->work.limit && apply->work.spent > apply->work.limit ? -E2BIG : 0;
}

/* How many steps apply_spend still allows. */
static inline uint64_t apply_steps_left(const struct apply *apply)
{
    return apply->work.limit ? apply->work.limit - apply->work.spent : UINT64_MAX;
}
