/* The leader's part in leases (proto/commands/lease.h). The storaged of the leader counts their time; raftd
 * makes sure that it is the leader.
 *
 *   LEASE --a majority confirms the leader--> LEASE_USE to storaged --> LEASE_OK
 *
 * LEASE_LIST (proto/reads/lease_list.h) takes the same way in LEASE_LIST_USE, and RENEW (proto/raft/renewal.h)
 * in RENEW_USE. Like a read, a renewal waits only for entries that are committed.
 *
 * Without the confirmation, a former leader could renew a lease that the new leader lets expire.
 *
 * While this node is the leader, one LEASE_POLL is always on the same way, or waiting at storaged. Its
 * reply contains commands, for example to delete expired leases. They are proposed like those of
 * httpd, but nobody receives the results: storaged repeats a command that was not applied. The next
 * call waits there until these entries are applied, so that storaged does not repeat commands that
 * are still on their way. They are replicated while the leader is confirmed, because leases do not
 * age if the call is late.
 *
 * A REVOKE names only an id, and storaged has not seen the end of the log, where clients may have
 * revoked the lease and granted the id again. So raftd notes the ids that commands name after each
 * poll, and does not propose the expiry of such a lease. Instead, it holds back further commands for
 * this id, and asks storaged again when the log is applied. Owner: raftd. */
#pragma once

#include "raftd/requests/writes.h"

/* Until storaged has answered. Further requests are refused with BUSY, and httpd repeats them. The
 * connection to storaged always has space for other calls: storaged may need an APPLY before it can
 * answer these. */
#define LEASES_PENDING_MAX 24u
#define LEASES_POLL_MS_MAX 20000u /* then LEASE_POLL is repeated */
#define LEASES_RETRY_MS 100u      /* and after this time if it has failed */
/* If requests get no reply for so long, raftd checks whether storaged hangs. */
#define LEASES_PROBE_MS 50u

struct leases;

struct leases_options {
    struct loop *loop;
    struct consensus *consensus;
    struct feed *feed;
    const struct availability *availability;
    const struct writes *writes;
    struct request_queue *returned; /* see request_return */
};

struct leases *leases_new(const struct leases_options *options);
void leases_free(struct leases *leases);
/* A LEASE, LEASE_LIST or RENEW. Returns 0 or -EPROTO. */
int leases_on_request(struct leases *leases, const struct request *request);
void leases_refuse(const struct request *request, uint16_t status);
/* Must see the commands of each PROPOSE before they are appended. False: they have to wait. */
bool leases_admit(struct leases *leases, struct message_list commands);
/* False: this is not a read of this module. */
bool leases_on_index(struct leases *leases, uint64_t read, uint64_t index);
/* This node is not the leader any more: its waiting requests are answered by the next one. */
void leases_on_leadership_lost(struct leases *leases);
/* Polls storaged, if leases may age. Call at turn end, before messages to other nodes are sent. */
void leases_flush(struct leases *leases, uint32_t key_budget, uint32_t short_key_budget,
                  bool may_age);
