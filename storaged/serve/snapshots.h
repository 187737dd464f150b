/* Answers SNAPSHOT_OPEN, SNAPSHOT_READ and SNAPSHOT_CLOSE: raftd reads all records for another node
 * that needs them. Owner: storaged.
 *
 * The size of a chunk is limited, so that the event loop is not blocked for long. raftd requests
 * the next chunk when it has sent the one before, or the same chunk again. A snapshot is a read
 * view with a deadline (view.h) that each chunk renews: after too long a pause, the reply is TIMEOUT. */
#pragma once

#include "common/bus/bus.h"
#include "common/loop.h"
#include "proto/raft/snapshot.h"
#include "storaged/store/store.h"

#define SNAPSHOTS_MAX 4u /* open at the same time; if there are more, the oldest is closed */
/* A chunk ends with the record that exceeds this size, because reads and writes wait while it is
 * read. */
#define SNAPSHOTS_CHUNK_BYTES (256u << 10)
/* Or after this many records; reading them takes one or two milliseconds. */
#define SNAPSHOTS_RECORDS_MAX LIMIT_BATCH_RECORDS_MAX
#define SNAPSHOTS_MS_MAX 3600000u /* the longest pause that a request can ask for */

struct snapshots;

struct snapshots *snapshots_new(struct loop *loop, struct store *store);
void snapshots_free(struct snapshots *snapshots);
/* Return 0, or -EPROTO if the body cannot be decoded. */
int snapshots_on_open(struct snapshots *snapshots, struct bus_request *request);
int snapshots_on_read(struct snapshots *snapshots, struct bus_request *request);
int snapshots_on_close(struct snapshots *snapshots, struct bus_request *request);
void snapshots_scout_read(struct snapshots *snapshots, struct bus_request request);
/* The same without messages. `link` is the connection of the client that reads the view; 0: raftd. The
 * view may hold all its pages (view_allow_all). For a client, no other one is closed to make space.
 * Returns 0 or -EBUSY. */
int snapshots_open(struct snapshots *snapshots, uint32_t live_ms, uint64_t link,
                   struct snapshot_opened *ret_opened);
/* Replaces the content of `reply` by a SNAPSHOT_CHUNK. */
void snapshots_read(struct snapshots *snapshots, const struct snapshot_read *read,
                    struct buffer *reply);
/* The scout (tree/scout.h) of the next chunk. */
void snapshots_scout(struct snapshots *snapshots, uint64_t number);
/* The state that the view shows; NULL: this client has no such view. */
const struct view_state *snapshots_state(struct snapshots *snapshots, uint64_t link,
                                         uint64_t number);
/* Does nothing with the view of another client. */
void snapshots_close(struct snapshots *snapshots, uint64_t link, uint64_t number);
/* The client has disconnected, or raftd has connected again: it will not continue to read what it opened
 * before. */
void snapshots_close_all(struct snapshots *snapshots, uint64_t link);
