/* A download reads the complete state part by part, from a view (tree/view.h) that stays open between
 * the calls. Owner: storaged. There are three kinds:
 *
 *   snapshot   SNAPSHOT_OPEN, _READ   raftd reads the records for another node (proto/raft/snapshot.h)
 *   backup     BACKUP                 a client reads them as a file (proto/contracts/backup_file.h)
 *   export     EXPORT                 a client reads a snapshot in etcd's format (etcd/export.h)
 *
 * Each part renews the deadline of the view: after too long a pause, the reply is TIMEOUT. Only the
 * client that has opened a download can use it. */
#pragma once

#include "common/bus/bus.h"
#include "common/loop.h"
#include "storaged/store/store.h"

/* Open at the same time, of each kind. A further snapshot closes the oldest; a client gets BUSY. */
constexpr unsigned DOWNLOADS_MAX = 4;
constexpr uint32_t DOWNLOADS_IDLE_MS_MAX = 3600000; /* the longest pause between two parts */
/* A chunk of a snapshot or backup ends with the record that exceeds this size, because reads and
 * writes wait while it is read. */
#define DOWNLOADS_CHUNK_BYTES (256u << 10)
/* Or after this many records; reading them takes one or two milliseconds. */
constexpr unsigned DOWNLOADS_RECORDS_MAX = LIMIT_BATCH_RECORDS_MAX;
/* Stands for the link of raftd, whose snapshots end when it connects again. */
constexpr uint64_t DOWNLOADS_RAFTD = 0;

struct downloads;

struct downloads *downloads_new(struct loop *loop, struct store *store);
void downloads_free(struct downloads *downloads);
/* Return 0, or -EPROTO if the body cannot be decoded. */
int downloads_on_snapshot_open(struct downloads *downloads, struct bus_request *request);
int downloads_on_snapshot_read(struct downloads *downloads, struct bus_request *request);
int downloads_on_backup(struct downloads *downloads, struct bus_request *request);
int downloads_on_export(struct downloads *downloads, struct bus_request *request);
int downloads_on_close(struct downloads *downloads, struct bus_request *request);
/* The scouts (tree/scout.h) of the calls that read a part. */
void downloads_scout_snapshot(struct downloads *downloads, struct bus_request request);
void downloads_scout_backup(struct downloads *downloads, struct bus_request request);
void downloads_scout_export(struct downloads *downloads, struct bus_request request);
/* Closes all that this client has opened. */
void downloads_on_gone(struct downloads *downloads, uint64_t link);
