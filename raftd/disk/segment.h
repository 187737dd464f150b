/* One file of the log: raft/<first index, 20 digits>.log. All numbers are little-endian.
 *
 * OFFSET SIZE FIELD
 * 0      8    magic "CONRLOG1"
 * 8      4    format version (1)
 * 12     4    CRC-32C of bytes 16 to 63
 * 16     8    index of the first entry
 * 24     8    term of the entry before it; 0 if there is none
 * 32     16   cluster id
 * 48     8    random number, so that nobody can predict the CRCs of the records (record.h)
 * 56     8    zero
 * 64     -    records (record.h), then zeros to the end of the file
 *
 * A file has its full length, and all its blocks were written, before it is used. A sync then writes
 * only data: the length and the blocks of the file do not change. If the file was an older segment,
 * the newest one has only SEGMENT_END_BYTES zeros after its last record, and then old records. When
 * the next segment begins, they are replaced by zeros. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <stdbool.h>
#include <stdint.h>

#define SEGMENT_HEADER_BYTES 64u
#define SEGMENT_FORMAT_VERSION 1u
#define SEGMENT_END_BYTES 8u
/* A record that does not fit begins a new file. Only a record that is larger than this has a longer
 * file, which contains nothing else. */
#define SEGMENT_BYTES (16u << 20)
#define SEGMENT_NAME_BYTES 40u

struct segment_header {
    uint64_t first_index;
    uint64_t previous_term;
    uint8_t cluster_id[16];
    uint64_t salt;
    uint32_t crc; /* set by encode and decode */
};

struct segment {
    struct segment *next; /* the next newer one */
    struct segment_header header;
    char path[SEGMENT_NAME_BYTES];
    int fd; /* -1: the writer has not created the file yet */
    uint64_t file_bytes;
    uint64_t used_bytes; /* end of the last record */
    uint64_t last_index; /* first_index - 1: empty */
    uint32_t *offsets;   /* of each record, in units of 8 bytes */
    uint32_t offsets_capacity;
    uint32_t last_crc; /* of the last record, or of the header */
    bool is_damaged;   /* log_note_damage */
};

void segment_path(char into[SEGMENT_NAME_BYTES], uint64_t first_index);
void segment_header_encode(uint8_t into[SEGMENT_HEADER_BYTES], struct segment_header *header);
/* Returns 0, -EBADMSG (damage) or -EPROTO (another format version), with an error text. */
int segment_header_decode(const uint8_t from[SEGMENT_HEADER_BYTES], const char *path,
                          struct segment_header *ret_header, struct error *error);
/* Remembers where the record of this index, the next one, begins. */
void segment_add_record(struct segment *segment, uint64_t index, uint64_t offset);
static inline uint64_t segment_offset(const struct segment *segment, uint64_t index)
{
    return (uint64_t)segment->offsets[index - segment->header.first_index] * 8;
}
void segment_free(struct segment *segment);

/* Allocates the blocks of a file of `bytes` at `path`. An existing file keeps its blocks. If the
 * disk is full, nothing has changed (-ENOSPC). */
int segment_reserve(const char *path, uint64_t bytes);
/* Fills this part of the file with zeros, and syncs it. If the file is not needed yet, a sync that lacks
 * space reports that, instead of EIO. */
int segment_fill(const char *path, uint64_t begin, uint64_t end, bool is_needed);
/* Allocates the blocks, and fills them. */
int segment_prepare(const char *path, uint64_t bytes);
/* Replaces everything from `begin` to `end` by zeros, and syncs the file. */
int segment_clear(int fd, uint64_t begin, uint64_t end);
