/* The envelope: what an entry of the log has in front of its command.
 *
 * Each member that is not zero is encoded as a wrapper, which is an operation (commands.def) followed
 * by the value. The wrappers have the order of the members, and each occurs at most once. ONCE is the
 * last one, so a repeated request matches the first one whatever else has changed. */
#pragma once

#include "proto/commands/command.h"
#include "proto/commands/lock.h"
#include "proto/commands/once.h"
#include "proto/raft/propose.h"

struct envelope {
    uint32_t work_limit;   /* work.h */
    const uint8_t *author; /* proto/author.h */
    size_t author_bytes;
    uint32_t short_key_budget, key_budget; /* key_budget.h */
    uint64_t token;      /* token.h: the number of a token or user, or TOKEN_ADMIN */
    bool checks_keys;    /* token.h; without a token, the entry is invalid */
    uint64_t lease_seed; /* lease.h */

    /* These two are also commands, which contain another one. Their `command` is empty here. */
    struct with_client client;
    struct once once;
};

/* Appends the wrappers. The command must follow. */
void envelope_encode(struct buffer *into, const struct envelope *envelope);

/* Returns the command that storaged dispatches. That may be a WITH_CLIENT or a ONCE, so `client` and
 * `once` remain empty. It never fails: a wrapper that is damaged or out of order begins the returned
 * command, and has no handler. */
struct bytes envelope_decode(struct bytes entry, struct envelope *ret_envelope);
/* Decodes only this member, which is faster. */
uint32_t envelope_work_limit(struct bytes entry);
/* What a command contains within all WITH_CLIENT and ONCE, or else the command itself. */
struct bytes envelope_content(struct bytes command);

/* The release that all members need to apply this operation in this envelope. */
struct propose_head envelope_needs(const struct envelope *envelope, uint8_t operation);
