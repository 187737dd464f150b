/* Snapshots copy the complete state from one storaged to another. The raftds of both nodes pass the
 * chunks on without reading them.
 *
 * From the storaged of the leader, its raftd reads a view of the state: SNAPSHOT_OPEN,
 * SNAPSHOT_READ for each chunk, and SNAPSHOT_CLOSE with the number of the view, whose reply
 * SNAPSHOT_CLOSED is empty.
 *
 * Between the raftds, the same goes in SNAPSHOT_BEGIN_TO, SNAPSHOT_CHUNK_TO and SNAPSHOT_END_TO,
 * and to the other storaged in INSTALL_BEGIN, INSTALL_CHUNK and INSTALL_END. The last two have the
 * same formats in both cases. The replies are SNAPSHOT_TAKEN and INSTALL_OK.
 *
 * The chunks with the keys come first, then those with the records of the other trees (enum
 * tree_kind in storaged/tree/meta.h). A chunk with 0 records separates two trees.
 *
 * If a store keeps create revisions and versions in its records (storaged/store/lineage.h), its
 * chunks of keys end with both numbers for each record. Releases before 0.4 refuse such a chunk,
 * but cannot be members then. */
#pragma once

#include "common/buffer.h"
#include "common/limits.h"
#include "common/wire.h"
#include "proto/format.h"

#include <stdbool.h>
#include <stdint.h>

#define SNAPSHOT_REASON_BYTES_MAX 400u

/* ---- from the leader's storaged ---- */

struct snapshot_open {
    uint32_t live_ms; /* lifetime of the view, which begins again with each chunk */
};
MESSAGE_FORMAT(snapshot_open, snapshot_open)

struct snapshot_opened {
    uint16_t status; /* OK, BUSY (too many views), UNAVAILABLE */
    uint64_t view;
    uint64_t index, term; /* of the state */
    uint64_t keys;
    uint8_t state_hash[16];
    const uint8_t *configuration; /* of raftd; at most LIMIT_CONFIGURATION_BYTES_MAX */
    size_t configuration_bytes;
};
MESSAGE_FORMAT(snapshot_opened, snapshot_opened)

struct snapshot_read {
    uint64_t view;
    uint32_t chunk; /* from 0: the next one, or the last one again */
};
MESSAGE_FORMAT(snapshot_read, snapshot_read)
NUMBER_FORMAT(snapshot_close)

/* SNAPSHOT_CHUNK, for raftd, which does not read the chunk. */
struct snapshot_part {
    uint16_t status;
    bool is_last;
    const uint8_t *chunk;
    size_t chunk_bytes;
};
MESSAGE_FORMAT(snapshot_part, snapshot_part)

/* ---- a chunk ---- */

/* Both in SNAPSHOT_CHUNK. The chunk begins with the checksum. */
struct snapshot_chunk_head {
    uint16_t status;
    bool is_last;
    uint32_t crc; /* CRC-32C of the bytes after it; snapshot_chunk_seal writes it */
};
struct install_record {
    uint64_t revision;
    const uint8_t *key, *value;
    size_t key_bytes, value_bytes;
    uint64_t created, version; /* 0: the record does not contain them */
};
LIST_FORMAT(snapshot_chunk, snapshot_chunk_head, install_record)
/* Collects `created` and `version`, to be appended to the chunk after its last record. */
void snapshot_origins_add(struct buffer *origins, const struct install_record *record);
/* Writes the fields before the records. */
void snapshot_chunk_seal(struct buffer *into, uint16_t status, bool is_last);
/* Returns the number of records that a chunk claims to have, for raftd. 0 if it is too short. */
uint32_t snapshot_chunk_count(const uint8_t *chunk, size_t chunk_bytes);

struct install_records {
    struct message_list list;
    struct wire_reader origins;
};
/* Returns -EBADMSG if the checksum is wrong. */
int install_records_decode(const uint8_t *chunk, size_t chunk_bytes,
                           struct install_records *ret_records);
bool install_records_next(struct install_records *records, struct install_record *ret_record);

/* ---- for a damaged node (raftd/replication/repair.h) ---- */

struct store_damaged {
    char text[256];
};
MESSAGE_FORMAT(store_damaged, store_damaged)

/* SNAPSHOT_WANTED asks the leader for a snapshot with at least this index; 0: for none yet. The reply
 * has the last index of the leader's log. */
NUMBER_FORMAT(snapshot_wanted)

/* ---- to the other storaged ---- */

struct snapshot_begin {
    uint64_t index, term; /* of the state */
    uint64_t leader_term;
};
MESSAGE_FORMAT(snapshot_begin, snapshot_begin)
struct install_begin {
    uint64_t index, term;
};
MESSAGE_FORMAT(install_begin, install_begin)

struct install_chunk {
    uint32_t number;
    const uint8_t *chunk;
    size_t chunk_bytes;
};
MESSAGE_FORMAT(install_chunk, install_chunk)

struct install_end {
    uint64_t index, term;
    uint64_t keys;
    uint8_t state_hash[16];
    const uint8_t *configuration;
    size_t configuration_bytes;
};
MESSAGE_FORMAT(install_end, install_end)

struct install_reply {
    uint16_t status; /* OK, REFUSED (with a reason), NO_SPACE or UNAVAILABLE */
    char reason[SNAPSHOT_REASON_BYTES_MAX];
};
MESSAGE_FORMAT(install_ok, install_reply)
