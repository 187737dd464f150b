/* The fence is etcd's alarm CORRUPT. Raft orders it with the writes, it survives restarts, and it
 * refuses writes, grants and revocations and stops expiry. Reads, renewals and changes of users go on.
 *
 * An alarm has a member id. That of a fence has a random part that is kept in the data directories. So a
 * command lifts only a fence whose data directories it has seen, and two moves notice each other. Another
 * part differs for each attempt, so that a delayed request to lift an earlier fence has no effect.
 *
 * Results are those of source.h. */
#pragma once

#include "deploy/admin/migration/move/source.h"

uint64_t fence_new_id(void);
/* The id for a further attempt. */
uint64_t fence_next_id(uint64_t id);
bool fence_is_of_a_move(const struct etcd_alarm_member *alarm);

int fence_raise(struct source *source, uint64_t id, struct error *error);
/* Fails unless etcd refuses a write, and has no other alarm: a change of NOSPACE replaces the fence. */
int fence_confirm(struct source *source, uint64_t id, struct error *error);

struct fence_lifted {
    bool was_raised, has_other; /* the fence of another move remains */
};
/* Changes nothing. *ret_id is the fence of any attempt, or 0. */
int fence_look(struct source *source, uint64_t id, struct fence_lifted *lifted, uint64_t *ret_id,
               struct error *error);
/* Lifts the fences of all attempts. */
int fence_lift(struct source *source, uint64_t id, struct fence_lifted *lifted,
               struct error *error);
