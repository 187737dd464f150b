/* Receives a snapshot from the leader and passes it to storaged. raftd does not look into it. The
 * leader receives each answer when storaged has answered.
 *
 *   SNAPSHOT_BEGIN_TO  becomes INSTALL_BEGIN, if the sender is the leader and this node needs the
 *                      snapshot
 *   SNAPSHOT_CHUNK_TO   becomes INSTALL_CHUNK
 *   SNAPSHOT_END_TO    raftd writes to raft/hard_state that the store is being replaced, stops
 *                      sending entries, and sends INSTALL_END
 *
 * storaged's answer to INSTALL_END may be lost. So raftd requests its status afterwards: this shows
 * whether the store was replaced (consensus_on_store_status), and the leader is answered
 * accordingly.
 *
 * If the snapshot repairs the store (repair.h), and the log contains its last entry, the log and
 * raft/hard_state stay as they are. If that answer is lost, the repair is repeated. */
#pragma once

#include "raftd/replication/repair.h"

#define SNAPSHOT_IN_MS_MAX 15000u      /* the time that storaged has for one chunk */
#define SNAPSHOT_IN_END_MS_MAX 600000u /* the time to verify and sync the whole store */

struct snapshot_in;

struct snapshot_in_options {
    struct loop *loop;
    struct feed *feed;
    struct consensus *consensus;
    struct repair *repair;
};

struct snapshot_in *snapshot_in_new(const struct snapshot_in_options *options);
void snapshot_in_free(struct snapshot_in *in);
/* One of the three messages, from this member. -EPROTO: the body is invalid. */
int snapshot_in_on_call(struct snapshot_in *in, uint64_t from, struct bus_request *request);
/* Whether a snapshot is being received or installed. */
bool snapshot_in_is_installing(const struct snapshot_in *in);
/* The replacement of the store is over (consensus_on_store_status). */
void snapshot_in_on_install_ended(struct snapshot_in *in, bool is_installed);
