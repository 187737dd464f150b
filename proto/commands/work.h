/* The work of a command, in steps (invariant 24). A step is about a microsecond of storaged.
 *
 * Neither a front end nor raftd knows how many keys a range or a lease has. So a command declares its
 * work: WITH_WORK_LIMIT (envelope.h) names the steps that it may take. storaged counts them
 * before it changes anything. If they do not suffice, the result is a `struct command_result` with the
 * status AGAIN, and the front end proposes the command again with a higher limit
 * (httpd/backend/writes/writes.c). The count depends only on the state and the command (invariant 4).
 *
 * The leader adds up the declared work that storaged has yet to do (raftd/replication/backlog.h).
 *
 * A command without this wrapper is never refused for its work. Once all members know the wrapper, front
 * ends omit it only from commands that cannot take more than WORK_PLAIN steps. The call EVALUATE may
 * contain it, too. */
#pragma once

/* What storaged counts. These weights decide results, so they never change. */
#define WORK_OF_OPERATION 8u       /* an operation or compare of a transaction, chosen or not */
#define WORK_OF_COMPARED_KEY 1u    /* in a range; also each KiB of a compared value */
#define WORK_OF_DELETED_KEY 4u     /* in a range or a lease */
#define WORK_OF_CHECKED_SPAN 4u    /* keys of a lease for which a client has the same right */
#define WORK_OF_USER 16u           /* who is searched for a role, and may get a new number */
#define WORK_COPIED_BYTES 512u     /* of values or records that are read or copied, in one step */
#define WORK_PARSED_BYTES 16u      /* of roles and permissions that are sorted or searched */
#define WORK_READ_KEYS_PER_STEP 4u /* that the reads of a transaction may count or return */

/* Four operations, which is enough for the transactions of Kubernetes. */
#define WORK_PLAIN (4 * WORK_OF_OPERATION)
/* The highest limit. It has space for the largest compare, the largest delete and the most
 * permissions in one transaction, and for as much again to check its leases. Beyond it, a client gets
 * the error for a request that is too large. */
#define WORK_MAX (1u << 22)
/* A command with a higher limit is heavy. A front end has one message with such commands in flight,
 * and the leader accepts few. Other messages end before their commands exceed it together. */
#define WORK_LIGHT_MAX (1u << 16)
